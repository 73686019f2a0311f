import { expect, onTestFinished, test, vi } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import { ComposeStack } from "../../../../../src/run/application/compose/stack.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import { Reporters } from "../../../../../src/run/engine/trial/reporters.ts";
import { withTrialCluster } from "../../../../../src/run/engine/trial/trial-cluster.ts";
import { freePorts } from "../../../../support/ports.ts";

const engine = vi.hoisted(() => ({
  services: {},
  exposedPort: 0,
  /** The address of each container by its id, which is its service, a hyphen and any word. */
  containers: new Map<string, string>(),
}));

vi.mock("../../../../../src/run/application/compose/docker.ts", async () => {
  const { rm } = await import("node:fs/promises");
  const outputOf = (args: readonly string[]): string => {
    if (args.includes("config")) return JSON.stringify({ services: engine.services });
    if (args.includes("ps")) return [...engine.containers.keys()].join("\n");
    const running = [...engine.containers].map(
      ([id, IPv4Address]) => [id, { IPv4Address }] as const,
    );
    const IPAM = { Config: [{ Subnet: "127.0.0.0/8", Gateway: "127.0.0.1" }] };
    return JSON.stringify([{ IPAM, Containers: Object.fromEntries(running) }]);
  };
  const infoOf = (Id: string) => {
    const [service, word] = Id.split("-");
    const Labels = {
      "com.docker.compose.service": service,
      "com.docker.compose.oneoff": word === "run" ? "True" : "False",
    };
    return { Id, Config: { Labels, ExposedPorts: { [`${engine.exposedPort}/tcp`]: {} } } };
  };
  return {
    docker: (args: readonly string[]) => Promise.resolve(outputOf(args)),
    inspect: (ids: readonly string[]) => Promise.resolve(ids.map(infoOf)),
    scheduleRemoval: (_project: string, directory: string) => () =>
      rm(directory, { recursive: true }),
  };
});

vi.mock("../../../../../src/run/application/compose/forwarder.ts", async () => {
  const { fakeForwarder } = await import("./fake-forwarder.ts");
  return { Forwarder: { start: () => Promise.resolve(fakeForwarder()) } };
});

test("a relay leads to the name of a server, whose container a reset command may replace", async () => {
  const [kafkaPort = 0, port = 0] = await freePorts(2);
  const brokers = `kafka:${kafkaPort}`;
  engine.exposedPort = port;
  engine.services = {
    kafka: {
      image: "apache/kafka:4.1.0",
      environment: { KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://${brokers}` },
    },
    app: { image: "shop", environment: { BROKERS: brokers } },
    db: { image: "postgres" },
  };
  engine.containers.set("app-1", "127.0.0.2/8").set("db-old", "127.0.0.3/8");
  const stack = await ComposeStack.load(
    configOf({ compose: [import.meta.dirname], reset: "true" }),
  );
  onTestFinished(() => stack.close(ignore));
  const { dependencies } = await stack.create(ignore);

  const upstreams = dependencies
    .flatMap((each) => (each.kind === "compose" ? each.routes : []))
    .map(({ upstream }) => upstream);
  expect(upstreams).toEqual([{ host: "db", port }]);
  expect(stack.warnings.at(-1)).toMatch(/reaches db .* another port is refused: .*"expose"/);
});

test.for([
  [{}, ["datagen"], [{ code: "container-unrecognized", service: "datagen" }]],
  [{}, [], []],
  [{ datagen: "driver" }, ["datagen"], []],
] as const)(
  "a driver with the roles %j and the consumers %j has the obstacles %j",
  async ([services, consumers, obstacles]) => {
    const brokers = `kafka:${(await freePorts(1))[0]}`;
    const environment = { KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://${brokers}` };
    const app = { image: "shop", environment: { BROKERS: brokers } };
    engine.services = { kafka: { image: "apache/kafka:4.1.0", environment }, app, datagen: app };
    engine.containers = new Map([
      ["app-1", "127.0.0.2/8"],
      ["datagen-1", "127.0.0.3/8"],
    ]);
    const stack = await ComposeStack.load(configOf({ compose: [import.meta.dirname], services }));
    onTestFinished(() => stack.close(ignore));
    await stack.create(ignore);
    expect(stack.obstacles(new Set(consumers))).toMatchObject(obstacles);
  },
);

test.for([
  [{ scenario: "application-crash", process: "db" }, "The processes that get faults are app."],
  [{ scenario: "dependency-down", endpoint: "cache" }, "The dependencies are db."],
] as const)("the step %j is rejected before the cluster starts", async ([step, message]) => {
  const [kafkaPort = 0, port = 0] = await freePorts(2);
  const brokers = `kafka:${kafkaPort}`;
  const environment = { KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://${brokers}` };
  engine.exposedPort = port;
  engine.services = {
    kafka: { image: "apache/kafka:4.1.0", environment },
    app: { image: "shop", environment: { BROKERS: brokers } },
    db: { image: "postgres" },
  };
  engine.containers = new Map([
    ["app-1", "127.0.0.2/8"],
    ["db-1", "127.0.0.3/8"],
  ]);
  const config = configOf({ compose: [import.meta.dirname], plan: { version: 1, steps: [step] } });
  await expect(
    withTrialCluster(config, new Reporters([]), () => Promise.resolve()),
  ).rejects.toThrow(message);
});

test("a feed does not register its schema where the containers would not look for it", async () => {
  const registry = { image: "confluentinc/cp-schema-registry:8.0.0" };
  const load = (changes: object, others: object, schemaRegistry?: string) => {
    const app = {
      image: "shop",
      depends_on: { kafka: { condition: "service_started" } },
      ...changes,
    };
    engine.services = { kafka: { image: "apache/kafka:4.1.0" }, app, ...others };
    const fed = { feed: "topic:orders", schema: "test/unit/audit/codecs/schemas/order.avsc" };
    return ComposeStack.load(configOf({ compose: [import.meta.dirname], ...fed, schemaRegistry }));
  };
  const environment = { SCHEMA_REGISTRY_URL: "http://own" };
  await expect(load({}, { registry })).rejects.toThrow("the application uses another");
  await expect(load({ environment }, {})).rejects.toThrow("the application uses another");
  await load({}, {});
  await load({}, { registry }, "http://localhost:8081");
  await load({ command: ["shop", "{schema-registry}"] }, { registry });
});

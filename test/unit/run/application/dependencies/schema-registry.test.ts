import { expect, onTestFinished, test } from "vitest";
import { SchemaRegistryRelay } from "../../../../../src/run/application/dependencies/schema-registry.ts";
import { Redactor } from "../../../../../src/run/engine/secrets/secrets.ts";
import { startSchemaRegistry } from "../../../../../src/kit/targets/schema-registry/server.ts";
import type { RunFact } from "../../../../../src/timeline/run-events.ts";
import type { RunOptions } from "../../../../../src/index.ts";
import { freePorts } from "../../../../support/ports.ts";
import { until } from "../../../../support/until.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";

const PROGRAM = { command: ["app", "--url={schema-registry}"], env: {} };

const specOf = (options: RunOptions) => configOf({ command: ["app"], ...options }).schemaRegistry;

async function setUp(options: RunOptions = {}) {
  const server = await startSchemaRegistry({}, null);
  const facts: RunFact[] = [];
  const relay = new SchemaRegistryRelay(specOf(options), {
    timeline: { append: (fact) => facts.push(fact) },
    clusterUrl: server.url,
    instanceAt: () => Promise.resolve(null),
  });
  onTestFinished(() => relay.close().then(() => server.close()));
  return { relay, facts, url: server.url };
}

test("the application reaches the registry through the relay, and a driver directly", async () => {
  const [port = 0] = await freePorts(1);
  const { relay, facts, url } = await setUp({ schemaRegistryPort: port });
  await relay.open();
  const relayUrl = `http://127.0.0.1:${port}`;
  expect(relay.direct(PROGRAM).env["SCHEMA_REGISTRY_URL"]).toBe(url);
  expect(relay.relayed(PROGRAM)).toMatchObject({
    command: ["app", `--url=${relayUrl}`],
    env: { SCHEMA_REGISTRY_URL: relayUrl, SPRING_KAFKA_PROPERTIES_SCHEMA_REGISTRY_URL: relayUrl },
  });
  expect(facts).toEqual([]);
  await (await fetch(`${relayUrl}/schemas/ids/1`)).text();
  await until(() => facts.length > 0, "the call is recorded");
  expect(facts).toMatchObject([{ endpoint: "the schema registry", status: "404", inputs: [] }]);
});

test("the variables do not override a registry that the application has, or may have", async () => {
  const env = { APP_SCHEMA_REGISTRY_URL: "http://own" };
  expect((await setUp()).relay.direct({ ...PROGRAM, env }).env).toEqual(env);
  const { relay } = await setUp({ dependencies: ["SCHEMA_REGISTRY_URL=http://own"] });
  expect(relay.direct(PROGRAM).env).toEqual({});
});

test("the user's registry must be a reachable URL, and its password stays secret", async () => {
  const [port = 0] = await freePorts(1);
  const options = { schemaRegistry: `http://app:swordfish@127.0.0.1:${port}` };
  await expect((await setUp(options)).relay.open()).rejects.toThrow(
    `Cannot reach the schema registry at 127.0.0.1:${port} (ECONNREFUSED).`,
  );
  expect(new Redactor([options], {}).redact("user.info=app:swordfish")).toBe(
    "user.info=app:[hidden]",
  );
  expect(() => specOf({ schemaRegistry: "localhost:1" })).toThrow("HTTP URL");
});

test("a feed does not register its schema where the application would not look for it", () => {
  const fed = { command: ["app"], feed: "topic:orders", schema: "order.avsc" };
  const own = { ...fed, env: { APP_SCHEMA_REGISTRY_URL: "http://own" } };
  const dependency = { ...fed, dependencies: ["SCHEMA_REGISTRY_URL=http://own"] };
  for (const options of [own, dependency])
    expect(() => specOf(options)).toThrow("the application uses another");
  expect(() => specOf(fed)).not.toThrow();
  for (const remedy of [
    { schemaRegistry: "http://own" },
    { command: PROGRAM.command },
    { wireFormat: "plain" as const },
  ])
    expect(() => specOf({ ...own, ...remedy })).not.toThrow();
});

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { configEntriesOf } from "../../../../../src/run/application/compose/config-directory.ts";
import { originalOf, withCopies } from "../../../../../src/run/application/compose/copies.ts";
import type { Project, Service } from "../../../../../src/run/application/compose/model.ts";
import { planOf, type PlanOptions } from "../../../../../src/run/application/compose/plan.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";

const after = (...names: string[]): Service => ({
  depends_on: Object.fromEntries(names.map((name) => [name, { condition: "service_started" }])),
});
const APP: Service = { image: "shop", environment: { BROKERS: "kafka:9092" } };
const CLICKHOUSE: Service = { image: "clickhouse/clickhouse-server:24.8" };

function plan(services: Project["services"], options: Partial<PlanOptions> = {}) {
  return planOf(
    { services: { kafka: { image: "apache/kafka" }, app: APP, ...services } },
    { name: "run", file: "compose.yaml", instances: undefined, replicationFactor: 3, ...options },
  );
}

test.for<[string, string, Service]>([
  ["analytics", "application", { ...CLICKHOUSE, ...after("kafka") }],
  ["analytics", "support", CLICKHOUSE],
  ["db", "support", { ...APP, image: "postgres" }],
  ["admin-ui", "support", { build: {}, ...after("kafka") }],
  ["topics", "tool", { ...APP, image: "landoop/kafka-topics-ui" }],
  ["shop-ui", "support", APP],
  ["connect", "application", { ...APP, image: "cnfldemos/cp-server-connect-datagen:0.6.4" }],
  ["load-generator", "driver", { ...APP, build: {} }],
  ["data-generator", "application", { ...after("kafka"), environment: { KAFKA_GROUP_ID: "g" } }],
  ["data-generator", "application", { ...APP, command: ["run", "--input-topic", "orders"] }],
  ["data-generator", "application", { ...APP, command: ["run", "--group", "g"] }],
  ["data-generator", "driver", { ...APP, command: ["run", "--output-topic", "orders"] }],
  ["data-generator", "driver", { environment: { GROUP_ID: "1000" } }],
  ["users", "driver", { image: "grafana/k6", ...after("app") }],
  ["db-migrate", "support", { ...APP, build: {} }],
  ["migration", "application", { ...APP, restart: "always" }],
  ["caller", "support", { build: {}, ...after("app") }],
  ["gateway", "application", { build: {}, ports: [{ published: "80" }], ...after("app") }],
])("%s is guessed to be: %s", ([name, role, service]) => {
  expect(plan({ [name]: service }).roles.get(name)).toBe(role);
});

test("a built service is the application although a load generator depends on it", () => {
  expect(plan({ api: { build: {} }, loadgen: after("api") }).roles.get("api")).toBe("application");
});

test("a built service that waits only for the schema registry is the application", () => {
  const registry = { ...APP, image: "confluentinc/cp-schema-registry" };
  const { roles } = plan({ registry, worker: { build: {}, ...after("registry") } });
  expect(roles.get("worker")).toBe("application");
});

test("a database cannot write to the user's data although it is the application", () => {
  const volumes = [{ type: "bind", source: "/shop/state", target: "/data" }];
  const { project, roles } = plan({ analytics: { ...CLICKHOUSE, ...after("kafka"), volumes } });
  expect(roles.get("analytics")).toBe("application");
  expect(project.services["analytics"]?.volumes).toEqual([{ type: "volume", target: "/data" }]);
});

describe("the option services", () => {
  test("replaces the guesses, and the run names those that remain", () => {
    const { roles, project, warnings } = plan(
      {
        app: { ...APP, ...after("seed", "mail", "db") },
        analytics: CLICKHOUSE,
        audit: APP,
        seed: { ...APP, restart: "always" },
        mail: { image: "mailpit" },
        kafdrop: { image: "kafdrop" },
        akhq: { image: "akhq" },
        db: { image: "postgres" },
      },
      {
        services: {
          analytics: "application",
          audit: "dependency",
          seed: "driver",
          mail: "off",
          kafdrop: "dependency",
        },
      },
    );
    expect(Object.fromEntries(roles)).toMatchObject({
      analytics: "application",
      audit: "tool",
      seed: "driver",
      mail: "omitted",
      kafdrop: "tool",
    });
    expect(project.services["app"]?.depends_on).toEqual(after("db").depends_on);
    expect(project.services["seed"]?.restart).toBe("no");
    expect(warnings.join()).toContain(
      '"services: { akhq: off, app: application, db: dependency }"',
    );
  });

  test.for<[PlanOptions["services"], string]>([
    [{ ap: "off" }, 'unknown service "ap"; the choices are kafka, app.'],
    [{ kafka: "dependency" }, "kafka cannot have a role"],
    [{ app: "driver" }, "services: { NAME: application }"],
  ])("rejects %j", ([services, message]) => {
    expect(() => plan({}, { services })).toThrow(message);
  });

  test("needs compose", () => {
    expect(() => configOf({ command: ["app"], services: { db: "off" } })).toThrow("Pass compose");
  });
});

test("only the first instance publishes a port, and a database is not scaled", () => {
  const ports = [{ published: "8080" }];
  const app = { ...APP, build: {}, ports, networks: { default: null } };
  const { project } = plan({ app, analytics: { ...APP, ...CLICKHOUSE } }, { instances: 3 });
  const services = Object.entries(withCopies(project).services);
  expect(services.map(([name, each]) => [originalOf(name), each])).toMatchObject([
    ["app", { image: "run-app", ports, deploy: { replicas: 1 } }],
    [
      "app",
      {
        image: "run-app",
        build: undefined,
        ports: undefined,
        networks: { default: { aliases: ["app"] } },
        deploy: { replicas: 2 },
      },
    ],
    ["analytics", { deploy: { replicas: 1 } }],
  ]);
});

test.for<[files: string[], kept: string[]]>([
  [
    [".gitignore", "rules/a.json", "server.yaml"],
    ["rules", "server.yaml"],
  ],
  [["postgresql.conf", "base/1/112"], []],
  [["state.json"], []],
  [[], []],
])("of a data directory with %j, a server gets %j", ([files, kept]) => {
  const parent = mkdtempSync(join(tmpdir(), "holdfast-mount-"));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const source = join(parent, "data");
  for (const file of files) {
    mkdirSync(dirname(join(source, file)), { recursive: true });
    writeFileSync(join(source, file), "");
  }
  const store = { volumes: [{ type: "bind", source, target: "/data" }] };
  expect(plan({ store }, { configEntriesOf }).project.services["store"]?.volumes).toEqual([
    { type: "volume", target: "/data" },
    ...kept.map((name) => ({
      type: "bind",
      source: join(source, name),
      target: `/data/${name}`,
      read_only: true,
    })),
  ]);
});

import { expect, test } from "vitest";
import { openDetours } from "../../../../../src/run/application/compose/detours.ts";
import type { Project } from "../../../../../src/run/application/compose/model.ts";
import { planOf } from "../../../../../src/run/application/compose/plan.ts";
import { Relay } from "../../../../../src/run/application/compose/relay.ts";
import {
  hostPortsOf,
  type Server,
  serversOf,
  withDetour,
  withSchemaRegistryAt,
} from "../../../../../src/run/application/compose/servers.ts";
import { fakeForwarder } from "./fake-forwarder.ts";

const services: Project["services"] = {
  kafka: { image: "apache/kafka:4.1.0" },
  app: {
    image: "shop",
    environment: {
      BROKERS: "kafka:9092",
      DB: "postgres://a:b@shop-db/x?sslmode=require",
      API_HOST: "api",
      API_PORT: "81",
    },
    depends_on: { migrate: { condition: "service_completed_successfully" } },
  },
  cache: { image: "redis" },
  db: {
    image: "postgres",
    container_name: "shop-db",
    networks: { default: null },
    ports: [{ published: "5432" }, { published: "1" }],
  },
  api: { image: "api" },
  migrate: { image: "flyway" },
  statsd: { image: "statsd" },
  pool: { image: "pool", scale: 2 },
  silent: { image: "busybox" },
  proxy: { image: "nginx", depends_on: { app: { condition: "service_started" } } },
};
const EXPOSED: Record<string, string[]> = {
  cache: ["6379/tcp"],
  api: ["80/tcp"],
  migrate: ["80/tcp"],
  statsd: ["8125/udp", "8126/tcp"],
  pool: ["80/tcp"],
  proxy: ["80/tcp"],
  app: ["80/tcp"],
};
const plan = planOf(
  { services },
  { name: "run", file: "compose.yaml", instances: undefined, replicationFactor: 3 },
);
const servers = serversOf(plan, (service) => EXPOSED[service] ?? []);

const unknown = () => Promise.resolve(null);
const detoursOf = (found: readonly Server[]) =>
  openDetours({
    forwarder: fakeForwarder(),
    relay: new Relay({ processAt: unknown, containerAt: unknown }),
    servers: found,
    named: [],
    schemaRegistry: { url: undefined, listen: null, setsVariables: true, holdsFeedSchemas: false },
  });

test("the servers are the services with known TCP ports, first those that the application names", () => {
  expect(servers).toMatchObject([
    { service: "db", hosts: ["db", "shop-db"], ports: [5432], opaquePorts: [5432] },
    { service: "api", hosts: ["api"], ports: [81, 80], opaquePorts: [] },
    { service: "cache", hosts: ["cache"], ports: [6379], opaquePorts: [] },
    { service: "statsd", noRelay: "udp", isReferenced: false },
    { service: "pool", noRelay: "replicas", isReferenced: false },
  ]);
});

test("a database with a published port comes before a migration that has its image", () => {
  const project = { services: { create: {}, db: { ports: [{ published: "5432" }] } } };
  const found = serversOf({ project, roles: new Map() }, () => ["5432/tcp"]);
  expect(found.map(({ service }) => service)).toEqual(["db", "create"]);
});

test("only the application takes the detour", () => {
  const detour = {
    servers: servers.slice(0, 1),
    address: "172.20.0.1",
    variables: { PAY: "http://x" },
  };
  const { app, migrate } = withDetour(plan.project, plan.roles, detour).services;
  expect(app).toMatchObject({
    extra_hosts: ["db:172.20.0.1", "shop-db:172.20.0.1"],
    environment: { PAY: "http://x", API_PORT: "81" },
  });
  expect(migrate).toEqual(plan.project.services["migrate"]);
});

test("a server that cannot have all of its ports gets no relay", async () => {
  const port = 80;
  const other = 81;
  const first = { service: "a", hosts: ["a"], ports: [port], opaquePorts: [port] };
  const detours = await detoursOf([
    first,
    { service: "b", hosts: ["b"], ports: [other, port], opaquePorts: [] },
  ]);
  expect(detours).toMatchObject({
    servers: [first],
    dependencies: [{ name: "a", routes: [{ protocol: "tcp" }] }],
    unrelayed: [{ service: "b", noRelay: "shared-port" }],
  });
});

test.for([
  ["b:5432", {}, ["shared-port"]],
  ["b", {}, ["shared-port"]],
  ["b:5433", { scale: 2 }, ["replicas"]],
  ["b:5433", {}, []],
] as const)(
  "a second store at %s with %j lacks a relay for the reasons %j",
  async ([B, b, reasons]) => {
    const project = { services: { app: { environment: { A: "a:5432", B } }, a: {}, b } };
    const roles = new Map([["app", "application"] as const]);
    const { unrelayed } = await detoursOf(serversOf({ project, roles }, () => ["5432/tcp"]));
    expect(unrelayed).toMatchObject(
      reasons.map((noRelay) => ({ service: "b", noRelay, isReferenced: true })),
    );
  },
);

test("PGSSLMODE in a container of the application reaches the relays", async () => {
  const app = { image: "shop", environment: { PGHOST: "db", PGSSLMODE: "require" } };
  const project = { ...plan.project, services: { ...plan.project.services, app } };
  const { dependencies } = await detoursOf(
    serversOf({ ...plan, project }, (name) => (name === "db" ? ["5432/tcp"] : [])),
  );
  expect(dependencies).toMatchObject([{ name: "db", requiresTls: true }]);
});

test("a URL with which a process requires TLS reaches the relays", () => {
  const processes = [{ command: ["shop", "postgres://localhost/shop?sslmode=require"], env: {} }];
  expect(serversOf(plan, () => [], processes)[0]).toMatchObject({
    service: "db",
    requiresTls: true,
  });
});

test("the application gets the run's schema registry, and its variables unless the project has its own", () => {
  const app = { command: "shop {schema-registry}", environment: { URL: "{schema-registry}" } };
  const routed = (others: Project["services"]) => {
    const project = { ...plan.project, services: { ...plan.project.services, app, ...others } };
    return withSchemaRegistryAt(project, plan.roles, "http://run").services;
  };
  expect(routed({})["app"]).toMatchObject({
    command: "shop http://run",
    environment: { URL: "http://run", SCHEMA_REGISTRY_URL: "http://run" },
  });
  const own = { image: "confluentinc/cp-schema-registry:8.0.0" };
  expect(routed({ own })["app"]?.environment).toEqual({ URL: "http://run" });
  expect(routed({ own })["own"]).toBe(own);
});

test("the forwarder passes on this machine's ports only if Kafka has taken its name", () => {
  const app = { environment: { DB: "postgres://host.docker.internal/shop", API: "api:81" } };
  const portsWith = (hosts: string[]) =>
    hostPortsOf({ ...plan, project: { services: { app } }, kafka: { ...plan.kafka, hosts } });
  expect(portsWith(["kafka", "host.docker.internal"])).toEqual([5432]);
  expect(portsWith(["kafka"])).toEqual([]);
});

test("the relay has the port that PGPORT gives to a URL", () => {
  const app = { image: "shop", environment: { DB: "postgres://db/shop", PGPORT: "5433" } };
  const project = { ...plan.project, services: { ...plan.project.services, app } };
  expect(serversOf({ ...plan, project }, () => [])).toMatchObject([
    { service: "db", ports: [5433] },
  ]);
});

// The projects are written as `docker compose config` prints them, and follow the files that the images' vendors publish.
import { describe, expect, test } from "vitest";
import { ADOPTED_CONFIGS } from "../../../../../src/run/application/compose/kafka.ts";
import type { Project, Service } from "../../../../../src/run/application/compose/model.ts";
import { planOf, withKafkaAt } from "../../../../../src/run/application/compose/plan.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import { specOf } from "../../../../../src/server/config/keys.ts";

type Services = Project["services"];

const KAFKA: Service = { image: "apache/kafka:4.1.0" };
const after = (...names: string[]): Service => ({
  depends_on: Object.fromEntries(names.map((name) => [name, { condition: "service_started" }])),
});
const client = (brokers: string): Service => ({ image: "shop", environment: { BROKERS: brokers } });
const APP = client("kafka:9092");
const SHARED_FILE = { KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka:9092" };

function plan(services: Services, rest: Partial<Project> = {}, instances?: number) {
  const options = { name: "run", file: "compose.yaml", instances, replicationFactor: 3 };
  return planOf({ services, ...rest }, options);
}

function node(id: number, roles = "broker,controller"): Service {
  const listeners = roles === "controller" ? "CONTROLLER://:9093" : "PLAINTEXT://:19092";
  const advertised = `PLAINTEXT://kafka${id}:19092,HOST://localhost:${id}9094`;
  return {
    ...KAFKA,
    environment: {
      KAFKA_LISTENERS: listeners,
      KAFKA_CONTROLLER_QUORUM_VOTERS: "9@controller:9093",
      ...(roles !== "controller" && { KAFKA_ADVERTISED_LISTENERS: advertised }),
    },
  };
}

describe("the Kafka service", () => {
  test.each<[string, Services, { services: string[]; hosts: string[]; ports: number[] }]>([
    [
      "apache/kafka without any config",
      { queue: KAFKA, app: after("queue") },
      { services: ["queue"], hosts: ["queue"], ports: [9092] },
    ],
    [
      "cp-server with a listener for the host",
      {
        broker: {
          image: "confluentinc/cp-server:7.6.0",
          hostname: "cp",
          container_name: "my-broker",
          networks: { default: { aliases: ["events"] } },
          environment: {
            KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://broker:29092, PLAINTEXT_HOST://localhost:9092",
          },
        },
        app: { ...client("broker:29092"), links: ["broker:bus"] },
      },
      {
        services: ["broker"],
        hosts: ["broker", "cp", "my-broker", "events", "bus"],
        ports: [29092],
      },
    ],
    [
      "Bitnami's image from a mirror, with an empty host",
      {
        bus: {
          image: "mirror.example:5000/bitnamilegacy/kafka@sha256:00",
          environment: { KAFKA_CFG_LISTENERS: "PLAINTEXT://:9094,CONTROLLER://:9093" },
        },
        app: after("bus"),
      },
      { services: ["bus"], hosts: ["bus"], ports: [9094] },
    ],
    [
      "listeners on continued lines",
      {
        kafka: { environment: { KAFKA_LISTENERS: "A://:19092\\\n  ,B://:29092\n" } },
        app: after("kafka"),
      },
      { services: ["kafka"], hosts: ["kafka"], ports: [19092, 29092] },
    ],
    [
      "Redpanda, without its schema registry's port",
      {
        panda: {
          image: "docker.redpanda.com/redpandadata/redpanda:v24.2.7",
          command: [
            "redpanda",
            "start",
            "--advertise-kafka-addr internal://panda:9092,external://localhost:19092",
          ],
        },
        app: client("panda:9092 http://panda:8081"),
      },
      { services: ["panda"], hosts: ["panda"], ports: [9092] },
    ],
    [
      "confluent-local, at the port that a client names",
      { local: { image: "confluentinc/confluent-local:7.6.0" }, app: client("local:29092") },
      { services: ["local"], hosts: ["local"], ports: [29092] },
    ],
    [
      "an image of the user's, by its name",
      { kafka: { build: {} }, app: APP },
      { services: ["kafka"], hosts: ["kafka"], ports: [9092] },
    ],
    [
      "a broker that is reached through the host, beside a database that is too",
      {
        kafka: { environment: { KAFKA_ADVERTISED_LISTENERS: "A://host.docker.internal:9094" } },
        app: client("host.docker.internal:9094 host.docker.internal:5432"),
      },
      { services: ["kafka"], hosts: ["kafka", "host.docker.internal"], ports: [9094] },
    ],
    [
      "beside services that share its env_file",
      {
        kafka: { ...KAFKA, environment: SHARED_FILE },
        db: { image: "postgres", environment: SHARED_FILE },
        app: { build: {}, environment: SHARED_FILE },
      },
      { services: ["kafka"], hosts: ["kafka"], ports: [9092] },
    ],
    [
      "two brokers and a controller",
      {
        kafka1: node(1),
        kafka2: node(2),
        controller: node(9, "controller"),
        app: client("kafka1:19092,kafka2:19092"),
      },
      {
        services: ["kafka1", "kafka2", "controller"],
        hosts: ["kafka1", "kafka2", "controller"],
        ports: [19092],
      },
    ],
  ])("is found: %s", (_name, services, expected) => {
    expect(plan(services).kafka).toMatchObject(expected);
  });

  test("passes on its topics and the configs that clients rely on, but not its replication", () => {
    const environment = {
      KAFKA_CREATE_TOPICS: "orders:4:1, users:1:1:compact",
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false",
      KAFKA_CFG_NUM_PARTITIONS: "6",
      KAFKA_DEFAULT_REPLICATION_FACTOR: "1",
      KAFKA_MIN_INSYNC_REPLICAS: "1",
    };
    const { kafka, warnings } = plan({
      kafka: { image: "wurstmeister/kafka", environment },
      app: APP,
    });
    expect(kafka.config).toEqual({ "auto.create.topics.enable": "false", "num.partitions": "6" });
    expect(kafka.topics).toEqual({
      orders: { partitions: 4 },
      users: { partitions: 1, config: { "cleanup.policy": "compact" } },
    });
    expect(warnings.join()).toContain(
      "not adopt default.replication.factor=1, min.insync.replicas=1.",
    );
    expect(ADOPTED_CONFIGS.filter((key) => specOf(key) === undefined)).toEqual([]);
  });
});

test("only the services that use Kafka are the application", () => {
  const image = "confluentinc/cp-kafka:7.6.0";
  const environment = { KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka:9092" };
  const { roles } = plan({
    zookeeper: { image: "confluentinc/cp-zookeeper:7.6.0" },
    kafka: { image, environment, ...after("zookeeper") },
    ui: { ...APP, image: "provectuslabs/kafka-ui", ...after("kafka", "registry") },
    exporter: { image: "danielqsj/kafka-exporter", command: ["--kafka.server=kafka:9092"] },
    topics: { image, environment, command: "kafka-topics --create --topic a", ...after("kafka") },
    shell: { image, entrypoint: ["sleep", "infinity"] },
    registry: { ...APP, image: "confluentinc/cp-schema-registry:7.6.0" },
    connect: { ...APP, image: "confluentinc/cp-kafka-connect:7.6.0" },
    mirror: { image, command: ["connect-mirror-maker", "mm2.properties"], ...after("kafka") },
    db: { image: "postgres:17", ...after("kafka") },
    mysql: { build: {} },
    broker: { image: "rabbitmq:4" },
    stub: { build: {} },
    migrate: { build: {} },
    api: {
      ...APP,
      depends_on: {
        migrate: { condition: "service_completed_successfully" },
        stub: { condition: "service_started" },
      },
    },
    worker: { image: "worker", ...after("topics") },
    baked: { build: {} },
    proxy: { image: "nginx", ...after("api") },
  });
  const named = (role: string) => [...roles.keys()].filter((name) => roles.get(name) === role);
  expect(["omitted", "job", "tool", "support", "application"].map(named)).toEqual([
    ["kafka", "zookeeper", "ui", "exporter"],
    ["topics", "migrate"],
    ["shell", "registry"],
    ["db", "mysql", "broker", "stub", "proxy"],
    ["connect", "mirror", "api", "worker", "baked"],
  ]);
});

describe("the run's project", () => {
  test("shares no name, volume, network or tag with the user's stack", () => {
    const bind = (target: string) => ({ type: "bind", source: "/home/me/x", target });
    const { project, warnings } = plan(
      {
        kafka: KAFKA,
        app: {
          ...APP,
          build: { tags: ["shop:1"], cache_to: ["type=registry,ref=shop:cache"] },
          container_name: "shop",
          networks: { outside: null },
          restart: "always",
          volumes: [bind("/data")],
        },
        worker: {
          ...APP,
          image: "shop:latest",
          volumes: [bind("/var/lib/mysql")],
          volumes_from: ["kafka:ro"],
        },
        watchtower: {
          volumes: [{ ...bind("/run/docker.sock"), source: "/run/docker.sock", read_only: true }],
        },
        db: {
          image: "postgres",
          volumes: [
            bind("/var/lib/postgresql/data"),
            bind("/init.sql"),
            bind("/var/lib/postgresql/pg_hba.conf"),
          ],
        },
      },
      {
        volumes: { real: { name: "real", external: true }, dir: { driver_opts: { device: "/" } } },
        networks: { outside: { name: "outside", external: true } },
      },
    );
    expect([project.volumes, project.networks]).toEqual([{ real: {}, dir: {} }, { outside: {} }]);
    expect(project.services).toMatchObject({
      app: {
        image: "run-app",
        build: { tags: undefined, cache_to: undefined },
        container_name: undefined,
        networks: { outside: { aliases: ["shop"] } },
        restart: "no",
        volumes: [bind("/data")],
      },
      worker: {
        image: "run-app",
        pull_policy: "never",
        volumes: [{ type: "volume" }],
        volumes_from: [],
      },
    });
    expect(project.services["db"]?.volumes).toEqual([
      { type: "volume", target: "/var/lib/postgresql/data" },
      { ...bind("/init.sql"), read_only: true },
      { ...bind("/var/lib/postgresql/pg_hba.conf"), read_only: true },
    ]);
    expect(warnings).toContain("app can write to /home/me/x, which it mounts.");
    expect(warnings.join()).toMatch(/watchtower can control all.*The volume dir is replaced/);
  });

  test.each([
    [
      ["kafka-topics", "--replication-factor", "1"],
      ["kafka-topics", "--replication-factor", "3"],
    ],
    [
      ["kafka-topics --partitions 1 --replication-factor=1"],
      ["kafka-topics --partitions 1 --replication-factor=3"],
    ],
    [["rpk topic create a -p 1 -r 1"], ["rpk topic create a -p 1 -r 3"]],
    [["kafka-topics --replication-factor 10"], ["kafka-topics --replication-factor 10"]],
  ])("replicates the topics of %j", (command, expected) => {
    const { project } = plan({ kafka: KAFKA, app: APP, init: { ...KAFKA, command } });
    expect(project.services["init"]?.command).toEqual(expected);
  });

  test("raises only Kafka's replication factors, and names each", () => {
    const environment = {
      TOPIC_REPLICATION_FACTOR: "1",
      PROPERTIES: "offset.storage.replication.factor=1",
      CASSANDRA_REPLICATION_FACTOR: "1",
    };
    const store = { image: "store", environment: { REPLICATION_FACTOR: "1" } };
    const { project, warnings } = plan({
      kafka: KAFKA,
      app: { ...after("kafka"), environment },
      store,
    });
    expect(project.services["app"]?.environment).toEqual({
      TOPIC_REPLICATION_FACTOR: "3",
      PROPERTIES: "offset.storage.replication.factor=3",
      CASSANDRA_REPLICATION_FACTOR: "1",
    });
    expect(project.services["store"]).toMatchObject(store);
    expect(warnings).toContain(
      "app gets a replication factor of 3 instead of 1 in TOPIC_REPLICATION_FACTOR, PROPERTIES.",
    );
  });

  test("scales the clients that publish no fixed port", () => {
    const api = { ...APP, ports: [{ published: "8080" }] };
    const { project } = plan({ kafka: KAFKA, api, worker: APP, db: { image: "postgres" } }, {}, 2);
    expect(Object.values(project.services).map(({ deploy }) => deploy?.replicas)).toEqual([
      1, 2, 1,
    ]);
  });

  test("resolves Kafka's names to the host, and keeps the other entries", () => {
    const app = { extra_hosts: ["kafka=10.0.0.1", "db=10.0.0.2"] };
    const route = { networkName: "run_holdfast", address: "172.20.0.1" };
    expect(withKafkaAt({ services: { app } }, ["kafka"], route).services["app"]).toEqual({
      extra_hosts: ["db=10.0.0.2", "kafka:172.20.0.1"],
      networks: { holdfast: null },
    });
  });
});

describe("beside processes", () => {
  test("no service need be the application", () => {
    const options = {
      name: "run",
      file: "compose.yaml",
      instances: undefined,
      replicationFactor: 3,
    };
    const { warnings } = planOf(
      { services: { kafka: KAFKA } },
      { ...options, processes: ["worker"] },
    );
    expect(warnings).toEqual(["Holdfast stands in for kafka. The application is worker."]);
  });

  test("Kafka's published ports are those of its listeners", () => {
    const ports = [
      { published: "19094", target: 9094 },
      { published: "9101", target: 9101 },
    ];
    expect(
      plan({ kafka1: { ...node(1), ports }, app: after("kafka1") }).kafka.publishedPorts,
    ).toEqual([19094]);
    const kafka = { ...KAFKA, ports: [{ published: "9093", target: 9092 }] };
    expect(plan({ kafka, app: APP }).kafka.publishedPorts).toEqual([9093]);
  });

  test("the options may name dependencies, and only drivers", () => {
    const compose = ["compose.yaml"];
    const command = ["app"];
    expect(
      configOf({ compose, command, dependencies: ["db=localhost:5432"] }).dependencies,
    ).toHaveLength(1);
    expect(
      configOf({ compose, processes: { load: { command, driver: true } } }).situation,
    ).toMatchObject({ instanceCount: 1, survivesKill: true });
  });
});

describe("rejects", () => {
  const environment = {
    KAFKA_ADVERTISED_LISTENERS: "BROKER://kafka:9091,CLIENT://kafka:9092",
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "BROKER:PLAINTEXT,CLIENT:SASL_SSL",
  };
  const withZooKeeper = (name: string) => ({
    ...KAFKA,
    environment: { KAFKA_ZOOKEEPER_CONNECT: name },
  });

  test.each<[string, Services]>([
    ["no recognizable Kafka service", { "kafka-ui": { image: "kafbat/kafka-ui" }, app: APP }],
    ["No service in compose.yaml was recognized", { kafka: KAFKA, db: { image: "postgres" } }],
    ["port 9092 in compose.yaml uses SASL_SSL", { kafka: { environment }, app: APP }],
    ["several Kafka clusters (a, b)", { a: withZooKeeper("x:2181"), b: withZooKeeper("y:2181") }],
    ['"network_mode: host"', { kafka: KAFKA, app: { ...APP, network_mode: "host" } }],
    [
      'init has "network_mode: host"',
      {
        kafka: KAFKA,
        app: APP,
        init: { ...KAFKA, command: "kafka-topics --delete", network_mode: "host" },
      },
    ],
    [
      '"network_mode: container:db"',
      { kafka: KAFKA, app: APP, seed: { network_mode: "container:db" } },
    ],
    [
      '"network_mode: service:kafka"',
      { kafka: KAFKA, app: APP, seed: { network_mode: "service:kafka" } },
    ],
    ["outside the project", { kafka: KAFKA, app: { ...APP, volumes_from: ["container:db"] } }],
    ["cannot scale the database clickhouse", { kafka: KAFKA, clickhouse: after("kafka") }],
  ])("a project with: %s", (message, services) => {
    expect(() => plan(services, {}, 2)).toThrow(message);
  });

  test("no secured listener that the application does not use", () => {
    expect(plan({ kafka: { environment }, app: client("kafka:9091") }).kafka.ports).toEqual([9091]);
  });

  test.each([
    [{ dependencies: ["db=localhost:5432"] }, "finds the services that the application calls"],
    [{ security: { tls: true } }, "cannot be combined with TLS and SASL"],
    [{ feed: "tcp:5140" }, "cannot tell whether a container has received"],
  ])("the options %j", (options, message) => {
    expect(() => configOf({ compose: ["compose.yaml"], ...options })).toThrow(message);
  });
});

test("an optional dependency on a service of an inactive profile is dropped", () => {
  const optional = { condition: "service_started", required: false };
  const app = { ...APP, depends_on: { tracing: optional, cache: optional } };
  const { project } = plan({ kafka: KAFKA, app, cache: { image: "redis" } });
  expect(project.services["app"]?.depends_on).toEqual({ cache: optional });
});

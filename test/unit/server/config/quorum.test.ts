import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { readCommandLine } from "../../../../src/server/process/command-line.ts";
import { ConfigError } from "../../../../src/server/config/error.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/server/config/keys-authorizer.ts";
import { environmentVariableOf } from "../../../../src/server/config/environment.ts";
import { leaseMsOf, tlsListenerOf } from "../../../../src/server/config/quorum.ts";
import {
  listenersOf,
  readPropertiesFile,
  resolveConfig,
} from "../../../../src/server/config/config.ts";
import { peerOptionsOf } from "../../../../src/server/config/peer-options.ts";

type Values = Readonly<Record<string, string | number>>;

const THREE: Values = {
  "node.id": 1,
  "process.roles": "broker,controller",
  listeners: "PLAINTEXT://10.0.0.1:9092,CONTROLLER://10.0.0.1:9093",
  "controller.listener.names": "CONTROLLER",
  "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
  "controller.quorum.voters": "1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093",
};
const BROKER: Values = {
  ...THREE,
  "node.id": 4,
  "process.roles": "broker",
  listeners: "PLAINTEXT://:9092",
};
const CONTROLLER: Values = {
  ...THREE,
  "process.roles": "controller",
  listeners: "CONTROLLER://10.0.0.1:9093",
};

function configOf(values: Values) {
  return load(values).config;
}

function load(values: Values) {
  const settings = Object.entries(values).map(([key, value]) => {
    return { key, value: String(value), where: "test" };
  });
  return resolveConfig(settings, "host.example");
}

function messageOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    if (error instanceof ConfigError) return error.message;
    throw error;
  }
  throw new Error("expected a ConfigError");
}

function without(values: Values, key: string): Values {
  return Object.fromEntries(Object.entries(values).filter(([name]) => name !== key));
}

describe("multi-node config", () => {
  test("the three example nodes in config/ form one cluster with distinct ports and directories", () => {
    const options = [1, 2, 3].map((id) => {
      const { config } = resolveConfig(readPropertiesFile(`config/node-${id}.properties`), "host");
      return { config, peers: peerOptionsOf(config)! };
    });
    const [first] = options;
    const ports: number[] = [];
    for (const [index, { config, peers }] of options.entries()) {
      expect(peers).toMatchObject({ nodeId: index + 1, isController: true });
      expect(peers.voters).toEqual(first!.peers.voters);
      expect(peers.clusterId).toBe(first!.peers.clusterId);
      const { advertisedHost: host, advertisedPort: port, name } = peers.listener;
      expect(name).toBe("CONTROLLER");
      expect(peers.voters[index]).toEqual({ nodeId: index + 1, host, port });
      expect(listenersOf(config)).toHaveLength(1);
      ports.push(port, listenersOf(config)[0]!.port);
      expect(config["default.replication.factor"]).toBe(3);
    }
    expect(new Set(ports).size).toBe(6);
    expect(new Set(options.map(({ config }) => config["log.dirs"][0])).size).toBe(3);
    expect(new Set(options.map(({ config }) => config["holdfast.admin.address"])).size).toBe(3);
  });

  test("the kafka profile has no leader lease, and detects failures only by timeouts", () => {
    const config = configOf({ ...THREE, "holdfast.profile": "kafka" });
    expect(leaseMsOf(config, 9_000)).toBe(Infinity);
    expect(peerOptionsOf(config)).toMatchObject({
      timing: { alwaysAwaitsFetchTimeout: true, diskStallTimeoutMs: Infinity },
    });
  });

  test("uses Kafka's default quorum timeouts unless they are configured", () => {
    expect(peerOptionsOf(configOf(THREE))).toMatchObject({
      timing: {
        electionTimeoutMs: 1000,
        electionBackoffMaxMs: 1000,
        fetchTimeoutMs: 2000,
        requestTimeoutMs: 2000,
      },
      fetchMaxBytes: 65536,
      autoJoin: "after-disk-replacement",
      clusterId: null,
    });
    const special = peerOptionsOf(
      configOf({
        ...THREE,
        "controller.quorum.election.timeout.ms": 101,
        "controller.quorum.election.backoff.max.ms": 102,
        "controller.quorum.fetch.timeout.ms": 103,
        "controller.quorum.request.timeout.ms": 104,
        "controller.quorum.fetch.max.bytes": 105,
        "holdfast.cluster.id": "our-cluster",
      }),
    );
    expect(special).toMatchObject({
      timing: {
        electionTimeoutMs: 101,
        electionBackoffMaxMs: 102,
        fetchTimeoutMs: 103,
        requestTimeoutMs: 104,
      },
      fetchMaxBytes: 105,
      clusterId: "our-cluster",
    });
  });

  test("allows a controller-only node, which has no client listener", () => {
    const config = configOf(CONTROLLER);
    expect(listenersOf(config)).toEqual([]);
    expect(peerOptionsOf(config)).toMatchObject({
      isController: true,
      listener: { name: "CONTROLLER", host: "10.0.0.1", port: 9093 },
    });
  });

  test("allows a broker-only node, whose peer listener defaults to its inter-broker port plus 1000", () => {
    expect(peerOptionsOf(configOf(BROKER))).toMatchObject({
      isController: false,
      listener: {
        name: "PEER",
        host: "",
        port: 10092,
        advertisedHost: "host.example",
        advertisedPort: 10092,
      },
    });
    expect(configOf(BROKER).given.get("holdfast.peer.listener")).toBe(":10092");
  });

  test.each([
    ["PLAINTEXT://:65000", "66000 (that of listener PLAINTEXT plus 1000), is out of range"],
    ["PLAINTEXT://:9092,OTHER://:10092", "is in listeners too"],
  ])("rejects an unusable default peer port with listeners=%s", (listeners, message) => {
    const protocols = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT";
    const values = { ...BROKER, listeners, "listener.security.protocol.map": protocols };
    expect(messageOf(() => configOf(values))).toContain(message);
  });

  test.each([
    ["SASL_PLAINTEXT", ""],
    ["SSL", ""],
    ["PLAINTEXT", STANDARD_AUTHORIZER],
  ])("opens no plaintext peer port by default next to %s %s", (protocol, authorizer) => {
    const secured = (controllerProtocol: string) => ({
      ...BROKER,
      listeners: "CLIENT://:9092",
      "listener.security.protocol.map": `CLIENT:${protocol},CONTROLLER:${controllerProtocol}`,
      "sasl.enabled.mechanisms": "SCRAM-SHA-512",
      "authorizer.class.name": authorizer,
    });
    expect(messageOf(() => configOf(secured("PLAINTEXT")))).toContain("set holdfast.peer.listener");
    const named = { ...secured("PLAINTEXT"), "holdfast.peer.listener": "10.0.0.4:9500" };
    expect(peerOptionsOf(configOf(named))?.listener.port).toBe(9500);
    expect(peerOptionsOf(configOf(secured("SSL")))?.listener.port).toBe(10092);
  });

  test.each([
    ["10.0.0.9:9500", { host: "10.0.0.9", port: 9500, advertisedHost: "10.0.0.9" }],
    [":9500", { host: "", port: 9500, advertisedHost: "host.example" }],
    ["0.0.0.0:9500", { host: "0.0.0.0", port: 9500, advertisedHost: "host.example" }],
    ["[fd00::1]:0", { host: "fd00::1", port: 0, advertisedHost: "fd00::1" }],
  ])("applies holdfast.peer.listener=%s on a broker-only node", (text, listener) => {
    const config = configOf({ ...BROKER, "holdfast.peer.listener": text });
    expect(peerOptionsOf(config)?.listener).toMatchObject(listener);
  });

  test("defaults the controller listener to PLAINTEXT if there is no protocol map", () => {
    for (const values of [THREE, BROKER, CONTROLLER]) {
      expect(tlsListenerOf(configOf(without(values, "listener.security.protocol.map")))).toBeNull();
    }
  });

  test.each([
    [9000, 2000, 7000],
    [2000, 500, 1250],
  ])(
    "a session of %i ms with heartbeats every %i ms gives a lease of %i ms",
    (session, heartbeat, lease) => {
      const timeouts = {
        "broker.session.timeout.ms": session,
        "broker.heartbeat.interval.ms": heartbeat,
      };
      const config = configOf({ ...THREE, ...timeouts });
      expect(leaseMsOf(config, config["broker.session.timeout.ms"])).toBe(lease);
    },
  );

  test("accepts bootstrap servers instead of voters", () => {
    const values = { ...without(THREE, "controller.quorum.voters") };
    const config = configOf({
      ...values,
      "controller.quorum.bootstrap.servers": "a:9093,[fd00::2]:9093",
    });
    expect(peerOptionsOf(config)).toMatchObject({
      voters: [],
      bootstrap: [
        { host: "a", port: 9093 },
        { host: "fd00::2", port: 9093 },
      ],
    });
  });

  test("advertises advertised.listeners, else its voter address, else its listener, else its host name", () => {
    const everywhere = { ...THREE, listeners: "PLAINTEXT://:9092,CONTROLLER://0.0.0.0:9093" };
    const advertised = "PLAINTEXT://a.example:9092,CONTROLLER://b.example:19093";
    const bootstrap = {
      ...without(THREE, "controller.quorum.voters"),
      "controller.quorum.bootstrap.servers": "other:9093",
    };
    const addresses = [
      { ...everywhere, "advertised.listeners": advertised },
      everywhere,
      bootstrap,
      { ...bootstrap, listeners: "PLAINTEXT://:9092,CONTROLLER://:9093" },
      { ...bootstrap, listeners: "PLAINTEXT://:9092,CONTROLLER://0.0.0.0:9093" },
    ].map((values) => {
      const { advertisedHost, advertisedPort } = peerOptionsOf(configOf(values))!.listener;
      return `${advertisedHost}:${advertisedPort}`;
    });
    expect(addresses).toEqual([
      "b.example:19093",
      "10.0.0.1:9093",
      "10.0.0.1:9093",
      "host.example:9093",
      "host.example:9093",
    ]);
    const nowhere = { ...bootstrap, "advertised.listeners": "CONTROLLER://0.0.0.0:9093" };
    expect(messageOf(() => configOf(nowhere))).toContain("advertised.listeners=CONTROLLER://");
  });

  test("reads the cluster id from CLUSTER_ID, like Kafka's Docker image", () => {
    const command = readCommandLine(["--override", "node.id=1", "config/server.properties"], {
      CLUSTER_ID: "from-the-environment",
    });
    expect(command.kind === "run" && command.loaded.config["holdfast.cluster.id"]).toBe(
      "from-the-environment",
    );
  });

  test.each([
    [
      { ...THREE, "controller.quorum.voters": "1@a" },
      '"1@a" in controller.quorum.voters: must be id@host:port',
    ],
    [{ ...THREE, "controller.quorum.voters": "a:1" }, "must be id@host:port"],
    [{ ...THREE, "controller.quorum.voters": "1@a:1,1@b:1" }, "contains node id 1 more than once"],
    [{ ...THREE, "controller.quorum.voters": "1@a:1,2@b:0" }, "must be id@host:port"],
    [{ ...THREE, "controller.quorum.bootstrap.servers": "a" }, "must be host:port"],
    [{ ...THREE, "node.id": 9 }, "node.id=9 must be listed in controller.quorum.voters"],
    [{ ...BROKER, "node.id": 2 }, "node.id=2 must not be listed in controller.quorum.voters"],
    [without(THREE, "controller.listener.names"), "controller.listener.names is required"],
    [without(BROKER, "controller.listener.names"), "controller.listener.names is required"],
    [without(BROKER, "controller.quorum.voters"), "needs the addresses of the controllers"],
    [without(CONTROLLER, "controller.quorum.voters"), "needs the addresses of the controllers"],
    [
      { ...THREE, listeners: "PLAINTEXT://:9092" },
      "must contain CONTROLLER from controller.listener.names",
    ],
    [
      { ...BROKER, listeners: "PLAINTEXT://:9092,CONTROLLER://:9093" },
      "must not contain a listener from",
    ],
    [{ ...CONTROLLER, listeners: THREE["listeners"]! }, "must contain only listeners from"],
    [
      { ...THREE, "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT" },
      "No security protocol is defined for listener CONTROLLER",
    ],
    [
      { ...THREE, "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL" },
      "uses SASL_SSL",
    ],
    [{ ...THREE, "holdfast.peer.listener": "a:1" }, "applies only to broker-only nodes"],
    [{ ...BROKER, "holdfast.peer.listener": "a" }, "must be host:port"],
    [{ ...BROKER, "inter.broker.listener.name": "INSIDE" }, "must name a listener in listeners"],
    [{ ...THREE, "inter.broker.listener.name": "CONTROLLER" }, "not a controller listener"],
    [{ ...THREE, "controller.listener.names": "CONTROLLER,SSL" }, "No security protocol"],
    [{ ...THREE, "controller.quorum.voters": "1@0.0.0.0:9093" }, "cannot connect to 0.0.0.0"],
    [{ ...THREE, listeners: "PLAINTEXT://a:9092,CONTROLLER://b:9092" }, "port 9092 more than once"],
    [{ ...THREE, "early.start.listeners": "OTHER" }, "not defined in listeners"],
    [
      { ...THREE, "broker.heartbeat.interval.ms": 9000 },
      "less than broker.session.timeout.ms=9000",
    ],
    [{ ...THREE, "broker.session.timeout.ms": 2000 }, "leaders would stop acknowledging writes"],
  ])("rejects %j with an explanation", (values, mentioned) => {
    expect(messageOf(() => configOf(values))).toContain(mentioned);
  });

  test.each([
    [without(THREE, "controller.quorum.voters")],
    [{ "node.id": 1, "controller.quorum.voters": "1@anywhere:9093" }],
    [{ "node.id": 1 }],
  ])("treats %j as a single-node cluster", (values) => {
    expect(peerOptionsOf(configOf(values))).toBeNull();
  });

  test.each([
    ["a combined node", "controller.quorum.voters", "1@10.0.0.1:9093", THREE],
    ["a combined node", "controller.quorum.bootstrap.servers", "localhost:9093", THREE],
    ["a controller", "controller.quorum.bootstrap.servers", "localhost:9093", CONTROLLER],
  ])("%s with %s=%s is the only voter and listens for other nodes", (_name, key, value, base) => {
    const config = configOf({ ...without(base, "controller.quorum.voters"), [key]: value });
    expect(peerOptionsOf(config)).toMatchObject({
      listener: { name: "CONTROLLER", port: 9093 },
      voters: [{ nodeId: 1, host: "10.0.0.1", port: 9093 }],
    });
  });

  test("opens every controller listener that has the security protocol of the first", () => {
    const config = configOf({
      ...CONTROLLER,
      listeners: "SECURE://:9095,SECOND://:9094,CONTROLLER://:9093",
      "controller.listener.names": "CONTROLLER,SECOND,SECURE",
      "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,SECOND:PLAINTEXT,SECURE:SSL",
    });
    expect(peerOptionsOf(config)).toMatchObject({
      listener: { name: "CONTROLLER", port: 9093 },
      otherListeners: [{ name: "SECOND", port: 9094 }],
    });
  });

  test("a broker-only node takes its peer host from the PLAINTEXT listener, as Kafka does", () => {
    const config = configOf({
      ...BROKER,
      listeners: "OUTSIDE://localhost:9092,PLAINTEXT://inside:19092",
      "listener.security.protocol.map":
        "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT",
    });
    expect(peerOptionsOf(config)?.listener.advertisedHost).toBe("inside");
  });

  test("does not treat a node as a single-node cluster if its only bootstrap server is another node", () => {
    const alone = without(THREE, "controller.quorum.voters");
    const bootstrap = { ...alone, "controller.quorum.bootstrap.servers": "10.0.0.2:9093" };
    expect(peerOptionsOf(configOf(bootstrap))).not.toBeNull();
  });
});

describe("single-node defaults", () => {
  const NODE: Values = { ...THREE, "log.dirs": "/data" };
  const FILES = [
    [],
    ["config/server.properties"],
    ["config/durable.properties"],
    ["docker/single-node.properties"],
  ];
  const overridesOf = (values: Values) =>
    Object.entries(values).flatMap(([key, value]) => ["--override", `${key}=${value}`]);

  function loaded(args: readonly string[], environment: Record<string, string> = {}) {
    const command = readCommandLine(args, environment);
    if (command.kind === "exit") throw new ConfigError(command.text);
    return command.loaded.config;
  }

  function replicationFactorsOf(config: ReturnType<typeof loaded>): number[] {
    return [
      config["offsets.topic.replication.factor"],
      config["transaction.state.log.replication.factor"],
    ];
  }

  test.each(FILES.map((file) => [file]))("of %j never reach a cluster", (file) => {
    expect(replicationFactorsOf(loaded(file))).toEqual([1, 1]);
    const environment = Object.fromEntries(
      Object.entries(NODE).map(([key, value]) => [environmentVariableOf(key), String(value)]),
    );
    for (const config of [loaded([...file, ...overridesOf(NODE)]), loaded(file, environment)]) {
      expect(replicationFactorsOf(config)).toEqual([3, 3]);
      // The active controller would publish its own value for the whole cluster.
      expect(config.given.has("min.insync.replicas")).toBe(false);
    }
  });

  test("do not apply to a first voter that other nodes can join", () => {
    const first = { ...NODE, "controller.quorum.voters": "1@10.0.0.1:9093" };
    expect(replicationFactorsOf(loaded(overridesOf(first)))).toEqual([3, 3]);
  });

  test.each([
    [NODE, "node.id", "node.id is required"],
    [NODE, "log.dirs", "Set log.dirs."],
    [{ ...NODE, ...BROKER }, "listeners", "Set listeners."],
  ])("do not fill in for a cluster's node (%#)", (values, key, message) => {
    expect(messageOf(() => loaded(overridesOf(without(values, key))))).toContain(message);
  });

  test("yield to log.dir", () => {
    expect(loaded(overridesOf({ "log.dir": "/mine" }))["log.dirs"]).toEqual(["/mine"]);
  });
});

describe("a config for ZooKeeper", () => {
  const zooKeeper = { "zookeeper.connect": "zookeeper:2181" };

  test.each([
    [[], {}],
    [["docker/single-node.properties"], {}],
    [["docker/node.properties"], { KAFKA_BROKER_ID: "2" }],
  ])("exits with 78, with the arguments %j", (args, environment) => {
    expect(readCommandLine(args, { KAFKA_ZOOKEEPER_CONNECT: "zk:2181", ...environment })).toEqual({
      kind: "exit",
      code: 78,
      text: expect.stringContaining("For a single node, remove zookeeper.connect") as unknown,
    });
    expect(readCommandLine(args, environment).kind).toBe("run");
  });

  test("has three voters after the remedy in its error", () => {
    const message = messageOf(() => configOf({ "broker.id": 2, ...zooKeeper }));
    const remedy = [...message.matchAll(/^ +(\S+)=(\S+)$/gm)].map(
      ([, key, value]) => [key!, value!] as const,
    );
    const listeners = `PLAINTEXT://:9092,${/(\S+) in listeners/.exec(message)![1]}`;
    const config = configOf({ "broker.id": 2, listeners, ...Object.fromEntries(remedy) });
    expect(peerOptionsOf(config)?.voters).toHaveLength(3);
  });

  test.each([
    ["roles", { "node.id": 1, "process.roles": "broker,controller" }],
    ["a quorum", without(THREE, "process.roles")],
  ])("is accepted once it has %s", (_name, values) => {
    expect(() => configOf({ ...values, ...zooKeeper })).not.toThrow();
  });
});

describe("a listener that is advertised on loopback", () => {
  const voters = "controller.quorum.voters";
  const twoListeners = {
    ...THREE,
    listeners: "PLAINTEXT://:9092,CONTROLLER://:9093,INTERNAL://:9094",
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT",
  };

  function warningsOf(values: Values): string[] {
    const { notices } = load({ ...values, "advertised.listeners": "PLAINTEXT://127.0.0.1:9092" });
    return notices.filter(({ level }) => level === "warn").map(({ message }) => message);
  }

  test.each([
    ["a combined node", THREE],
    ["a broker", BROKER],
    [
      "a dynamic quorum",
      { ...without(THREE, voters), "controller.quorum.bootstrap.servers": "10.0.0.2:9093" },
    ],
    ["a node whose reachable listener is not the inter-broker one", twoListeners],
  ])("warns that Kafka could not replicate, for %s", (_name, values) => {
    expect(warningsOf(values)).toEqual([
      expect.stringMatching(/PLAINTEXT is advertised as 127.0.0.1:9092.*Kafka could not replicate/),
    ]);
  });

  test.each([
    ["only clients use it", { ...twoListeners, "inter.broker.listener.name": "INTERNAL" }],
    ["the node is the only voter", { ...THREE, [voters]: "1@kafka:9093" }],
    ["all voters are on loopback", { ...THREE, [voters]: "1@localhost:9093,2@127.0.0.1:9193" }],
    ["all voters share a host", { ...THREE, [voters]: "1@10.0.0.1:9093,2@10.0.0.1:9193" }],
    ["the node is no broker", CONTROLLER],
  ])("causes no warning if %s", (_name, values) => {
    expect(warningsOf(values)).toEqual([]);
  });
});

describe("the variables of Bitnami's image", () => {
  const args = ["docker/single-node.properties"];

  test.each([
    { KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: "1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093" },
    { KAFKA_CFG_ZOOKEEPER_CONNECT: "zk:2181" },
  ])("exit with 78 if only they name the cluster: %j", (environment) => {
    expect(readCommandLine(args, environment)).toEqual({
      kind: "exit",
      code: 78,
      text: expect.stringContaining("Rename KAFKA_CFG_* to KAFKA_*") as unknown,
    });
  });

  test.each([
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR",
    "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR",
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR",
    "KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR",
    "KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR",
    "KAFKA_CLIENT_USERS",
    "/opt/bitnami/kafka/bin",
  ])("get an error that names %s, as the guide does", (step) => {
    expect(readCommandLine(args, { KAFKA_CFG_PROCESS_ROLES: "broker" })).toMatchObject({
      text: expect.stringContaining(step) as unknown,
    });
    expect(readFileSync("docs/broker/docker.md", "utf8")).toContain(step);
  });

  test("do not prevent a start if they are left over in a converted file", () => {
    const roles = "broker,controller";
    const environment = { KAFKA_CFG_PROCESS_ROLES: roles, KAFKA_PROCESS_ROLES: roles };
    expect(readCommandLine(args, environment).kind).toBe("run");
  });
});

// Starts Holdfast and Apache Kafka from the same variables, Kafka through the wrapper that its image runs.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { environmentVariableOf } from "../../../src/server/config/environment.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { INTERMEDIATE_CA, NODES } from "../../support/certificate-chain.ts";
import { KAFKA_LIBRARIES } from "../../support/java.ts";
import { kafkaClientWith } from "../../support/kafkajs-log.ts";
import { freePorts } from "../../support/ports.ts";
import { outputOf, RunningProgram } from "../../support/programs.ts";
import { until } from "../../support/until.ts";

type Configs = Readonly<Record<string, string>>;

interface Cluster {
  readonly port: number;
  readonly programs: readonly RunningProgram[];
}

interface ClusterOptions {
  readonly nodeCount: number;
  readonly protocols: string;
  readonly configs?: Configs;
  /** The host by which the nodes know a node's controller listener. */
  readonly hostOf?: (nodeId: number) => string;
  /** Further `NAME=VALUE` entries of the environment. */
  readonly environment?: readonly string[];
}

/** The three ways to write PEM into a variable: continued lines, escaped line breaks, and one line. */
const PEM_STORES = {
  "ssl.keystore.type": "PEM",
  "ssl.truststore.type": "PEM",
  "ssl.keystore.key": NODES.intermediate.key.replaceAll("\n", " \\\n"),
  "ssl.keystore.certificate.chain": NODES.intermediate.cert.replaceAll("\n", "\\n"),
  "ssl.truststore.certificates": INTERMEDIATE_CA.replaceAll("\n", " "),
};

const JAVA = ["java", "-Xmx384m", "-XX:TieredStopAtLevel=1", "-cp", KAFKA_LIBRARIES];

/** Each function prepares a node in a folder, and returns the arguments of `env` that run it. */
const LAUNCHERS = {
  Holdfast: (_folder: string, variables: readonly string[]) =>
    Promise.resolve([
      ...variables,
      "KAFKA_HOLDFAST_ADMIN_ADDRESS=",
      process.execPath,
      "bin/broker",
    ]),
  Kafka: async (folder: string, variables: readonly string[]) => {
    const wrapper = [...variables, ...JAVA, "kafka.docker.KafkaDockerWrapper"];
    const empty = join(folder, "empty");
    mkdirSync(empty);
    for (const name of ["log4j2.yaml", "tools-log4j2.yaml"]) writeFileSync(join(folder, name), "");
    await outputOf("env", [...wrapper, "setup", "-D", empty, "-M", empty, "-F", folder]);
    return [...wrapper, "start", "--config", join(folder, "server.properties")];
  },
};

describe.for(["Holdfast", "Kafka"] as const)("%s", (target) => {
  test("reads continued lines and escapes in a JAAS config and in PEM", () =>
    withTemporaryFolder(async (folder) => {
      const jaas = [
        "org.apache.kafka.common.security.plain.PlainLoginModule required \\",
        String.raw`  user_ann="one\\\\tw\u006f";`,
      ];
      const cluster = await startCluster(target, folder, {
        nodeCount: 1,
        protocols: "CLIENT:SASL_SSL,CONTROLLER:PLAINTEXT",
        configs: {
          ...PEM_STORES,
          "sasl.enabled.mechanisms": "PLAIN",
          "listener.name.client.plain.sasl.jaas.config": `${jaas.join("\n")}\n`,
        },
      });
      const sasl = { mechanism: "plain", username: "ann", password: "one\\two" } as const;
      await expectBrokers(1, cluster, { ssl: { ca: NODES.intermediate.cert }, sasl });
    }));

  test("forms a cluster if the truststore has only the intermediate CA", () =>
    withTemporaryFolder(async (folder) => {
      const cluster = await startCluster(target, folder, {
        nodeCount: 2,
        protocols: "CLIENT:PLAINTEXT,CONTROLLER:SSL",
        configs: { ...PEM_STORES, "ssl.client.auth": "required" },
      });
      await expectBrokers(2, cluster);
    }));

  test("forms a cluster if each name lookup takes five seconds", () =>
    withTemporaryFolder(async (folder) => {
      const library = join(folder, "slow-lookup.so");
      await outputOf("cc", [
        "-shared",
        "-fPIC",
        "-o",
        library,
        "test/compat/startup/slow-lookup.c",
      ]);
      const cluster = await startCluster(target, folder, {
        nodeCount: 2,
        protocols: "CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        hostOf: (nodeId) => `node-${nodeId}.test`,
        environment: [`LD_PRELOAD=${library}`],
      });
      await expectBrokers(2, cluster);
    }));
});

/** Starts nodes in combined mode, which run until the folder is removed. */
async function startCluster(
  target: keyof typeof LAUNCHERS,
  folder: string,
  { nodeCount, protocols, configs, hostOf = () => "127.0.0.1", environment = [] }: ClusterOptions,
): Promise<Cluster> {
  const ports = await freePorts(3 * nodeCount);
  const nodes = Array.from({ length: nodeCount }, (_, index) => {
    const [client = 0, inside, controller] = ports.slice(3 * index);
    const brokerListeners = `CLIENT://127.0.0.1:${client},INSIDE://127.0.0.1:${inside}`;
    return { id: index + 1, client, controller, brokerListeners };
  });
  const voters = nodes.map(({ id, controller }) => `${id}@${hostOf(id)}:${controller}`);
  const commands = nodes.map(({ id, controller, brokerListeners }) => {
    const nodeFolder = join(folder, `node-${id}`);
    mkdirSync(nodeFolder);
    const variables = Object.entries({
      "node.id": id,
      "process.roles": "broker,controller",
      "log.dirs": join(nodeFolder, "data"),
      listeners: `${brokerListeners},CONTROLLER://127.0.0.1:${controller}`,
      "advertised.listeners": `${brokerListeners},CONTROLLER://${hostOf(id)}:${controller}`,
      "listener.security.protocol.map": `${protocols},INSIDE:PLAINTEXT`,
      "inter.broker.listener.name": "INSIDE",
      "controller.listener.names": "CONTROLLER",
      "controller.quorum.voters": voters.join(","),
      ...configs,
    }).map(([key, value]) => `${environmentVariableOf(key)}=${value}`);
    const clusterId = "CLUSTER_ID=5L6g3nShT-eMCtK--X86sw";
    return LAUNCHERS[target](nodeFolder, [...variables, clusterId, ...environment]);
  });
  const programs = (await Promise.all(commands)).map(
    (args) => new RunningProgram(folder, "env", args),
  );
  return { programs, port: nodes[0]!.client };
}

/** Waits until a client connects and finds that many brokers. */
async function expectBrokers(
  count: number,
  { port, programs }: Cluster,
  security = {},
): Promise<void> {
  const config = { brokers: [`127.0.0.1:${port}`], retry: { retries: 0 }, ...security };
  const admin = kafkaClientWith(config).admin();
  let found: unknown = null;
  const hasAllBrokers = async (): Promise<boolean> => {
    const counting = admin
      .connect()
      .then(async () => (await admin.describeCluster()).brokers.length);
    found = await counting.catch(String);
    return found === count;
  };
  const outputs = () => programs.map(({ stdout, stderr }) => stdout + stderr);
  await until(hasAllBrokers, `${count} brokers are live`, () =>
    Promise.resolve([found, ...outputs()].join("\n")),
  ).finally(() => admin.disconnect());
  expect(found).toBe(count);
}

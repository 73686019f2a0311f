// The process that runs one job's Holdfast nodes, as Kafka's tests run theirs in one JVM. It sends its port
// to its parent, and serves Host.java with a JSON line for each request and response.
//
// An uncaught error ends the process, as it would end a broker's, and so fails the run.
import { type AddressInfo, createServer } from "node:net";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { type Replica, replicaOf } from "../../src/replica/hosted-topic.ts";
import { LeaderPartition } from "../../src/replica/partition/leader-partition.ts";
import { type Broker, createBroker } from "../../src/server/broker.ts";
import { resolveConfig } from "../../src/server/config/config.ts";
import { MetricsText } from "../../src/server/metrics/text.ts";
import { ClientConnection } from "../../src/server/network/connection.ts";
import { createLogger } from "../../src/server/process/logger.ts";
import { nodePorts } from "../../src/server/process/node-ports.ts";
import type { Principal } from "../../src/server/security/principal.ts";
import type { Log } from "../../src/storage/log/log.ts";

type Strings = Readonly<Record<string, string>>;

/** The nodes that are starting or running, by the key that Node.java has chosen. */
const nodes = new Map<string, Broker>();

/** The principal, as `Type:name`, of all clients of a listener. The brokers of a test agree on it. */
let listenerPrincipals: Strings = {};

const CALLS = {
  async start(nodeKey: string, values: Strings, principals: Strings): Promise<void> {
    const { config, notices } = resolveConfig(
      Object.entries(values).map(([key, value]) => ({ key, value, where: "the test" })),
    );
    if (config["process.roles"].includes("broker")) listenerPrincipals = principals;
    const root = await createLogger(config["holdfast.log.level"]);
    const logger = root.logger.child({ node: config["node.id"] });
    logger.info(values, "Starting a node");
    for (const { level, message } of notices) if (level === "warn") logger.warn({}, message);
    const { ports } = await nodePorts(config, logger);
    const node = await createBroker(ports, config, {
      logLevels: root.levels,
      onMetadataLost(error) {
        logger.fatal({ error }, "The metadata log has failed");
        process.exit(1);
      },
    });
    nodes.set(nodeKey, node);
    await node.start();
  },

  async stop(nodeKey: string): Promise<void> {
    const node = nodes.get(nodeKey);
    nodes.delete(nodeKey);
    await node?.close();
  },

  appliedOffset: (nodeKey: string) => nodes.get(nodeKey)?.metadata?.image.offset ?? -1,

  controllerId: (nodeKey: string) => nodes.get(nodeKey)?.metadata?.controllerId ?? -1,

  producerIdExpirationMs: (nodeKey: string) =>
    nodes.get(nodeKey)!.config["producer.id.expiration.ms"],

  /** Returns the value of a series, such as `name` or `name{label="value"}`. */
  async metric(nodeKey: string, series: string): Promise<number> {
    const text = new MetricsText(series.split("{")[0]);
    await nodes.get(nodeKey)!.writeMetrics(text);
    const lines = text.toBuffer().toString().split("\n");
    return Number(lines.find((line) => line.startsWith(`${series} `))!.slice(series.length));
  },

  roll: (nodeKey: string, topic: string, partitionIndex: number) =>
    logOf(findReplica(nodeKey, topic, partitionIndex)!).rollSegment(),

  /** Returns a replica's state under the names of Kafka's UnifiedLog, or null if its log is not open. */
  replica(nodeKey: string, topic: string, partitionIndex: number): object | null {
    const replica = findReplica(nodeKey, topic, partitionIndex);
    if (replica === undefined) return null;
    const log = logOf(replica);
    const leader = replica instanceof LeaderPartition ? replica : undefined;
    return {
      isLeader: leader?.isLeader ?? false,
      lastStableOffset: leader?.lastStableOffset,
      highWatermark: replica.highWatermark,
      logStartOffset: log.logStartOffset,
      logEndOffset: log.logEndOffset,
      directory: resolve(log.directory),
      size: log.sizeBytes,
      numberOfSegments: log.segmentBaseOffsets.length,
      producers: log
        .producerEntries()
        .map(({ producerId, epoch }) => ({ id: String(producerId), epoch })),
    };
  },
};

imitatePrincipalBuilder();
const server = createServer({ noDelay: true }, (socket) => {
  createInterface({ input: socket }).on("line", (line) => {
    void respond(line).then((response) => socket.write(`${JSON.stringify(response)}\n`));
  });
});
server.listen(0, "127.0.0.1", () => process.send!((server.address() as AddressInfo).port));
process.on("disconnect", () => process.exit());

async function respond(line: string): Promise<{ value: unknown } | { error: string }> {
  const { method, args } = JSON.parse(line) as { method: keyof typeof CALLS; args: unknown[] };
  try {
    const value: unknown = await Reflect.apply(CALLS[method], CALLS, args);
    return { value: value ?? null };
  } catch (error) {
    return { error: String(error) };
  }
}

function findReplica(nodeKey: string, topic: string, partitionIndex: number): Replica | undefined {
  const hosted = nodes.get(nodeKey)?.replicas?.topicByName(topic);
  return replicaOf(hosted?.partitions.get(partitionIndex));
}

/** A replica's type declares only the part of its log that replication uses. */
function logOf(replica: Replica): Log {
  return replica.log as Log;
}

/**
 * The only change to Holdfast's code. Kafka's ACL tests give each plaintext listener a principal,
 * through a Java plug-in that Holdfast cannot load.
 */
function imitatePrincipalBuilder(): void {
  const original = Object.getOwnPropertyDescriptor(ClientConnection.prototype, "principal")!;
  Object.defineProperty(ClientConnection.prototype, "principal", {
    get(this: ClientConnection): Principal {
      const qualifiedName = listenerPrincipals[this.listenerName];
      if (qualifiedName === undefined) return original.get!.call(this) as Principal;
      return { name: qualifiedName.split(":")[1]!, qualifiedName };
    },
  });
}

// The target "kafka": Apache Kafka nodes behind a proxy, which reach each other through relays.
import { join } from "node:path";
import { KafkaProxy } from "../../wire/kafka/proxy.ts";
import type { TargetInfo } from "../../../faults/model/fault-target.ts";
import type { ClusterSpec } from "../../control/api/types.ts";
import { type KafkaDistribution, openDistribution } from "./distribution.ts";
import { formatStorage } from "./format.ts";
import { Relays } from "./relays.ts";
import type { KafkaNodeLayout } from "./server-config.ts";
import type { Backend, BackendContext } from "../nodes/backend.ts";
import { checkHasNoForeignFiles } from "../nodes/data-files.ts";
import { KafkaNode } from "./node.ts";
import { checkConfig, settingsOf } from "../nodes/node-config.ts";
import { type ClusterLayout, type NodeLayout, planCluster } from "../nodes/layout.ts";
import { loggerOf } from "../nodes/node-log.ts";
import type { NodeListeners } from "../nodes/node.ts";
import { LOOPBACK } from "../nodes/ports.ts";

/** Finds or downloads Apache Kafka, and formats the nodes' directories. Rejects with ClusterError. */
export async function openKafka(context: BackendContext, spec: ClusterSpec): Promise<Backend> {
  const cluster = await planCluster(context, { ...spec, target: "kafka", profile: "kafka" });
  for (const node of cluster.nodes) {
    checkConfig(settingsOf({ ...spec.config, ...node.options.config }), { target: "kafka" });
    checkHasNoForeignFiles(logDirectoryOf(cluster, node));
  }
  const { kafkaHome, kafkaVersion } = spec;
  const { onProgress, signal } = context;
  const kafka = await openDistribution({ kafkaHome, kafkaVersion, onProgress, signal });
  for (const node of cluster.nodes) {
    const logDirectory = logDirectoryOf(cluster, node);
    await formatStorage(kafka, { clusterId: cluster.clusterId, nodeId: node.id, logDirectory });
  }
  return new KafkaBackend(context, kafka, cluster, spec);
}

class KafkaBackend implements Backend {
  readonly info: TargetInfo;
  readonly profile = "kafka";
  readonly security = null;
  /** Three JVMs can take minutes on a busy machine. */
  readonly startTimeoutMs = 300_000;
  readonly #context: BackendContext;
  readonly #kafka: KafkaDistribution;
  readonly #cluster: ClusterLayout;
  readonly #spec: ClusterSpec;
  readonly #relays = new Relays();
  readonly #nodes: KafkaNode[] = [];
  #proxy: KafkaProxy | null = null;

  constructor(
    context: BackendContext,
    kafka: KafkaDistribution,
    cluster: ClusterLayout,
    spec: ClusterSpec,
  ) {
    this.info = { kind: "kafka", name: `Apache Kafka ${kafka.version}` };
    this.#context = context;
    this.#kafka = kafka;
    this.#cluster = cluster;
    this.#spec = spec;
  }

  async start(listeners: NodeListeners): Promise<void> {
    const kafka = this.#kafka;
    const cluster = this.#cluster;
    const spec = this.#spec;
    const relays = this.#relays;
    const proxy = (this.#proxy = this.#startProxy());
    const wired = await Promise.all(cluster.nodes.map((layout) => this.#wire(layout)));
    const voters = wired
      .filter(({ layout }) => layout.roles.includes("controller"))
      .map(({ layout, controller }) => ({ id: layout.id, address: controller.advertised }));
    const brokerCount = cluster.nodes.filter(({ roles }) => roles.includes("broker")).length;
    for (const { layout, direct, interBroker, controller } of wired) {
      const { id: nodeId, roles } = layout;
      const wiring: KafkaNodeLayout = {
        nodeId,
        roles,
        logDirectory: logDirectoryOf(cluster, layout),
        brokerCount,
        voters,
        clientListeners: [{ name: "PLAINTEXT", bind: direct }],
        interBroker,
        controller,
      };
      const isBroker = roles.includes("broker");
      const listener = isBroker
        ? proxy.addBroker({ nodeId, ...direct }, layout.ports.client)
        : null;
      const dependencies = { kafka, relays, wiring, direct, listener };
      this.#nodes.push(new KafkaNode(listeners, { cluster, layout, spec }, dependencies));
    }
    this.#context.signal.throwIfAborted();
    for (const node of this.#nodes) listeners.onAdd(node);
    for (const node of this.#nodes) node.spawn();
  }

  async refreshLedger(): Promise<void> {
    await this.#proxy?.refresh();
  }

  async close(): Promise<void> {
    await this.#proxy?.close();
    await this.#relays.close();
  }

  #startProxy(): KafkaProxy {
    return new KafkaProxy({
      host: this.#cluster.host,
      // The proxy's messages belong to no node, so they go to the first broker's log.
      logger: loggerOf((line) => this.#nodes.find(({ isBroker }) => isBroker)?.onLine(line)),
    });
  }

  /** Chooses the JVM's ports, and opens the relays to those that other nodes use. The proxy has the client port. */
  async #wire(layout: NodeLayout) {
    const relayed = async (port: number) => {
      const bind = { host: LOOPBACK, port };
      return { bind, advertised: await this.#relays.open(layout.id, bind) };
    };
    const own = await this.#context.ports.reserve(undefined);
    return {
      layout,
      direct: { host: LOOPBACK, port: own.client },
      interBroker: await relayed(own.controller),
      controller: await relayed(layout.ports.controller),
    };
  }
}

function logDirectoryOf({ dataDir }: ClusterLayout, { id }: NodeLayout): string {
  return join(dataDir, `node-${id}`);
}

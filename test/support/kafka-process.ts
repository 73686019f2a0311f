import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Address } from "../../src/base/address.ts";
import { must } from "../../src/base/assert.ts";
import { randomUuid, SystemRandom } from "../../src/base/random.ts";
import { ClusterClient } from "../../src/client/cluster-client.ts";
import type { Config } from "../../src/kit/control/api/types.ts";
import {
  type KafkaDistribution,
  openDistribution,
} from "../../src/kit/targets/kafka/distribution.ts";
import { formatStorage } from "../../src/kit/targets/kafka/format.ts";
import { KafkaJvm } from "../../src/kit/targets/kafka/jvm.ts";
import type { Relays } from "../../src/kit/targets/kafka/relays.ts";
import {
  type KafkaListener,
  type KafkaNodeLayout,
  serverConfigOf,
  SHARED_MACHINE_CONFIG,
} from "../../src/kit/targets/kafka/server-config.ts";
import { killProcessesIn, registerProcess } from "./child-processes.ts";
import { freePorts } from "./ports.ts";
import { until } from "./until.ts";

const START_ATTEMPTS = 3;

/** The configs of the server.properties that Kafka ships. The comparisons with Holdfast assume them. */
export const SHIPPED_CONFIG = {
  "num.partitions": 1,
  "num.network.threads": 3,
  "num.io.threads": 8,
  "num.recovery.threads.per.data.dir": 2,
  "socket.send.buffer.bytes": 102400,
  "socket.receive.buffer.bytes": 102400,
  "log.segment.bytes": 1073741824,
  "log.retention.hours": 168,
};

export interface KafkaOptions {
  readonly properties?: Config;
  /** The client listeners besides PLAINTEXT. Each gets a free port; see `portOf`. */
  readonly listeners?: readonly Pick<KafkaListener, "name" | "protocol">[];
  /** Further flags for the JVM. */
  readonly flags?: readonly string[];
  /** Default: the variable KV, or else the launcher's default. */
  readonly version?: string;
  /** The relays through which the nodes reach each other. Without them, the nodes connect directly. */
  readonly relays?: Relays;
}

/** A real Apache Kafka node in combined mode (broker and controller), listening on free ports. */
export class KafkaProcess {
  readonly #kafka: KafkaDistribution;
  readonly #folder: string;
  readonly #layout: KafkaNodeLayout;
  readonly #options: KafkaOptions;
  #jvm: KafkaJvm | undefined;

  private constructor(
    kafka: KafkaDistribution,
    folder: string,
    layout: KafkaNodeLayout,
    options: KafkaOptions,
  ) {
    this.#kafka = kafka;
    this.#folder = folder;
    this.#layout = layout;
    this.#options = options;
  }

  /** Formats and starts a single node. `folder` holds server.properties and the log directory. */
  static async create(options: KafkaOptions & { readonly folder: string }): Promise<KafkaProcess> {
    return (await KafkaProcess.createCluster([options.folder], options))[0]!;
  }

  /** Formats and starts a cluster. Node N uses the Nth folder. */
  static async createCluster(
    folders: readonly string[],
    options: KafkaOptions = {},
  ): Promise<KafkaProcess[]> {
    for (let attempt = 1; ; attempt += 1) {
      const nodes = await KafkaProcess.formatCluster(folders, options);
      try {
        await Promise.all(nodes.map((node) => node.start()));
        return nodes;
      } catch (error) {
        await Promise.all(folders.map((folder) => killProcessesIn(folder)));
        // Another process may have taken a port since it was found to be free.
        const isTaken = error instanceof Error && error.message.includes("BindException");
        if (!isTaken || attempt === START_ATTEMPTS) throw error;
        for (const node of nodes) await rm(node.logDirectory, { recursive: true, force: true });
      }
    }
  }

  /** Like `createCluster`, but does not start the nodes. */
  static async formatCluster(
    folders: readonly string[],
    options: KafkaOptions,
  ): Promise<KafkaProcess[]> {
    const kafka = await openDistribution({ kafkaVersion: options.version ?? process.env["KV"] });
    const clusterId = randomUuid(new SystemRandom());
    const nodes = (await layoutsOf(folders, options)).map(
      (layout, index) => new KafkaProcess(kafka, folders[index]!, layout, options),
    );
    for (const node of nodes) await node.#format(clusterId);
    return nodes;
  }

  get pid(): number {
    return must(this.#jvm?.child.pid, "the node must have been started");
  }

  get logDirectory(): string {
    return this.#layout.logDirectory;
  }

  /** The port of the PLAINTEXT listener. */
  get port(): number {
    return this.portOf("PLAINTEXT");
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.port}`;
  }

  portOf(listenerName: string): number {
    return this.#layout.clientListeners.find(({ name }) => name === listenerName)!.bind.port;
  }

  /**
   * Starts a node that is not running. `overrides` apply to this run only. Resolves when a Metadata
   * response lists the node as a live broker.
   */
  async start(overrides: Config = {}): Promise<void> {
    this.#jvm = KafkaJvm.start(this.#kafka, {
      directory: this.#folder,
      config: { ...this.#config(), ...overrides },
      flags: this.#options.flags,
    });
    registerProcess(this.#jvm.child, this.#folder);
    await this.#jvm.started;
    const client = new ClusterClient({
      clientId: "test",
      timeoutMs: Infinity,
      bootstrapServers: [loopback(this.port)],
    });
    const { nodeId } = this.#layout;
    await until(
      async () => (await client.metadata([])).brokers.some((each) => each.nodeId === nodeId),
      `Kafka node ${nodeId} is a live broker`,
    ).finally(() => client.close());
  }

  /** Stops Kafka with SIGTERM. It closes its logs and writes the clean shutdown file. */
  async stop(): Promise<void> {
    await this.#jvm?.stop();
  }

  pause(): void {
    this.#jvm?.pause();
  }

  resume(): void {
    this.#jvm?.resume();
  }

  async kill9(): Promise<void> {
    await this.#jvm?.kill();
  }

  async #format(clusterId: string): Promise<void> {
    const { nodeId } = this.#layout;
    const [first, ...others] = String(this.#config()["log.dirs"]).split(",");
    await formatStorage(this.#kafka, { clusterId, nodeId, logDirectory: first! });
    // Only the first directory holds the metadata log.
    for (const other of others)
      await cp(join(first!, "meta.properties"), join(other, "meta.properties"));
  }

  #config(): Config {
    // Tests compare the source of each config of a single node, so leave out what Kafka's own file leaves out.
    const omitted =
      this.#layout.brokerCount > 1
        ? []
        : [...Object.keys(SHARED_MACHINE_CONFIG), "default.replication.factor"];
    const defaults = Object.entries(serverConfigOf(this.#kafka.version, this.#layout));
    return {
      ...Object.fromEntries(defaults.filter(([key]) => !omitted.includes(key))),
      ...SHIPPED_CONFIG,
      "group.initial.rebalance.delay.ms": 0,
      ...this.#options.properties,
    };
  }
}

async function layoutsOf(
  folders: readonly string[],
  { listeners = [], relays }: KafkaOptions,
): Promise<KafkaNodeLayout[]> {
  const ports = await freePorts(folders.length * (3 + listeners.length));
  const nextAddress = (): Address => loopback(ports.pop()!);
  const endpointOf = async (nodeId: number) => {
    const bind = nextAddress();
    return { bind, advertised: (await relays?.open(nodeId, bind)) ?? bind };
  };
  const nodes = await Promise.all(
    folders.map(async (folder, index) => ({
      nodeId: index + 1,
      logDirectory: join(folder, "logs"),
      clientListeners: [{ name: "PLAINTEXT" }, ...listeners].map((listener) => ({
        bind: nextAddress(),
        ...listener,
      })),
      interBroker: relays && (await endpointOf(index + 1)),
      controller: await endpointOf(index + 1),
    })),
  );
  const voters = nodes.map((node) => ({ id: node.nodeId, address: node.controller.advertised }));
  const roles = ["broker", "controller"] as const;
  return nodes.map((node) => ({ roles, voters, brokerCount: nodes.length, ...node }));
}

function loopback(port: number): Address {
  return { host: "127.0.0.1", port };
}

import { type Address, parseAddress } from "../../../base/address.ts";
import { assert } from "../../../base/assert.ts";
import { ClusterError } from "../../../client/errors.ts";
import { within } from "../../../client/wait.ts";
import type { ProxyListener } from "../../wire/kafka/types.ts";
import type {
  NodeCallInput,
  NodeCallName,
  NodeCallOutput,
  NodeView,
} from "../../../server/process/parent.ts";
import type { ReplicaOffsets } from "../../../client/replica-offsets.ts";
import type { NodeInfo } from "../../control/api/types.ts";
import { isAtLeast, type KafkaDistribution } from "./distribution.ts";
import { formatStorage } from "./format.ts";
import { KafkaJvm } from "./jvm.ts";
import { exitReasonIn, parseKafkaLogLine } from "./logging.ts";
import type { Relays } from "./relays.ts";
import { type KafkaNodeLayout, serverConfigOf } from "./server-config.ts";
import { removeEntries } from "../nodes/data-directory.ts";
import { KafkaProcess } from "./process.ts";
import { KafkaViewer } from "./view.ts";
import { checkConfig, settingsOf } from "../nodes/node-config.ts";
import { loggerOf, parseLogLine } from "../nodes/node-log.ts";
import {
  type BrokerProgram,
  type NodeConfig,
  type NodeListeners,
  type NodePlan,
  type NodeSettings,
  type PartitionId,
  SupervisedNode,
  VIEW_TIMEOUT_MS,
} from "../nodes/node.ts";
import { ProxyHost } from "../nodes/proxy-host.ts";

/** The exit code of a JVM that has run its shutdown hooks after SIGTERM. */
const TERMINATED = 143;
const LOG_LEVELS = ["debug", "info", "warn", "error", "fatal"] as const;

const PROGRAM: BrokerProgram = {
  // Without a quorum of controllers, Kafka's controlled shutdown would wait for five minutes.
  stopTimeoutMs: 30_000,
  parseLine(line) {
    const entry = parseKafkaLogLine(line);
    // The proxy logs JSON, and a stack trace is an error.
    if (entry === null) return parseLogLine(line);
    const level = LOG_LEVELS.find((each) => each === entry.level) ?? "debug";
    return { level, message: entry.message, fields: { logger: entry.logger } };
  },
  exitReasonIn: (output) => exitReasonIn(output.split("\n")),
  isCleanExit: (code) => code === 0 || code === TERMINATED || code === "SIGTERM",
  isConfigError: (_code, reason) => /ConfigException|requirement failed/.test(reason),
};

/** The resources that an Apache Kafka cluster gives to one of its nodes. */
export interface KafkaNodeDependencies {
  readonly kafka: KafkaDistribution;
  readonly relays: Relays;
  /** The listeners of the JVM. Applications do not connect to them, but to the proxy. */
  readonly wiring: KafkaNodeLayout;
  /** The address of the JVM's listener for the proxy, the supervisor and the audit. */
  readonly direct: Address;
  /** Null for a node that is only a controller. */
  readonly listener: ProxyListener | null;
}

/** An Apache Kafka node. The proxy hosts its interceptor, and relays apply the faults of its links. */
export class KafkaNode extends SupervisedNode<KafkaProcess> {
  readonly endpoint: SupervisedNode["endpoint"];
  protected readonly locations: Pick<NodeInfo, "adminUrl" | "dataDir">;
  readonly #dependencies: KafkaNodeDependencies;

  /** Creates the node without a process. Its log directory must be formatted. */
  constructor(listeners: NodeListeners, plan: NodePlan, dependencies: KafkaNodeDependencies) {
    super(listeners, plan, PROGRAM);
    this.#dependencies = dependencies;
    this.endpoint = { security: {}, ...dependencies.direct };
    this.locations = { adminUrl: "", dataDir: dependencies.wiring.logDirectory };
    this.#advertise();
  }

  /** The user's values, or else Kafka's defaults. */
  get config(): NodeConfig {
    const {
      "broker.rack": rack,
      "broker.session.timeout.ms": sessionMs = 9_000,
      "group.min.session.timeout.ms": minGroupSessionMs = 6_000,
    } = this.settings.config;
    return {
      "broker.rack": rack === undefined ? null : String(rack),
      "broker.session.timeout.ms": Number(sessionMs),
      "group.min.session.timeout.ms": Number(minGroupSessionMs),
    };
  }

  validate({ config, advertisedAddress }: Partial<NodeSettings>): void {
    checkConfig(settingsOf(config), { target: "kafka" });
    if (advertisedAddress !== undefined) parseAdvertised(advertisedAddress);
  }

  spawn(): void {
    const { kafka, wiring, direct, listener } = this.#dependencies;
    const jvm = KafkaJvm.start(kafka, {
      directory: `${wiring.logDirectory}.jvm`,
      config: serverConfigOf(kafka.version, wiring, this.settings.config),
      onLine: (line) => this.onLine(line),
    });
    const viewer = new KafkaViewer({
      nodeId: this.id,
      logDirectory: wiring.logDirectory,
      broker: this.isBroker ? direct : null,
      controller: this.isController ? wiring.controller.bind : null,
      hasElr: isAtLeast(kafka.version, "4.0.0"),
    });
    const kill = (): void => void jvm.kill();
    const proxy = listener && {
      listener,
      port: this.layout.ports.client,
      host: new ProxyHost(this, this.listeners, {
        logger: loggerOf((line) => this.onLine(line)),
        listener,
        kill,
      }),
    };
    const process = new KafkaProcess(jvm, viewer, proxy);
    this.#advertise();
    this.adopt(process);
    void process.listen(proxy?.host.begin()).then(() => this.listeners.onChange(this));
  }

  send<Name extends NodeCallName>(name: Name, input: NodeCallInput<Name>): void {
    void this.call(name, input);
  }

  /** The proxy and the relays also take calls while the JVM is paused. */
  async call<Name extends NodeCallName>(
    name: Name,
    input: NodeCallInput<Name>,
  ): Promise<NodeCallOutput<Name> | undefined> {
    if (name !== "setLinkFaults") return await this.process?.proxy?.host.call(name, input);
    // The name determines the input.
    const { links } = input as NodeCallInput<"setLinkFaults">;
    this.#dependencies.relays.setLinkFaults(
      links.map(({ from, to, latencyMs }) => ({
        from,
        to,
        isBlocked: latencyMs === undefined,
        latencyMs: latencyMs ?? 0,
      })),
    );
    return undefined;
  }

  view(timeoutMs = VIEW_TIMEOUT_MS): Promise<NodeView | null> {
    return this.#read(timeoutMs, (viewer) => viewer.view());
  }

  replicas(
    ids: readonly PartitionId[],
    timeoutMs: number,
  ): Promise<readonly (ReplicaOffsets | null)[] | null> {
    return this.#read(timeoutMs, (viewer) => viewer.replicas(ids));
  }

  /** Kafka does not start on an empty directory, so it is formatted again, as an operator would. */
  async wipe(): Promise<void> {
    assert(this.process === null, "the node must not have a process");
    const { kafka, wiring } = this.#dependencies;
    removeEntries(wiring.logDirectory, () => true);
    await formatStorage(kafka, { clusterId: this.cluster.clusterId, ...wiring });
  }

  #advertise(): void {
    const { listener } = this.#dependencies;
    if (listener) listener.advertisedAddress = parseAdvertised(this.settings.advertisedAddress);
  }

  async #read<T>(
    timeoutMs: number,
    read: (viewer: KafkaViewer) => Promise<T | null>,
  ): Promise<T | null> {
    if (this.process === null || this.state !== "running") return null;
    return (await within(timeoutMs, read(this.process.viewer))) ?? null;
  }
}

/** Throws INVALID_CONFIG. The schema has checked the form `host:port`, so only the port can be wrong. */
function parseAdvertised(text: string): Address {
  const address = parseAddress(text);
  if (address !== null) return address;
  throw new ClusterError("INVALID_CONFIG", `Cannot advertise ${text}: its port is out of range`);
}

import { join } from "node:path";
import { type Address, addressText } from "../../../base/address.ts";
import type { ConnectionSecurity } from "../../../client/socket.ts";
import type { LedgerOptions } from "../../../intercept/ledger/host.ts";
import type { BrokerConfig } from "../../../server/config/keys.ts";
import type {
  BrokerMessage,
  NodeCallInput,
  NodeCallName,
  NodeCallOutput,
  NodeView,
} from "../../../server/process/parent.ts";
import type { ReplicaOffsets } from "../../../client/replica-offsets.ts";
import type { NodeLogEntry } from "../../control/api/ipc.ts";
import type { ClusterSpec, Config, NodeInfo, NodeState } from "../../control/api/types.ts";
import { NodeLog } from "./node-log.ts";
import { assert, must } from "../../../base/assert.ts";
import { ClusterError } from "../../../client/errors.ts";
import { within } from "../../../client/wait.ts";
import type { PartitionId } from "../../../client/topic-problems.ts";
import type { ClusterLayout, NodeLayout } from "./layout.ts";
import { LOOPBACK, reachableHostOf } from "./ports.ts";

export type { PartitionId };

/** How long a node may take to report its view before it is considered unresponsive. */
export const VIEW_TIMEOUT_MS = 2_000;

/** Callbacks for the events of a node. */
export interface NodeListeners {
  /** The cluster has a new node. This comes before its other events. */
  readonly onAdd: (node: SupervisedNode) => void;
  /** The node has a new interceptor. Calls that are made now take effect before its first request. */
  readonly onSpawn: (node: SupervisedNode) => void;
  /** Returns the ledger that the node's new interceptor is to write, if any. */
  readonly newLedger: (node: SupervisedNode) => LedgerOptions | null;
  readonly onMessage: (node: SupervisedNode, message: BrokerMessage) => void;
  /** The node has logged a line. `parse` is called only if the owner wants the logs. */
  readonly onLine: (node: SupervisedNode, parse: () => Omit<NodeLogEntry, "node">) => void;
  /** The node's process is about to get a signal that ends it. */
  readonly onEnding: (node: SupervisedNode) => void;
  /** The node's `info` has changed. */
  readonly onChange: (node: SupervisedNode) => void;
}

/** The broker configs that the supervisor itself needs. */
export type NodeConfig = Pick<
  BrokerConfig,
  "broker.rack" | "broker.session.timeout.ms" | "group.min.session.timeout.ms"
>;

type ExitState = Exclude<NodeState, "starting" | "running" | "paused">;

/** The node properties that an operation can change. They apply from the node's next start. */
export interface NodeSettings {
  /** The user's configs. They override the defaults. */
  readonly config: Config;
  /** The `host:port` to advertise to clients. */
  readonly advertisedAddress: string;
}

/** The place of a node in its cluster, and the options from which its first settings follow. */
export interface NodePlan {
  readonly cluster: ClusterLayout;
  readonly layout: NodeLayout;
  readonly spec: ClusterSpec;
}

/** One process of a node. */
export interface BrokerProcess {
  readonly pid: number | null;
  /** Resolves with the exit code or the signal's name. */
  readonly exited: Promise<number | string>;
  /** The most recent standard output and standard error. */
  readonly output: string;
  readonly isListening: boolean;
  readonly isPaused: boolean;
  /** Sends SIGKILL, and resolves when the process has exited. */
  kill(): Promise<void>;
  /** Begins a clean shutdown, also of a paused process, and resolves like `exited`. */
  stop(): Promise<number | string>;
  pause(): void;
  resume(): void;
}

/** How to read the output and the exit status of a broker program. */
export interface BrokerProgram {
  /** How long a clean shutdown may take before the process is killed, unless it `watchesOwnShutdown`. */
  readonly stopTimeoutMs: number;
  parseLine(line: string): Omit<NodeLogEntry, "node">;
  exitReasonIn(output: string): string;
  isCleanExit(code: number | string): boolean;
  isConfigError(code: number | string, reason: string): boolean;
}

/** A node whose broker is a child of the supervisor, across the restarts of that process. */
export abstract class SupervisedNode<Process extends BrokerProcess = BrokerProcess> {
  readonly id: number;
  readonly log: NodeLog;
  /** Whether the user, and not a scenario, has last paused or ended a process of the node. */
  isHaltedByUser = false;
  /** The injected disk fault, other than a delay, that has last hit the node's latest process. */
  diskHit: { readonly faultId: number; readonly isOfUser: boolean } | null = null;
  protected readonly cluster: ClusterLayout;
  protected readonly listeners: NodeListeners;
  protected layout: NodeLayout;
  protected settings: NodeSettings;
  protected process: Process | null = null;
  /** The state when there is no process. It is null while a process runs that has not been killed. */
  protected exitState: ExitState | null = "stopped";
  readonly #program: BrokerProgram;
  readonly #advertiseOption: string | undefined;
  /** The client port that the node does not use now, once it has had two. */
  #sparePort: number | null = null;
  #lastExit: { readonly code: number | string; readonly reason: string } | null = null;
  #lastLine: string | null = null;

  /** Creates the node without a process. */
  constructor(listeners: NodeListeners, plan: NodePlan, program: BrokerProgram) {
    const { cluster, layout, spec } = plan;
    this.id = layout.id;
    this.log = new NodeLog(join(cluster.dataDir, `node-${layout.id}.log`));
    this.cluster = cluster;
    this.layout = layout;
    this.listeners = listeners;
    this.#program = program;
    const { rack, config } = layout.options;
    this.#advertiseOption = spec.advertise?.[layout.id];
    this.settings = {
      config: { ...spec.config, ...(rack !== undefined && { "broker.rack": rack }), ...config },
      advertisedAddress: this.defaultAdvertisedAddress,
    };
  }

  /** The broker's own address, behind any proxy, and the supervisor's credentials for it. */
  abstract readonly endpoint: Address & { readonly security: ConnectionSecurity };
  abstract readonly config: NodeConfig;
  protected abstract readonly locations: Pick<NodeInfo, "adminUrl" | "dataDir">;

  get isBroker(): boolean {
    return this.layout.roles.includes("broker");
  }

  get isController(): boolean {
    return this.layout.roles.includes("controller");
  }

  /** The address at which applications on this machine reach the node. Requests to it pass the interceptor. */
  get address(): Address {
    return { host: reachableHostOf(this.cluster.host), port: this.layout.ports.client };
  }

  /** The `host:port` that the node advertises unless the operation `advertise` has changed it. */
  get defaultAdvertisedAddress(): string {
    return this.#advertiseOption ?? addressText(this.address);
  }

  /** False while the node is down. Its interceptor has then ended, and its ledger is complete. */
  get hasProcess(): boolean {
    return this.process !== null;
  }

  /** The id of the process that the node would leave behind. Unlike `info.pid`, it may be that of a frozen one. */
  get ownedPid(): number | null {
    return this.process?.pid ?? null;
  }

  get state(): NodeState {
    if (this.process === null) return must(this.exitState, "a node without a process has exited");
    if (this.process.isPaused) return "paused";
    return this.process.isListening ? "running" : "starting";
  }

  /** For a node that is down or paused, whether a fault of the user's has caused that. */
  get isDownByUser(): boolean {
    return this.state === "crashed" ? this.diskHit?.isOfUser === true : this.isHaltedByUser;
  }

  get info(): NodeInfo {
    const { roles, ports } = this.layout;
    return {
      id: this.id,
      roles,
      state: this.state,
      pid: this.process?.pid ?? null,
      address: this.isBroker ? addressText({ host: this.address.host, port: ports.client }) : null,
      advertisedAddress: this.isBroker ? this.settings.advertisedAddress : null,
      controllerAddress: addressText({ host: LOOPBACK, port: ports.controller }),
      ...this.locations,
    };
  }

  /** Calls the node without waiting for the result. Does nothing if the node is down. */
  abstract send<Name extends NodeCallName>(name: Name, input: NodeCallInput<Name>): void;
  /**
   * Calls the node and waits for the result, which is undefined if the node cannot respond because it is
   * down or paused. Rejects with TIMEOUT if the node hangs.
   */
  abstract call<Name extends NodeCallName>(
    name: Name,
    input: NodeCallInput<Name>,
  ): Promise<NodeCallOutput<Name> | undefined>;
  /** Returns the node's view of the cluster, or null if it is not running or does not respond. */
  abstract view(timeoutMs?: number): Promise<NodeView | null>;
  /**
   * Returns the offsets of the node's replicas in the order of `ids`, with null where it has no usable log.
   * Returns null if the node is not running or does not respond in time.
   */
  abstract replicas(
    ids: readonly PartitionId[],
    timeoutMs: number,
  ): Promise<readonly (ReplicaOffsets | null)[] | null>;

  /** The configs that the user has given to the cluster or to this node. */
  get userConfig(): Config {
    return this.settings.config;
  }

  /** Throws INVALID_CONFIG if the node could not start after this change. */
  abstract validate(change: Partial<NodeSettings>): void;

  /** Spawns a process, without waiting for it. */
  abstract spawn(): void;

  /** Deletes all data. The process must have exited. */
  abstract wipe(): void | Promise<void>;

  /** Describes the node's state in a sentence, with the reason if it crashed. */
  describeState(): string {
    const { id, state } = this;
    if (state === "crashed") return `Node ${id} has crashed: ${this.#crashReason()}`;
    if (state !== "starting")
      return `Node ${id} ${state === "killed" ? "was killed" : `is ${state.replace("-", " ")}`}.`;
    if (this.#lastLine === null) return `Node ${id} is starting. It has logged nothing yet.`;
    const { message } = this.#program.parseLine(this.#lastLine);
    return `Node ${id} is starting. Its last log message is ${JSON.stringify(message)}.`;
  }

  /** Returns the error for a start that ended with the node's exit. */
  startError(): ClusterError {
    if (this.state !== "crashed") {
      const message = `Node ${this.id} did not finish starting. ${this.describeState()}`;
      return new ClusterError("START_FAILED", message);
    }
    const { code, reason } = must(this.#lastExit, "a crashed node has exited");
    return new ClusterError(
      this.#program.isConfigError(code, reason) ? "INVALID_CONFIG" : "START_FAILED",
      `Node ${this.id} failed to start: ${this.#crashReason()}`,
    );
  }

  /** Changes the settings for all later starts. Throws INVALID_CONFIG. */
  configure(change: Partial<NodeSettings>): void {
    this.validate(change);
    this.settings = this.settingsWith(change);
    this.listeners.onChange(this);
  }

  /**
   * Stops the node, and gives its next process another client port. It alternates between two ports, so that a
   * long run does not use up the machine's. Rejects with INVALID_STATE if it advertises another address.
   */
  async changePort(reservePort: () => Promise<number>): Promise<void> {
    const { host, port } = this.address;
    if (this.settings.advertisedAddress !== addressText({ host, port })) {
      throw new ClusterError(
        "INVALID_STATE",
        `Cannot change the address of node ${this.id}: clients reach it through ${this.settings.advertisedAddress}. Use advertise instead.`,
      );
    }
    const client = this.#sparePort ?? (await reservePort());
    await this.stop();
    this.#sparePort = port;
    this.layout = { ...this.layout, ports: { ...this.layout.ports, client } };
    this.configure({ advertisedAddress: addressText({ host, port: client }) });
  }

  /** Sends SIGKILL, and resolves when the process has exited. */
  async kill(): Promise<void> {
    if (this.process === null) return;
    this.exitState ??= "killed";
    this.listeners.onEnding(this);
    await this.process.kill();
  }

  /** Shuts the process down, and resolves when it has exited. If the shutdown fails, the node has crashed. */
  async stop(): Promise<void> {
    if (this.process === null) return;
    this.listeners.onEnding(this);
    const { process } = this;
    while ((await within(this.#program.stopTimeoutMs, process.stop())) === undefined) {
      if (!(await this.watchesOwnShutdown()) && this.process === process) await this.kill();
    }
  }

  /** Kills the process that a power loss has frozen, if any. That closes its connections, and frees its ports and directories. */
  killFrozenProcess(): Promise<void> {
    return Promise.resolve();
  }

  pause(): void {
    this.process?.pause();
    this.listeners.onChange(this);
  }

  /** Resumes the process, and resolves when it has run the calls that were made during the pause. */
  async resume(): Promise<void> {
    this.process?.resume();
    this.listeners.onChange(this);
    await this.call("ping", null);
  }

  /** Adds a line to the node's log. */
  onLine(line: string): void {
    this.#lastLine = line;
    this.log.append(line);
    this.listeners.onLine(this, () => this.#program.parseLine(line));
  }

  /** Makes a process that has just been spawned the node's. */
  protected adopt(process: Process): void {
    assert(this.process === null, "the node must not have a process");
    this.process = process;
    this.exitState = null;
    this.#lastLine = null;
    this.diskHit = null;
    void process.exited.then((code) => {
      this.process = null;
      const stateOfCode = this.#program.isCleanExit(code) ? "stopped" : "crashed";
      this.exitState ??= code === "SIGKILL" ? "killed" : stateOfCode;
      this.#lastExit = { code, reason: this.#program.exitReasonIn(process.output) };
      this.onExit();
    });
    this.listeners.onChange(this);
  }

  /** Whether the process will exit by itself if its shutdown stalls, so that a slow one may take any time. */
  protected watchesOwnShutdown(): Promise<boolean> {
    return Promise.resolve(false);
  }

  protected onExit(): void {
    this.listeners.onChange(this);
  }

  protected settingsWith({ config, advertisedAddress }: Partial<NodeSettings>): NodeSettings {
    return {
      config: { ...this.settings.config, ...config },
      advertisedAddress: advertisedAddress ?? this.settings.advertisedAddress,
    };
  }

  #crashReason(): string {
    const { code, reason } = must(this.#lastExit, "a crashed node has exited");
    const status = typeof code === "number" ? `exit code ${code}` : code;
    const exit = `${reason.replace(/\.$/, "")} (${status}).`;
    if (this.diskHit === null) return exit;
    return `${exit} The injected disk fault ${this.diskHit.faultId} had hit it. Start the node without that fault.`;
  }
}

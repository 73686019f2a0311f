import { type Clock, delay } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { Offload } from "../../base/offload.ts";
import type { Ports } from "../../base/ports.ts";
import { type Random, randomBelow } from "../../base/random.ts";
import type { Rpc } from "../../base/rpc.ts";
import { FaultyDisk } from "../../storage/disk/faulty-disk.ts";
import type { RaftClient } from "../../raft/raft-client.ts";
import type { ReplicaManager } from "../../replica/manager.ts";
import { type Broker, type BrokerHost, createBroker } from "../../server/broker.ts";
import type { BrokerConfig } from "../../server/config/keys.ts";
import { ProcessClock, type SimClock } from "../runtime/clock.ts";
import { type ProcessDisk, SimDisk } from "../runtime/disk.ts";
import type { SimHost, SimNet } from "../runtime/net.ts";
import type { SimRpcHost, SimRpcNet } from "../runtime/rpc.ts";
import type { Trace } from "../runtime/trace.ts";
import { traced } from "../runtime/traced-ports.ts";
import { DurableLog } from "./durable-log.ts";
import { Gate, gated } from "./gate.ts";

/** The services that enable request faults and the ledger in a broker. */
export type Interception = Pick<BrokerHost, "requestFaults" | "ledger">;

/** Hooks through which the checkers observe a node's internals. */
export interface NodeWatcher {
  /** Wraps the Raft client of a starting process. */
  watchRaft(node: ClusterNode, raft: RaftClient): RaftClient;
  /** Wraps the RPC port of a starting process, to see the messages it sends and receives. */
  watchRpc(node: ClusterNode, rpc: Rpc): Rpc;
  /** Returns the request faults and the ledger of a starting process, if it has any. */
  interceptionOf(node: ClusterNode): Interception;
  /** Called when a process has exited or has been killed. */
  onExit(node: ClusterNode): void;
  /** Called when a process fails to start. */
  onStartFailure(node: ClusterNode, error: unknown): void;
  onLog(node: ClusterNode, level: string, fields: object, message: string): void;
}

export interface ClusterNodeDependencies {
  readonly clock: SimClock;
  readonly net: SimNet;
  readonly rpc: SimRpcNet;
  readonly random: Random;
  readonly offload: Offload;
  readonly trace: Trace;
  readonly watcher: NodeWatcher;
  /** Lets tests of the simulator itself put something between a broker and its ports. */
  readonly wrapPorts?: ((ports: Ports) => Ports) | undefined;
}

export interface ClusterNodeOptions {
  readonly nodeId: number;
  readonly isBroker: boolean;
  readonly isController: boolean;
  /** The port of the client listener. */
  readonly clientPort: number;
  readonly logDirectory: string;
  readonly otherDirectories: readonly string[];
  readonly config: BrokerConfig;
  /** See `ClusterPlan.writebackAgeMs`. */
  readonly writebackAgeMs: number;
  readonly maxOffloadDelayMs: number;
}

/** One incarnation of a node, from its start until it exits or is killed. */
export interface NodeProcess {
  readonly number: number;
  readonly clock: ProcessClock;
  readonly disk: ProcessDisk;
  readonly faults: FaultyDisk;
  readonly host: SimHost;
  readonly rpc: SimRpcHost;
  readonly gate: Gate;
  broker: Broker | null;
  raft: RaftClient | null;
  replicas: ReplicaManager | null;
  /** Whether startup has finished and the process serves requests. */
  isStarted: boolean;
  isStopping: boolean;
}

/**
 * One simulated machine. It runs the production broker code on a simulated disk, network and clock,
 * into which faults can be injected.
 */
export class ClusterNode {
  readonly options: ClusterNodeOptions;
  readonly #dependencies: ClusterNodeDependencies;
  /** The config with which the next process starts. */
  config: BrokerConfig;
  disk: SimDisk;
  durableLog: DurableLog;
  process: NodeProcess | null = null;
  /**
   * The directory id that the node last announced to a peer, or null if it has not announced one
   * for this disk.
   */
  directoryId: Uuid | null = null;
  /**
   * For each start since the node's last committed registration, whether it followed a clean
   * shutdown.
   */
  cleanStarts: boolean[] = [];
  /** Whether the last process refused to start on this disk, whose files were corrupted on purpose. */
  refusesToStart = false;
  /** Number of times the disk was wiped, losing the node's votes and acknowledged writes. */
  wipeCount = 0;
  wallOffsetMs = 0;
  startCount = 0;

  constructor(dependencies: ClusterNodeDependencies, options: ClusterNodeOptions) {
    this.#dependencies = dependencies;
    this.options = options;
    this.config = options.config;
    this.disk = this.#newDisk();
    this.durableLog = new DurableLog(this.disk.durable, options.logDirectory);
  }

  get id(): number {
    return this.options.nodeId;
  }

  /** The host name in the node's peer address. */
  get machine(): string {
    return `n${this.id}`;
  }

  get isRunning(): boolean {
    return this.process !== null;
  }

  /**
   * Starts a process on the current disk contents. Resolves when it serves requests or has failed
   * to start. Never resolves if the process is killed first.
   */
  async start(): Promise<void> {
    const { random, offload, trace, watcher, wrapPorts } = this.#dependencies;
    if (this.process !== null) return;
    this.startCount += 1;
    this.cleanStarts.push(this.#hasCleanShutdownMarker());
    const name = `${this.machine}-${this.startCount}`;
    trace.add("start", name);
    const process = this.#newProcess();
    this.process = process;
    const threads = { clock: process.clock, random: random.fork(`${name}-threads`) };
    const ports = {
      clock: process.clock,
      disk: process.faults,
      net: process.host,
      random: random.fork(name),
      offload: busyOffload(offload, threads, this.options.maxOffloadDelayMs),
      logger: this.#logger(),
      openRpc: () => Promise.resolve(watcher.watchRpc(this, process.rpc)),
    };
    const tracedPorts = traced(
      gated(ports, process.gate, () => this.wallOffsetMs),
      trace,
    );
    try {
      process.broker = await createBroker(wrapPorts?.(tracedPorts) ?? tracedPorts, this.config, {
        ...watcher.interceptionOf(this),
        testHooks: {
          watchRaft: (raft) => {
            process.raft = raft;
            return watcher.watchRaft(this, raft);
          },
          watchReplicas: (replicas) => {
            process.replicas = replicas;
          },
        },
        onMetadataLost: (error) => {
          if (this.process !== process) return;
          watcher.onLog(this, "fatal", { error }, "Exiting because the metadata log is lost");
          this.kill();
        },
      });
      await process.broker.start();
      process.isStarted = true;
      trace.add("started", name);
    } catch (error) {
      trace.add("start failed", name, error instanceof Error ? error.message : String(error));
      if (this.process !== process) return;
      this.#end("kill");
      watcher.onStartFailure(this, error);
    }
  }

  #newProcess(): NodeProcess {
    const { clock, net, rpc } = this.#dependencies;
    const processClock = new ProcessClock(clock);
    const processDisk = this.disk.process();
    return {
      number: this.startCount,
      clock: processClock,
      disk: processDisk,
      faults: new FaultyDisk({ disk: processDisk, clock: processClock }),
      host: net.host(),
      rpc: rpc.host(this.machine),
      gate: new Gate(clock),
      broker: null,
      raft: null,
      replicas: null,
      isStarted: false,
      isStopping: false,
    };
  }

  /** Simulates kill -9. Completed writes stay in the page cache; the process's memory is lost. */
  kill(): void {
    if (this.process === null) return;
    this.#dependencies.trace.add("kill", this.machine);
    this.#end("kill");
  }

  /** Simulates `docker kill`: like `kill`, but the node's address vanishes until it starts again. */
  killContainer(): void {
    if (this.process === null) return;
    this.#dependencies.trace.add("kill container", this.machine);
    this.#end("container");
  }

  /**
   * Simulates a power loss. Unsynced writes may be lost, and peers get no connection reset: they
   * notice only when the node is back or a timeout expires.
   */
  powerOff(): void {
    this.#dependencies.trace.add("power loss", this.machine);
    this.#end("power");
    for (const { path, survival } of this.disk.powerOff())
      this.#dependencies.trace.add("survival", path, survival);
  }

  /** Shuts the process down cleanly, as on SIGTERM. */
  async stop(): Promise<void> {
    const { process } = this;
    if (process === null || process.isStopping) return;
    this.#dependencies.trace.add("stop", this.machine);
    process.isStopping = true;
    try {
      await process.broker?.close();
    } catch (error) {
      // Handled: the next start recovers whatever was not closed cleanly.
      this.#dependencies.watcher.onLog(this, "error", { error }, "Failed to shut down cleanly");
    }
    if (this.process === process) this.#end("kill");
  }

  /** Kills the process and replaces the disk with an empty one. The node keeps only its id. */
  wipe(): void {
    this.kill();
    this.#dependencies.trace.add("wipe", this.machine);
    this.wipeCount += 1;
    this.directoryId = null;
    this.refusesToStart = false;
    this.disk = this.#newDisk();
    this.durableLog = new DurableLog(this.disk.durable, this.options.logDirectory);
  }

  #end(how: "kill" | "container" | "power"): void {
    const { process } = this;
    this.process = null;
    if (process === null) return;
    this.#dependencies.watcher.onExit(this);
    process.gate.kill();
    process.clock.kill();
    process.disk.kill();
    process.host.kill();
    if (how === "power") process.rpc.powerOff();
    else if (how === "container") process.rpc.killContainer();
    else process.rpc.kill();
  }

  /**
   * Whether the clean shutdown marker is on disk. A process that dies before removing the marker
   * has changed nothing, so the marker is still accurate.
   */
  #hasCleanShutdownMarker(): boolean {
    return this.disk.durable.namesIn(this.options.logDirectory).includes(".kafka_cleanshutdown");
  }

  #newDisk(): SimDisk {
    const { clock, random } = this.#dependencies;
    return new SimDisk(
      { clock, random: random.fork(`disk-${this.machine}-${this.wipeCount}`) },
      {
        directories: [this.options.logDirectory, ...this.options.otherDirectories],
        writebackAgeMs: this.options.writebackAgeMs,
      },
    );
  }

  #logger(): Logger {
    const { watcher } = this.#dependencies;
    const at =
      (level: string) =>
      (fields: object, message: string): void =>
        watcher.onLog(this, level, fields, message);
    const ignore = (): void => undefined;
    const logger: Logger = {
      debug: ignore,
      info: ignore,
      warn: at("warn"),
      error: at("error"),
      fatal: at("fatal"),
      child: () => logger,
    };
    return logger;
  }
}

/**
 * Delays each offloaded task by a random time, as busy worker threads would, so that other events
 * can overtake it.
 */
function busyOffload(
  offload: Offload,
  { clock, random }: { readonly clock: Clock; readonly random: Random },
  maxDelayMs: number,
): Offload {
  const waitForThread = (): Promise<void> => delay(clock, randomBelow(random, maxDelayMs));
  return {
    decompress: (type, bytes, maxBytes) =>
      waitForThread().then(() => offload.decompress(type, bytes, maxBytes)),
    compress: (type, bytes, level) =>
      waitForThread().then(() => offload.compress(type, bytes, level)),
  };
}

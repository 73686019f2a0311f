import { must } from "../../../base/assert.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { DiskFaultRule } from "../../../faults/model/disk-faults.ts";
import type { NodeInfo, NodeRole, NodeState, StartOptions, WaitOptions } from "../api/types.ts";
import { checked } from "./arguments.ts";
import type { Connection } from "./connection.ts";
import { Fault } from "./fault.ts";

/**
 * One node of a {@link Cluster}: a real broker process. The object stays valid across restarts.
 *
 * Each method resolves when its effect is in force, and rejects with {@link ClusterError}. `kill`, `stop`, `pause` and
 * `resume` need a process, and reject with `INVALID_STATE` if the node is down. The faults on its disk and its clock also
 * apply to a node that is down, and to its later processes.
 *
 * @group Classes
 */
export class ClusterNode {
  /** The node's `node.id`. */
  readonly id: number;
  readonly #connection: Connection;
  /** The faults that its `Cluster` has injected. The node adds its disk faults, so that `Traffic.stop` checks them too. */
  readonly #faults: Fault[];

  /** @internal */
  constructor(connection: Connection, id: number, faults: Fault[]) {
    this.#connection = connection;
    this.#faults = faults;
    this.id = id;
  }

  get roles(): readonly NodeRole[] {
    return this.#info().roles;
  }

  get state(): NodeState {
    return this.#info().state;
  }

  /** The id of the node's current process. Throws `INVALID_STATE` if it has none. */
  get pid(): number {
    const { pid, state } = this.#info();
    if (pid !== null) return pid;
    throw new ClusterError(
      "INVALID_STATE",
      `Node ${this.id} has no process: its state is ${state}`,
    );
  }

  /** The `host:port` on which the node accepts clients. Throws `INVALID_STATE` if it is not a broker. */
  get address(): string {
    const { address } = this.#info();
    if (address !== null) return address;
    throw new ClusterError(
      "INVALID_STATE",
      `Node ${this.id} is only a controller and accepts no clients`,
    );
  }

  /** The `host:port` on which the node accepts other nodes. */
  get controllerAddress(): string {
    return this.#info().controllerAddress;
  }

  /** The base URL of the node's `/livez`, `/readyz` and `/metrics`. */
  get adminUrl(): string {
    return this.#info().adminUrl;
  }

  /** The node's log directory (`log.dirs`). */
  get dataDir(): string {
    return this.#info().dataDir;
  }

  /** Crashes the process with SIGKILL. Everything that it has written survives, fsynced or not. */
  async kill(): Promise<void> {
    await this.#connection.call("kill", { nodes: [this.id] });
  }

  /**
   * Simulates a power loss: what the node has not fsynced is lost, and it falls silent. Its connections stay open and
   * get no response until it is started or wiped, or the cluster is closed. It also works on a node that is paused or was killed.
   */
  async powerOff(): Promise<void> {
    await this.#connection.call("powerOff", { nodes: [this.id] });
  }

  /** Freezes the process with SIGSTOP, like a long GC pause. Its connections stay open. */
  async pause(): Promise<void> {
    await this.#connection.call("pause", { nodes: [this.id] });
  }

  /** Resumes a paused process. */
  async resume(): Promise<void> {
    await this.#connection.call("resume", { nodes: [this.id] });
  }

  /** Shuts the node down cleanly: it hands over its leaderships and flushes its logs. */
  async stop(): Promise<void> {
    await this.#connection.call("stop", { nodes: [this.id] });
  }

  /**
   * Starts the node and resolves when it serves clients, which needs a controller quorum. Use
   * {@link Cluster.waitUntilHealthy} to wait for its replicas to rejoin the ISR.
   *
   * Rejects with `INVALID_STATE` if the quorum is lost even with this node, which keeps starting. If the quorum needs
   * several nodes, start them concurrently, or with {@link Cluster.start}.
   */
  async start(options: StartOptions = {}): Promise<void> {
    await this.#connection.call("start", { ...checked(options), nodes: [this.id] });
  }

  /** Shuts the node down cleanly, then starts it. */
  async restart(options: StartOptions = {}): Promise<void> {
    await this.#connection.call("restart", { ...checked(options), nodes: [this.id] });
  }

  /** Restarts the broker with another client port. A second call moves it back. */
  async changeAddress(options: WaitOptions = {}): Promise<void> {
    await this.#connection.call("changeAddress", { ...checked(options), node: this.id });
  }

  /**
   * Kills the node and deletes all its data, as if its disk were replaced. Call `start()` next.
   * For a controller, `start()` waits until it is a voter again, which needs a majority of the voters without it. If
   * too many of them are wiped, as one of two is, calls reject with `INVALID_STATE` until you wipe all nodes.
   */
  async wipeDisk(): Promise<void> {
    await this.#connection.call("wipeDisk", { nodes: [this.id] });
  }

  /** Fails, delays or corrupts the node's file system calls that match the rule. */
  async injectDiskFault(rule: DiskFaultRule): Promise<Fault> {
    const { id } = await this.#connection.call("injectDiskFault", { ...rule, node: this.id });
    const fault = new Fault(this.#connection, id);
    this.#faults.push(fault);
    return fault;
  }

  /**
   * Sets the node's wall clock `ms` milliseconds ahead of the real time, or behind it if negative.
   * This affects timestamps and retention. Timeouts use a monotonic clock, as in Kafka.
   */
  async skewClock(ms: number): Promise<void> {
    await this.#connection.call("skewClock", { nodes: [this.id], ms });
  }

  /** Returns what the node has logged, across restarts, with one JSON object per line. */
  async logs(): Promise<string> {
    return (await this.#connection.call("logs", { node: this.id })).text;
  }

  /** Returns the id, which is how every call sends a node. @internal */
  toJSON(): number {
    return this.id;
  }

  #info(): NodeInfo {
    const info = this.#connection.info.nodes.find(({ id }) => id === this.id);
    return must(info, "the node must belong to the cluster");
  }
}

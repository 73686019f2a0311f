import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { Offload } from "../../base/offload.ts";
import { TimerQueue } from "../../base/timer-queue.ts";
import { TimeSlice } from "../../base/time-slice.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { CoordinatorLog } from "./log.ts";
import type { CoordinatorCore, EffectRunner } from "./core.ts";
import { Shard, type ShardOptions } from "./shard.ts";

export interface RuntimeDependencies<Command, Effect> {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly offload: Offload;
  /** Starts the effects of committed commands. Required if the core produces any. */
  readonly runEffect?: EffectRunner<Command, Effect>;
  /** Called with the duration of each load of a shard, in milliseconds. */
  readonly recordLoadTime?: (elapsedMs: number) => void;
}

/**
 * Runs one coordinator shard for each partition of an internal topic that this broker leads
 * (Kafka's CoordinatorRuntime). It is generic: the logic is supplied as a CoordinatorCore.
 * `Responses` maps the `kind` of each command that a request can submit to the type of its
 * response.
 */
export class CoordinatorRuntime<State, Command, Rec, Responses, Effect = never> {
  readonly #dependencies: RuntimeDependencies<Command, Effect>;
  readonly #options: ShardOptions;
  readonly #core: CoordinatorCore<State, Command, Rec, Effect>;
  readonly #timers: TimerQueue;
  /** The shards by partition index. Bounded by the topic's partition count. */
  readonly #shards = new Map<number, Shard<State, Command, Rec, Effect>>();
  #isClosed = false;

  constructor(
    dependencies: RuntimeDependencies<Command, Effect>,
    core: CoordinatorCore<State, Command, Rec, Effect>,
    options: ShardOptions,
  ) {
    this.#dependencies = dependencies;
    this.#core = core;
    this.#options = options;
    this.#timers = new TimerQueue(dependencies.clock);
  }

  /**
   * Called when this broker becomes the leader of a partition. Loads its shard in the background,
   * during which `submit` and `read` fail with COORDINATOR_LOAD_IN_PROGRESS. If only the epoch
   * changed and this broker was the leader throughout, the shard is kept, because some state, such
   * as members that left, exists only in memory.
   */
  onLeadership(partitionIndex: number, leaderEpoch: number, log: CoordinatorLog): void {
    if (this.#isClosed) return;
    const current = this.#shards.get(partitionIndex);
    if (current !== undefined && current.leaderEpoch >= leaderEpoch) return;
    if (current?.maybeContinue(leaderEpoch, log) === true) return;
    current?.close();
    const shard = new Shard(
      { ...this.#dependencies, timers: this.#timers },
      this.#core,
      { partitionIndex, leaderEpoch, log },
      this.#options,
    );
    this.#shards.set(partitionIndex, shard);
    shard.start();
  }

  /**
   * Called when this broker stops leading a partition. Its waiting requests fail with
   * NOT_COORDINATOR (invariant `no-deposed-coordinator-ack`).
   */
  onResignation(partitionIndex: number): void {
    this.#shards.get(partitionIndex)?.close();
    this.#shards.delete(partitionIndex);
  }

  /**
   * Runs a command on a shard, and resolves with the response once all the records that it depends
   * on are committed. Rejects with KafkaError. Log errors such as NOT_ENOUGH_REPLICAS are not
   * translated for clients.
   */
  submit<Kind extends keyof Responses>(
    partitionIndex: number,
    command: Command & { readonly kind: Kind },
  ): Promise<Responses[Kind]> {
    const shard = this.#shards.get(partitionIndex);
    if (shard === undefined) return Promise.reject(new KafkaError("NOT_COORDINATOR"));
    // The core replies to a ticket with the response type of the command that it was issued for.
    return shard.submit(command) as Promise<Responses[Kind]>;
  }

  /** Runs a command on every shard, after loading if necessary, without waiting for a response. */
  broadcast(command: Command): void {
    for (const shard of this.#shards.values()) shard.enqueue(command);
  }

  /**
   * Calls `query` with a shard's state. Throws KafkaError if the shard is absent or still loading.
   */
  read<T>(partitionIndex: number, query: (state: State) => T): T {
    const shard = this.#shards.get(partitionIndex);
    if (shard === undefined) throw new KafkaError("NOT_COORDINATOR");
    return shard.read(query);
  }

  /**
   * Runs `operation`, which reads the shard or submits commands to it, and resolves with its result
   * only if no other coordinator had taken over when it began (rule `confirmed-coordinator-reads`).
   * Otherwise rejects with KafkaError NOT_COORDINATOR. An operation that commits no record costs a
   * round trip to the active controller.
   */
  linearize<T>(partitionIndex: number, operation: () => T | Promise<T>): Promise<T> {
    const shard = this.#shards.get(partitionIndex);
    if (shard === undefined) return Promise.reject(new KafkaError("NOT_COORDINATOR"));
    return shard.linearize(operation);
  }

  /** Whether this broker still holds the partition's leader lease (rule `leader-lease`). */
  mayAck(partitionIndex: number): boolean {
    return this.#shards.get(partitionIndex)?.mayAck === true;
  }

  /**
   * Calls `query` on every shard, yielding to the event loop between them. Skips closed shards.
   * Throws COORDINATOR_LOAD_IN_PROGRESS if any shard is loading.
   */
  async readAll<T>(query: (state: State) => T): Promise<T[]> {
    const found: T[] = [];
    const slice = new TimeSlice(this.#dependencies.clock);
    for (const partitionIndex of [...this.#shards.keys()]) {
      if (slice.isOver) await slice.next();
      try {
        found.push(this.read(partitionIndex, query));
      } catch (error) {
        if (!(error instanceof KafkaError) || error.errorName !== "NOT_COORDINATOR") throw error;
      }
    }
    return found;
  }

  /**
   * Like `readAll`, but skips the shards that are loading or whose leader lease has expired, and so
   * never fails.
   */
  async readCurrent<T>(query: (state: State) => T): Promise<T[]> {
    const found: T[] = [];
    const slice = new TimeSlice(this.#dependencies.clock);
    for (const partitionIndex of [...this.#shards.keys()]) {
      if (slice.isOver) await slice.next();
      try {
        if (this.mayAck(partitionIndex)) found.push(this.read(partitionIndex, query));
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
      }
    }
    return found;
  }

  /**
   * Closes all shards, failing their waiting requests with NOT_COORDINATOR. Resolves when no load
   * is running.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    const loads = [...this.#shards.values()].map((shard) => {
      shard.close();
      return shard.settled();
    });
    this.#shards.clear();
    // A load may be waiting on a timer to retry a read.
    await Promise.all(loads);
    this.#timers.close();
  }
}

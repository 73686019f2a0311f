import type { Clock, Timer } from "../../../base/clock.ts";
import type { Logger } from "../../../base/logger.ts";
import { Mailbox } from "../../../base/mailbox.ts";
import type { Offload } from "../../../base/offload.ts";
import type { TimerQueue } from "../../../base/timer-queue.ts";
import { type ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import { toKafkaError } from "../../../replica/partition/errors.ts";
import type { LeaderPartition } from "../../../replica/partition/leader-partition.ts";
import type { PartitionWatcher } from "../../../replica/partition/readable-partition.ts";
import type { ShareGroupConfig } from "../../config/share-group-config.ts";
import type {
  DeadLetters,
  SharePartitionKey,
  SharePersister,
  WriteDeadLetters,
} from "../contract.ts";
import type { Acknowledgement, AcknowledgeType } from "../partition/acknowledgement.ts";
import type { AcquiredRecords, AcquisitionLimits } from "../partition/acquisition.ts";
import { type Change, type DeliveryRules, SharePartitionCore } from "../partition/core.ts";
import { type Lock, type Offsets, sizeOf } from "../partition/ranges.ts";
import type { DroppedRecords } from "./dropped-records.ts";
import { readEndOf, readOffsets, resetOffsetOf } from "./log-reads.ts";

/** The numbers of offsets that were acknowledged, lost their locks, and did or did not reach a dead-letter topic. */
export type ShareCounters = Record<
  AcknowledgeType | "expired" | "deadLettered" | "dropped",
  number
>;

export interface SharePartitionDependencies {
  readonly clock: Clock;
  readonly timers: TimerQueue;
  readonly offload: Offload;
  readonly logger: Pick<Logger, "warn">;
  readonly persister: SharePersister;
  readonly writeDeadLetters: WriteDeadLetters;
  readonly counters: ShareCounters;
  readonly droppedRecords: DroppedRecords;
  /** Returns a group's current configs. Without `share.version` 2, it has no dead-letter topic. */
  readonly configOf: (groupId: string) => ShareGroupConfig;
  /** Whether the broker is shutting down. */
  readonly isClosed: () => boolean;
  /** The switch of that name. */
  readonly storesShareStartOffsetLazily: boolean;
}

/** The part of a ShareFetch request that applies to one partition. */
export interface DeliveryRequest extends Pick<
  AcquisitionLimits,
  "maxRecords" | "isRecordLimit" | "batchSize"
> {
  readonly memberId: string;
  readonly maxBytes: number;
  readonly minOneBatch: boolean;
  /** Whether the member can still get the response. */
  readonly isWanted: () => boolean;
}

export interface Delivery {
  readonly acquired: readonly AcquiredRecords[];
  /** The record batches, which are borrowed until `release`. */
  readonly records: Buffer;
  readonly release: () => void;
}

/** The errors of the share coordinator as clients get them. Any other is UNKNOWN_SERVER_ERROR. */
const ERROR_FOR_CLIENTS: Partial<Record<ErrorName, ErrorName>> = {
  NOT_COORDINATOR: "COORDINATOR_NOT_AVAILABLE",
  COORDINATOR_NOT_AVAILABLE: "COORDINATOR_NOT_AVAILABLE",
  COORDINATOR_LOAD_IN_PROGRESS: "COORDINATOR_NOT_AVAILABLE",
  GROUP_ID_NOT_FOUND: "GROUP_ID_NOT_FOUND",
  UNKNOWN_TOPIC_OR_PARTITION: "UNKNOWN_TOPIC_OR_PARTITION",
  FENCED_LEADER_EPOCH: "NOT_LEADER_OR_FOLLOWER",
  FENCED_STATE_EPOCH: "NOT_LEADER_OR_FOLLOWER",
};

/** The errors after which the state in memory is no longer the share partition's. */
const FENCING_ERRORS: ReadonlySet<ErrorName> = new Set([
  "GROUP_ID_NOT_FOUND",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "NOT_LEADER_OR_FOLLOWER",
]);

/**
 * A share partition on the leader of its partition. It does the I/O for a SharePartitionCore: loads
 * and stores the state, reads the log, runs the timer of the locks, and writes dead letters.
 */
export class SharePartition implements PartitionWatcher {
  readonly key: SharePartitionKey;
  readonly replica: LeaderPartition;
  /** The callbacks of the fetches that wait for this partition, oldest first. */
  readonly waiters = new Set<() => void>();
  readonly #dependencies: SharePartitionDependencies;
  readonly #onClosed: () => void;
  /** The epoch under which the state was read. It stays while this broker remains the leader. */
  readonly #leaderEpoch: number;
  /** The latest leader epoch at which the state in memory was found to be current. */
  #checkedLeaderEpoch: number;
  #stateEpoch = -1;
  /** Null until the state is loaded. */
  #core: SharePartitionCore | null = null;
  #failure: KafkaError | null = null;
  /** Lets one fetch read at a time, because the others would read the same records in vain. */
  readonly #reads = new Mailbox();
  readonly #tasks = new Set<Promise<unknown>>();
  #expiry: { readonly dueMs: number; readonly timer: Timer } | null = null;

  constructor(
    dependencies: SharePartitionDependencies,
    key: SharePartitionKey,
    replica: LeaderPartition,
    onClosed: () => void,
  ) {
    this.#dependencies = dependencies;
    this.key = key;
    this.replica = replica;
    this.#onClosed = onClosed;
    this.#leaderEpoch = replica.leaderEpoch;
    this.#checkedLeaderEpoch = replica.leaderEpoch;
  }

  /** The error for requests once the share partition is closed, or null before. */
  get failure(): KafkaError | null {
    return this.#failure;
  }

  get isLoaded(): boolean {
    return this.#core !== null;
  }

  get inFlightCount(): number {
    return this.#core?.inFlightCount ?? 0;
  }

  /** Loads the state in the background. It must include the last writes of a predecessor on this broker. */
  start(predecessor: SharePartition | undefined): void {
    this.replica.watch(this);
    void this.#track(
      this.#load(predecessor).catch((error: unknown) => this.close(toKafkaError(error))),
    );
  }

  /** Stops delivering. The writes in flight go on, and so do the dead letters that follow from them. */
  close(failure: KafkaError): void {
    if (this.#failure !== null) return;
    this.#failure = failure;
    this.replica.unwatch(this);
    this.#expiry?.timer.cancel();
    this.#onClosed();
    this.#wake();
  }

  /** Resolves when nothing is being loaded or written. */
  async settled(): Promise<void> {
    while (this.#tasks.size > 0) await Promise.all(this.#tasks);
  }

  onCommitted(): void {
    this.#wake();
  }

  onEnd(): void {
    this.close(new KafkaError(this.replica.notServingError ?? "NOT_LEADER_OR_FOLLOWER"));
  }

  /** Whether the log has records that a request may be able to acquire. */
  hasRecordsFor(request: DeliveryRequest): boolean {
    return this.#offsetsToRead(request) !== null;
  }

  /** Returns the bytes from the first acquirable record on, up to `maxBytes`. Throws the log's errors. */
  async readableBytes(request: DeliveryRequest): Promise<number> {
    const wanted = this.#offsetsToRead(request);
    if (wanted === null) return 0;
    const { isReadCommitted } = this.#config();
    const all = { firstOffset: wanted.firstOffset, lastOffset: Infinity };
    const read = await readOffsets(this.replica, all, { ...request, isReadCommitted });
    read.release();
    return read.hasMore ? request.maxBytes : read.records.length;
  }

  /** Acquires records, or resolves with null if there are none. Rejects with KafkaError or the log's errors. */
  deliver(request: DeliveryRequest): Promise<Delivery | null> {
    return this.#reads.run(async () => {
      if (this.replica.leaderEpoch !== this.#checkedLeaderEpoch) await this.#checkNotFenced();
      for (;;) {
        const wanted = this.#offsetsToRead(request);
        const delivery = wanted === null ? null : await this.#deliverOnce(wanted, request);
        if (delivery !== "only-hidden") return delivery;
      }
    });
  }

  /** Resolves once the acknowledgements are stored. Rejects with KafkaError. */
  async acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[]): Promise<void> {
    const core = this.#core;
    if (core === null) throw new KafkaError("INVALID_RECORD_STATE");
    const change = core.acknowledge(acknowledgements, this.#lockFor(memberId), this.#rules());
    this.#scheduleExpiry();
    // Offsets below the start offset change nothing, but that start offset may not be stored yet.
    if (acknowledgements.some(({ type }) => type !== "renew")) {
      const failure = await this.#track(this.#store(core, change));
      if (failure !== null) throw failure;
    }
    for (const each of acknowledgements) this.#dependencies.counters[each.type] += sizeOf(each);
  }

  /** Releases the records of a member whose session has ended. That uses up a delivery. */
  releaseAll(memberId: string): void {
    if (this.#core === null) return;
    this.#storeInBackground(this.#core, this.#core.releaseAll(memberId, this.#rules()));
  }

  async #load(predecessor: SharePartition | undefined): Promise<void> {
    const { persister, clock, offload, storesShareStartOffsetLazily } = this.#dependencies;
    await predecessor?.settled();
    const state = await persister.read(this.key, this.#leaderEpoch).catch((error: unknown) => {
      throw clientErrorOf(error);
    });
    this.#stateEpoch = state.stateEpoch;
    let { startOffset } = state;
    if (startOffset < 0) {
      const { autoOffsetReset } = this.#config();
      const nowMs = clock.wallMs();
      startOffset = await resetOffsetOf(this.replica, autoOffsetReset, { nowMs, offload });
      const first = { startOffset, deliveryCompleteCount: 0, batches: [] };
      const failure = storesShareStartOffsetLazily ? null : await this.#write(first);
      if (failure !== null) throw failure;
    }
    if (this.#failure !== null) return;
    const core = (this.#core = new SharePartitionCore(startOffset, state.batches));
    for (const letters of core.unfinishedDeadLetters(this.#rules())) {
      void this.#track(this.#archive(core, letters));
    }
    this.#wake();
  }

  /**
   * Throws KafkaError if another broker has read the state since this one did. A broker that applies
   * two elections in one metadata update sees only a higher leader epoch, and would deliver the records
   * that were accepted in between. Loading the state again at each new epoch would lose the locks.
   */
  async #checkNotFenced(): Promise<void> {
    const { leaderEpoch } = this.replica;
    try {
      await this.#dependencies.persister.read(this.key, this.#leaderEpoch);
    } catch (error) {
      const failure = clientErrorOf(error);
      if (FENCING_ERRORS.has(failure.errorName)) this.close(failure);
      throw failure;
    }
    this.#checkedLeaderEpoch = leaderEpoch;
  }

  #offsetsToRead(request: DeliveryRequest): Offsets | null {
    const core = this.#core;
    if (core === null || this.#failure !== null) return null;
    const limits = { ...this.#config(), ...request };
    let wanted = core.offsetsToRead(limits);
    if (wanted !== null && wanted.firstOffset < this.replica.logStartOffset) {
      core.removeBelow(this.replica.logStartOffset);
      wanted = core.offsetsToRead(limits);
    }
    const readEnd = readEndOf(this.replica, limits.isReadCommitted);
    return wanted !== null && wanted.firstOffset < readEnd ? wanted : null;
  }

  async #deliverOnce(
    wanted: Offsets,
    request: DeliveryRequest,
  ): Promise<Delivery | "only-hidden" | null> {
    const limits = { ...this.#config(), ...request };
    const read = await readOffsets(this.replica, wanted, limits);
    const mayAcquire = read.batches.length > 0 && this.#failure === null && request.isWanted();
    const lock = this.#lockFor(request.memberId);
    const acquired = (mayAcquire ? this.#core?.acquire(read, limits, lock) : null) ?? [];
    const first = acquired[0];
    const last = acquired.at(-1);
    if (first === undefined || last === undefined) {
      read.release();
      return mayAcquire ? "only-hidden" : null;
    }
    this.#scheduleExpiry();
    const records = read.slice({ firstOffset: first.firstOffset, lastOffset: last.lastOffset });
    return { acquired, records, release: read.release };
  }

  #scheduleExpiry(): void {
    const core = this.#core;
    if (core === null || this.#failure !== null) return;
    const dueMs = core.nextExpiryMs;
    if (dueMs >= (this.#expiry?.dueMs ?? Infinity)) return;
    const { clock, timers, counters } = this.#dependencies;
    this.#expiry?.timer.cancel();
    const timer = timers.after(dueMs - clock.nowMs(), () => {
      this.#expiry = null;
      const change = core.expire(Math.max(dueMs, clock.nowMs()), this.#rules());
      for (const batch of change.state.batches) counters.expired += sizeOf(batch);
      this.#storeInBackground(core, change);
      this.#scheduleExpiry();
      this.#wake();
    });
    this.#expiry = { dueMs, timer };
  }

  #storeInBackground(core: SharePartitionCore, change: Change): void {
    if (change.outcomes.length > 0) void this.#track(this.#store(core, change));
  }

  /** Stores a change and finishes it. Resolves with the error for the client, or null. */
  async #store(core: SharePartitionCore, change: Change): Promise<KafkaError | null> {
    const failure = await this.#write(change.state);
    const allLetters = core.onWritten(change, failure === null);
    if (failure !== null && FENCING_ERRORS.has(failure.errorName)) {
      this.close(failure);
      return failure;
    }
    for (const { range, cause, isDropped, isPending } of change.outcomes) {
      // A failed write undoes an acknowledgement, but not the expiry of a lock.
      if (isDropped && (failure === null || !isPending))
        this.#dependencies.droppedRecords.add(this.key.groupId, cause, sizeOf(range));
    }
    for (const letters of allLetters) void this.#track(this.#archive(core, letters));
    this.#scheduleExpiry();
    this.#wake();
    return failure;
  }

  async #write(state: Change["state"]): Promise<KafkaError | null> {
    const { persister, logger } = this.#dependencies;
    const epochs = { stateEpoch: this.#stateEpoch, leaderEpoch: this.#leaderEpoch };
    try {
      await persister.write(this.key, { ...state, ...epochs });
      return null;
    } catch (error) {
      const failure = clientErrorOf(error);
      logger.warn({ ...this.key, error }, "Failed to store the state of a share partition");
      return failure;
    }
  }

  /** Writes the dead letters, then archives the records. Like Kafka, it archives them if the write fails. */
  async #archive(core: SharePartitionCore, letters: DeadLetters): Promise<void> {
    const { writeDeadLetters, logger, isClosed, counters, droppedRecords } = this.#dependencies;
    try {
      await writeDeadLetters(this.key, letters);
      counters.deadLettered += sizeOf(letters);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      // The records are stored as archiving, so the next leader writes them.
      if (!this.replica.isServing || isClosed()) return;
      counters.dropped += sizeOf(letters);
      droppedRecords.add(this.key.groupId, letters.cause, sizeOf(letters));
      logger.warn(
        { ...this.key, ...letters, error },
        "Dropping records of a share group, because they could not be written to its dead-letter topic",
      );
    }
    await this.#store(core, core.archive(letters));
  }

  #track<T>(task: Promise<T>): Promise<T> {
    const tracked = task.finally(() => this.#tasks.delete(tracked));
    this.#tasks.add(tracked);
    return tracked;
  }

  #wake(): void {
    for (const wake of this.waiters) wake();
  }

  #lockFor(memberId: string): Lock {
    const expiresMs = this.#dependencies.clock.nowMs() + this.#config().lockDurationMs;
    return { memberId, expiresMs };
  }

  #rules(): DeliveryRules {
    const { deliveryCountLimit, allowsRenew, deadLetterTopic } = this.#config();
    return { deliveryCountLimit, allowsRenew, hasDeadLetterTopic: deadLetterTopic !== null };
  }

  #config(): ShareGroupConfig {
    return this.#dependencies.configOf(this.key.groupId);
  }
}

function clientErrorOf(error: unknown): KafkaError {
  if (!(error instanceof KafkaError)) throw error;
  const name = ERROR_FOR_CLIENTS[error.errorName] ?? "UNKNOWN_SERVER_ERROR";
  return new KafkaError(name, error.message, { cause: error });
}

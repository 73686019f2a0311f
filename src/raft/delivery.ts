import { assert } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import { TimeSlice } from "../base/time-slice.ts";
import { DiskError } from "../base/disk.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import { BATCH_OVERHEAD } from "../protocol/records/batch.ts";
import type { LogReadOptions, LogReadResult } from "../storage/log/log.ts";
import { readCommittedBatches, type CommittedBatch } from "./log/committed-batches.ts";
import type { SnapshotHeader } from "./log/control-records.ts";
import type { SnapshotId } from "./core/messages.ts";
import { SnapshotError } from "./log/snapshot-file.ts";
import type { LeaderAndEpoch, RaftAppend, RaftListener } from "./raft-client.ts";

export interface DeliveryDependencies {
  readonly clock: Clock;
  readonly read: (options: LogReadOptions) => Promise<LogReadResult>;
  /**
   * Reads a snapshot and passes its record values to `visit`. Throws SnapshotError or DiskError.
   */
  readonly readSnapshot: (
    id: SnapshotId,
    visit: (head: SnapshotHeader, values: Buffer[]) => void,
  ) => Promise<SnapshotHeader>;
  /**
   * Called when delivery has caught up with the high watermark, with the bytes delivered since the
   * last call.
   */
  readonly onDelivered: (sizeBytes: number) => void;
  /**
   * Called when committed records cannot be read. The node must not skip them (invariant
   * `applied-is-prefix`).
   */
  readonly onUnreadable: (error: Error) => void;
}

/** A batch that this node appended as the leader and that is waiting to be committed. */
interface Uncommitted {
  readonly batch: CommittedBatch;
  readonly resolve: () => void;
  readonly reject: (error: KafkaError) => void;
}

/** Max bytes per read during replay: a few hundred records, or about a millisecond of work. */
const READ_BYTES = 64 * 1024;

/**
 * Delivers committed batches to the RaftListener, exactly once and in log order (invariants
 * `state-machine-safety` and `applied-is-prefix`). A leader change is reported only after
 * everything committed before it.
 *
 * A leader's own batches are delivered synchronously from memory. All others are read from the log
 * or a snapshot.
 */
export class Delivery {
  readonly #dependencies: DeliveryDependencies;
  /**
   * This node's pending appends in offset order. The first starts at or after `#deliveredOffset`.
   */
  readonly #uncommitted: Uncommitted[] = [];
  #listener: RaftListener | null = null;
  #deliveredOffset = 0;
  #highWatermark = 0;
  /** The snapshot to deliver next, if the log no longer contains `#deliveredOffset`. */
  #snapshotId: SnapshotId | null = null;
  /** Bytes delivered since the last `onDelivered` call. */
  #newBytes = 0;
  /** The latest leader change that has not been reported to the listener yet. */
  #pendingLeaderChange: { readonly leader: LeaderAndEpoch; afterOffset: number } | null = null;
  #failure: Error | null = null;
  #isFailureReported = false;
  #isRunning = false;
  #isClosed = false;

  constructor(dependencies: DeliveryDependencies) {
    this.#dependencies = dependencies;
  }

  get highWatermark(): number {
    return this.#highWatermark;
  }

  /** Number of this node's own batches that are waiting to be committed. */
  get uncommittedCount(): number {
    return this.#uncommitted.length;
  }

  /**
   * Registers a batch that this node is appending as the leader. The result's promise resolves when
   * it commits.
   */
  trackAppend(batch: CommittedBatch): RaftAppend {
    const committed = new Promise<void>((resolve, reject) => {
      this.#uncommitted.push({ batch, resolve, reject });
    });
    const { baseOffset, lastOffset } = batch;
    return { baseOffset, lastOffset, committed };
  }

  /** Advances the high watermark. A lower value than the current one is ignored. */
  commit(highWatermark: number): void {
    this.#highWatermark = Math.max(this.#highWatermark, highWatermark);
  }

  /**
   * Notes that the log now starts at the snapshot's end. The snapshot is delivered first if the
   * listener is behind it. It replaces any undelivered one, whose installation may have failed.
   */
  beginAt(id: SnapshotId): void {
    this.#snapshotId = id.endOffset > this.#deliveredOffset ? id : null;
  }

  /**
   * Schedules a leader change to be reported once everything below `afterOffset` is delivered. It
   * replaces any unreported one.
   */
  leaderChange(leader: LeaderAndEpoch, afterOffset: number): void {
    this.#pendingLeaderChange = { leader, afterOffset };
  }

  /**
   * Fails this node's uncommitted appends with NOT_CONTROLLER after it loses leadership. The next
   * leader may still commit them.
   */
  leadershipLost(): void {
    const error = new KafkaError(
      "NOT_CONTROLLER",
      "This node is no longer the leader of the metadata log; the change may still be committed",
    );
    // Keep the batches that are already committed and only waiting for delivery.
    const committedCount = this.#countBelow(this.#highWatermark);
    for (const { reject } of this.#uncommitted.splice(committedCount)) reject(error);
  }

  /**
   * Fails all pending appends and halts delivery after a log failure. After `resume`, delivery
   * continues from the log.
   */
  fail(error: Error): void {
    this.#failure = error;
    this.#rejectAll(logFailedError(error));
    this.#reportFailure();
  }

  resume(): void {
    this.#failure = null;
  }

  /**
   * Attaches the listener and delivers everything committed so far. Later commits are delivered by
   * `run`. Rejects if a read fails.
   */
  async start(listener: RaftListener): Promise<void> {
    assert(this.#listener === null, "Delivery was started twice");
    this.#listener = listener;
    this.#isRunning = true;
    try {
      await this.#deliverFromDisk(listener);
    } finally {
      this.#isRunning = false;
    }
    this.#reportFailure();
    this.run();
  }

  /**
   * Delivers whatever has become ready. Call it after every state change, but never during a step
   * of the core.
   */
  run(): void {
    const listener = this.#listener;
    if (listener === null) {
      // There is no listener yet. It will read these batches from the log when it starts.
      this.#takeCommitted();
      return;
    }
    // Guard against re-entry: the listener may append from inside its callbacks.
    if (this.#isRunning || this.#isHalted) return;
    this.#isRunning = true;
    this.#deliverOwn(listener);
    if (this.#isSnapshotNext || this.#deliveredOffset < this.#storedEndOffset) {
      void this.#runFromDisk(listener);
      return;
    }
    this.#isRunning = false;
    this.#reportDelivered();
    if (this.#maybeReportLeader(listener)) this.run();
  }

  close(): void {
    this.#isClosed = true;
    this.#rejectAll(new KafkaError("NOT_CONTROLLER", "The node is shutting down"));
  }

  get #isHalted(): boolean {
    return this.#failure !== null || this.#isClosed;
  }

  get #isSnapshotNext(): boolean {
    return this.#snapshotId !== null && this.#highWatermark >= this.#snapshotId.endOffset;
  }

  /** The end of the committed range that must be read from the log, because it is not in memory. */
  get #storedEndOffset(): number {
    // A snapshot must be delivered first, and the log no longer has its records.
    if (this.#snapshotId !== null) return this.#deliveredOffset;
    const ownOffset = this.#uncommitted[0]?.batch.baseOffset ?? Infinity;
    return Math.min(this.#highWatermark, ownOffset);
  }

  #deliverOwn(listener: RaftListener): void {
    while (this.#uncommitted[0]?.batch.baseOffset === this.#deliveredOffset) {
      const done = this.#takeCommitted();
      const last = done.at(-1);
      if (last === undefined) return;
      this.#deliveredOffset = last.lastOffset + 1;
      for (const { records } of done) this.#newBytes += sizeOf(records);
      listener.onCommitted(done);
    }
  }

  /**
   * Removes this node's committed batches below `endOffset` from the pending list, resolves their
   * promises and returns them.
   */
  #takeCommitted(endOffset = this.#highWatermark): CommittedBatch[] {
    const done = this.#uncommitted.splice(0, this.#countBelow(endOffset));
    for (const { resolve } of done) resolve();
    return done.map(({ batch }) => batch);
  }

  #countBelow(endOffset: number): number {
    const count = this.#uncommitted.findIndex(({ batch }) => batch.lastOffset >= endOffset);
    return count === -1 ? this.#uncommitted.length : count;
  }

  #rejectAll(error: KafkaError): void {
    for (const { reject } of this.#uncommitted.splice(0)) reject(error);
  }

  async #runFromDisk(listener: RaftListener): Promise<void> {
    const fromOffset = this.#deliveredOffset;
    try {
      await this.#deliverFromDisk(listener);
    } catch (error) {
      const isStorageError = error instanceof KafkaError || error instanceof DiskError;
      if (!isStorageError && !(error instanceof SnapshotError)) throw error;
      if (!this.#isHalted) this.#dependencies.onUnreadable(error);
      return;
    } finally {
      this.#isRunning = false;
    }
    // If nothing was read, the records are not written yet. The driver calls `run` again once they
    // are.
    if (this.#deliveredOffset > fromOffset || this.#isSnapshotNext) this.run();
  }

  async #deliverFromDisk(listener: RaftListener): Promise<void> {
    if (this.#snapshotId !== null && this.#isSnapshotNext) {
      await this.#deliverSnapshot(listener, this.#snapshotId);
    }
    await this.#deliverStored(listener);
  }

  async #deliverSnapshot(listener: RaftListener, id: SnapshotId): Promise<void> {
    const { endOffset, epoch: leaderEpoch } = id;
    const progress = { isFirst: true };
    const deliverPart = (
      { timestampMs }: SnapshotHeader,
      records: Buffer[],
      isLast: boolean,
    ): void => {
      assert(
        listener.onSnapshot !== undefined,
        "Listener does not implement onSnapshot, but the log has a snapshot",
      );
      const { isFirst } = progress;
      progress.isFirst = false;
      listener.onSnapshot({ endOffset, leaderEpoch, timestampMs, records, isFirst, isLast });
    };
    const head = await this.#dependencies.readSnapshot(id, (...part) =>
      deliverPart(...part, false),
    );
    deliverPart(head, [], true);
    this.#deliveredOffset = endOffset;
    // The snapshot may cover batches that this node committed as the leader, but had yet to deliver.
    this.#takeCommitted(endOffset);
    if (this.#snapshotId === id) this.#snapshotId = null;
  }

  /** Delivers committed batches from the log, yielding to the event loop between time slices. */
  async #deliverStored(listener: RaftListener): Promise<void> {
    const { clock } = this.#dependencies;
    const timeSlice = new TimeSlice(clock);
    while (!this.#isHalted && this.#deliveredOffset < this.#storedEndOffset) {
      const slice = await this.#readSlice();
      if (slice.nextOffset === this.#deliveredOffset) return;
      this.#deliveredOffset = slice.nextOffset;
      this.#newBytes += slice.records.length;
      listener.onCommitted(readCommittedBatches(slice.records));
      if (timeSlice.isOver) await timeSlice.next();
    }
  }

  async #readSlice(): Promise<{ readonly records: Buffer; readonly nextOffset: number }> {
    const offset = this.#deliveredOffset;
    const endOffset = this.#storedEndOffset;
    try {
      const { read } = this.#dependencies;
      return await read({ offset, endOffset, maxBytes: READ_BYTES, minOneBatch: true });
    } catch (error) {
      // The log was reset in the meantime, to start at a snapshot that covers this offset.
      const isEmptied = error instanceof KafkaError && error.errorName === "OFFSET_OUT_OF_RANGE";
      if (!isEmptied || this.#snapshotId === null) throw error;
      return { records: Buffer.alloc(0), nextOffset: offset };
    }
  }

  #reportDelivered(): void {
    if (this.#newBytes === 0) return;
    const sizeBytes = this.#newBytes;
    this.#newBytes = 0;
    this.#dependencies.onDelivered(sizeBytes);
  }

  #maybeReportLeader(listener: RaftListener): boolean {
    const change = this.#pendingLeaderChange;
    if (change === null || this.#deliveredOffset < change.afterOffset) return false;
    this.#pendingLeaderChange = null;
    this.#isFailureReported = false;
    listener.onLeaderChange(change.leader);
    return true;
  }

  /**
   * Reports the failure to the listener once. A log that has recovered can fail, and be reported,
   * again.
   */
  #reportFailure(): void {
    if (this.#listener === null || this.#failure === null || this.#isFailureReported) return;
    this.#isFailureReported = true;
    this.#listener.onFailure(this.#failure);
  }
}

/** Estimates the size in the log of a batch with these records. */
function sizeOf(records: readonly Buffer[]): number {
  return records.reduce((sum, { length }) => sum + length, BATCH_OVERHEAD);
}

export function logFailedError(cause: Error): KafkaError {
  return new KafkaError("KAFKA_STORAGE_ERROR", "The metadata log has failed", { cause });
}

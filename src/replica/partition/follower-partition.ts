import { assert } from "../../base/assert.ts";
import { DiskError, isResourceExhausted } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import { Mailbox } from "../../base/mailbox.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { parentDirectory } from "../../storage/format/file-names.ts";
import type { LogConfig } from "../../storage/log/log.ts";
import { isMissingRange } from "../../storage/segment/corruption.ts";
import type { FollowerAssignment } from "./assignments.ts";
import { FollowerReads } from "./follower-reads.ts";
import type { LogStarts } from "./log-starts.ts";
import type { PartitionLog } from "./partition-log.ts";
import { truncationOffset } from "./reconcile.ts";
import { parseReplicatedBatches, type ReplicatedBatch } from "./replicated-batches.ts";
import type { SessionEndReason, Frame, ReplicaPosition } from "../stream/replication-messages.ts";
import type { FollowerLog } from "../stream/replication-ports.ts";

/** The broker services and callbacks that a follower replica uses. */
export interface FollowerPartitionDependencies {
  readonly logger: Logger;
  /** Durably checkpoints the log's recovery point. Throws KafkaError. */
  readonly checkpointRecoveryPoint: (log: PartitionLog) => Promise<void>;
  readonly logStarts: Pick<LogStarts, "advance" | "durableStartOf">;
  /** Called when the partition's log has failed and cannot accept records. */
  readonly onFailed: (partition: FollowerPartition) => void;
  /** Called when the log has recovered, has disk space again or has moved, so replication can resume. */
  readonly onReady: (partition: FollowerPartition) => void;
  /**
   * Whether the replica serves consumers while it is out of sync, and declares an offset beyond its
   * log end out of range, as in Kafka. By default, both get a retriable error, because the leader
   * may have the offset.
   */
  readonly servesStaleFetches?: boolean;
}

/**
 * A follower replica. It keeps its log identical to the leader's (invariant
 * `replica-log-matching`).
 *
 * All changes are synchronous except truncation, during which no frames are appended. A follower
 * never acknowledges produce requests, but consumers may read from it through `reads`.
 */
export class FollowerPartition implements FollowerLog {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly topicId: Uuid;
  readonly leaderEpoch: number;
  /** The leader's broker id, or -1 if the partition has no leader. */
  readonly leaderId: number;
  readonly reads: FollowerReads;
  /** Whether this replica is in the ISR, according to the cluster metadata. */
  #isInSync = false;
  readonly #dependencies: FollowerPartitionDependencies;
  #log: PartitionLog;
  #highWatermark: number;
  #onProgress: (() => void) | null = null;
  /** The latest log config, or null if it has not been updated since the log was opened. */
  #config: LogConfig | null = null;
  /** Serializes truncations and log replacements. */
  readonly #truncations = new Mailbox();
  #isClosed = false;
  /**
   * Start of the first offset gap (left by compaction on the leader) that the recovery point
   * checkpoint does not cover yet, or null.
   */
  #gapOffset: number | null = null;
  #gapEndOffset = 0;
  #isCheckpointingGap = false;

  constructor(
    log: PartitionLog,
    identity: {
      readonly topic: string;
      readonly partitionIndex: number;
      readonly topicId: Uuid;
      readonly leaderId: number;
      readonly leaderEpoch: number;
    },
    highWatermark: number,
    dependencies: FollowerPartitionDependencies,
  ) {
    this.topic = identity.topic;
    this.partitionIndex = identity.partitionIndex;
    this.topicId = identity.topicId;
    this.leaderId = identity.leaderId;
    this.leaderEpoch = identity.leaderEpoch;
    this.#dependencies = dependencies;
    this.#log = log;
    this.#highWatermark = highWatermark;
    this.#highWatermark = this.#clampToLog(highWatermark);
    this.reads = new FollowerReads(
      this,
      dependencies.servesStaleFetches === true ? "OFFSET_OUT_OF_RANGE" : "OFFSET_NOT_AVAILABLE",
    );
    this.#listen();
  }

  get log(): PartitionLog {
    return this.#log;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * The high watermark last received from the leader, capped at the local log end offset (invariant
   * `follower-high-watermark-bounded`).
   */
  get highWatermark(): number {
    return this.#highWatermark;
  }

  get directory(): string {
    return parentDirectory(this.#log.directory);
  }

  get position(): ReplicaPosition {
    const { logStartOffset, logEndOffset, latestLeaderEpoch } = this.#log;
    const position = {
      fetchOffset: logEndOffset,
      lastFetchedEpoch: latestLeaderEpoch,
      logStartOffset: this.durableStartOffset,
    };
    const endOffset = this.#highWatermark;
    const leaderEpoch = endOffset > logStartOffset ? this.#log.leaderEpochAt(endOffset - 1) : -1;
    return leaderEpoch < 0 ? position : { committed: { leaderEpoch, endOffset }, ...position };
  }

  get logEndOffset(): number {
    return this.#log.logEndOffset;
  }

  get durableStartOffset(): number {
    return this.#dependencies.logStarts.durableStartOf(this.#log);
  }

  get isDiskFull(): boolean {
    const { isDiskFull, failure } = this.#log;
    return isDiskFull || (failure !== null && isResourceExhausted(failure));
  }

  get receivedOffset(): number {
    return this.#log.writtenEndOffset;
  }

  /**
   * The offset up to which this replica counts toward the high watermark. Log recovery treats an
   * offset gap above the recovery point as corruption, so records after a gap count only once a
   * checkpoint covers them.
   *
   * A replica outside the ISR reports nothing as safe while it lacks segments or leader epochs, so
   * that it cannot join before it is repaired (rule `local-loss-stays-local`). Nor does it while its
   * disk is full, when it would only hold back the high watermark.
   */
  get safeOffset(): number {
    if (
      !this.#isInSync &&
      (this.isDiskFull || this.#log.mayLackEpochs || this.#log.corruptRanges.some(isMissingRange))
    )
      return 0;
    return Math.min(this.#log.safeEndOffset, this.#gapOffset ?? Infinity);
  }

  get isSafeOffsetHeldBack(): boolean {
    return this.safeOffset < this.#log.safeEndOffset;
  }

  appendFrame(frame: Frame): "appended" | "failed" | Promise<void> {
    const log = this.#log;
    if (log.failure !== null || this.#isClosed) return "failed";
    const batches = parseReplicatedBatches(frame.records, frame);
    if (batches === null || log.isTruncating || this.#truncations.depth > 0)
      return this.#truncations.run(() => Promise.resolve());
    if (hasLostAllEpochs(log)) return this.#restartAt(frame.logStartOffset).then(() => undefined);
    const { purgedEndOffset = 0 } = frame;
    if (purgedEndOffset > log.purgedEndOffset) return this.#recordPurge(purgedEndOffset);
    const [first] = batches;
    if (first !== undefined && first.baseOffset < log.logEndOffset)
      return this.#restartAtBatch(first, frame);
    if (!this.#append(batches)) return Promise.resolve();
    const highWatermark = Math.min(frame.highWatermark, log.logEndOffset);
    this.#highWatermark = Math.max(this.#highWatermark, highWatermark);
    this.reads.advance();
    return this.#followLogStart(frame.logStartOffset);
  }

  async reconcile(reason: SessionEndReason): Promise<"now" | "later" | "never"> {
    if (this.#isClosed) return "never";
    switch (reason.kind) {
      case "diverging": {
        const { logEndOffset } = this.#log;
        const offset = truncationOffset(this.#log, reason);
        // A negative offset is not a valid response, whatever the leader's log contains.
        if (offset === logEndOffset || offset < 0) return "later";
        return await this.#truncate(offset);
      }
      case "outOfRange":
        return await this.#restartAt(reason.logStartOffset);
      case "rejected":
        // The leader's disk may be full, or its log may be moving, so retry unless our epoch is stale.
        return reason.error === "FENCED_LEADER_EPOCH" ? "never" : "later";
    }
  }

  setProgressListener(listener: (() => void) | null): void {
    this.#onProgress = listener;
  }

  /**
   * Returns the read view for a client, or an error that sends a consumer back to the leader if
   * this replica is out of sync and may be far behind.
   */
  readsIn(scope: "in-sync" | "any"): FollowerReads | "OFFSET_NOT_AVAILABLE" {
    const allowsStale = scope === "any" || this.#dependencies.servesStaleFetches === true;
    return this.#isInSync || allowsStale ? this.reads : "OFFSET_NOT_AVAILABLE";
  }

  /**
   * Applies a metadata update that keeps the same leader and leader epoch. Called only by
   * ReplicaManager.
   */
  update({ config, isInSync }: Pick<FollowerAssignment, "config" | "isInSync">): void {
    this.#isInSync = isInSync;
    this.reads.notifyChange();
    this.updateConfig(config);
  }

  updateConfig(config: LogConfig): void {
    this.#config = config;
    this.#log.updateConfig(config);
    this.reads.maxMessageBytes = config.maxMessageBytes;
  }

  /**
   * Switches to the log in another directory. `open` must close the old log cleanly; no frames are
   * appended meanwhile. Called only by ReplicaManager.
   */
  replaceLog(open: () => Promise<PartitionLog>): Promise<void> {
    return this.#truncations.run(async () => {
      this.#log = await open();
      // The config may have changed during the move.
      if (this.#config !== null) this.#log.updateConfig(this.#config);
      this.#listen();
      this.reads.notifyChange();
      if (this.#gapOffset !== null && (await this.#checkpointGap(this.#log)))
        this.#gapOffset = null;
      this.#onAdvance();
      // Send a new fetch position, because the leader accounts for in-flight bytes per log
      // directory.
      if (!this.#isClosed && this.#log.failure === null) this.#dependencies.onReady(this);
    });
  }

  /**
   * Stops replicating. Resolves once no truncation is running and a checkpoint covers any offset
   * gap, which the log's next owner would not know about. Idempotent.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#onProgress = null;
    this.reads.end();
    await this.#truncations.close();
    if (this.#gapOffset !== null) await this.#checkpointGap(this.#log);
  }

  #listen(): void {
    this.#log.setListener({
      onAdvance: () => this.#onAdvance(),
      onLogStartAdvance: () => this.reads.notifyChange(),
      onFailure: () => {
        this.reads.end();
        this.#dependencies.onFailed(this);
      },
      onRecovered: () => {
        if (this.#isClosed) return;
        this.#highWatermark = this.#clampToLog(this.#highWatermark);
        this.reads.onTruncated();
        this.#dependencies.onReady(this);
      },
      onDiskSpace: () => {
        if (!this.#isClosed && this.leaderId >= 0) this.#dependencies.onReady(this);
      },
    });
  }

  #onAdvance(): void {
    if (this.#gapOffset !== null) this.#maybeCheckpointGap();
    this.reads.advance();
    this.#onProgress?.();
  }

  /**
   * Appends batches in order. Returns false on reaching one that overlaps the log or has an older
   * leader epoch.
   */
  #append(batches: readonly ReplicatedBatch[]): boolean {
    const log = this.#log;
    for (const { baseOffset, nextOffset, leaderEpoch, bytes } of batches) {
      const { logEndOffset } = log;
      if (baseOffset < logEndOffset || leaderEpoch < log.latestLeaderEpoch) return false;
      log.appendReplicated(bytes);
      assert(log.logEndOffset === nextOffset, "a replicated batch keeps the leader's offsets");
      this.reads.addBatch(log.logEndOffset, bytes.length);
      if (baseOffset === logEndOffset) continue;
      this.#gapOffset ??= logEndOffset;
      this.#gapEndOffset = log.logEndOffset;
    }
    return true;
  }

  /**
   * Checkpoints the recovery point past the offset gap, once the batch after the gap has been
   * written.
   */
  #maybeCheckpointGap(): void {
    if (this.#isClosed || this.#isCheckpointingGap) return;
    if (this.#log.writtenEndOffset < this.#gapEndOffset) return;
    this.#isCheckpointingGap = true;
    const coveredOffset = this.#gapEndOffset;
    void this.#checkpointGap(this.#log).then((isCovered) => {
      this.#isCheckpointingGap = false;
      if (!isCovered) return;
      if (this.#gapEndOffset === coveredOffset) this.#gapOffset = null;
      this.#onAdvance();
    });
  }

  /**
   * Fsyncs the log and checkpoints its recovery point. Returns false if the log has failed or was
   * closed, which is reported elsewhere.
   */
  async #checkpointGap(log: PartitionLog): Promise<boolean> {
    try {
      await log.flush();
      await this.#dependencies.checkpointRecoveryPoint(log);
      return true;
    } catch (error) {
      if (!isStorage(error)) throw error;
      return false;
    }
  }

  /**
   * Advances the log start offset to the leader's, but not beyond the high watermark (invariant
   * `delete-only-committed`). Returns the result of `appendFrame`.
   */
  #followLogStart(logStartOffset: number): "appended" | Promise<void> {
    // The leader has deleted records that this replica had no space for. The next session resets the log.
    if (this.isDiskFull && logStartOffset > this.#log.logEndOffset) return Promise.resolve();
    const { logStarts } = this.#dependencies;
    const offset = Math.min(logStartOffset, this.#highWatermark);
    if (offset <= logStarts.durableStartOf(this.#log)) return "appended";
    logStarts.advance(this.#log, offset).then(
      () => this.#onProgress?.(),
      (error: unknown) => {
        if (!isStorage(error)) throw error;
      },
    );
    return "appended";
  }

  /**
   * Handles a leader whose log start offset falls inside a batch: restarts the empty local log at
   * that batch's base offset. The frame is appended at once, because a log that ends below the
   * leader's start offset would be out of range.
   */
  async #restartAtBatch({ baseOffset, nextOffset }: ReplicatedBatch, frame: Frame): Promise<void> {
    const { logStartOffset, logEndOffset } = this.#log;
    const isEmpty = logStartOffset === logEndOffset;
    if (!isEmpty || nextOffset <= logEndOffset) return;
    if ((await this.#restartAt(baseOffset)) === "now") await this.appendFrame(frame);
  }

  /**
   * Records that the batches to come lack purged tombstones or markers. If this replica becomes the
   * leader, its followers could miss them too (rule `no-missed-purge`).
   */
  #recordPurge(endOffset: number): Promise<void> {
    return this.#truncations.run(async () => {
      const log = this.#log;
      const { logStartOffset, logEndOffset } = log;
      try {
        // An empty log may have no directory yet, or an open transaction whose records are deleted.
        if (logStartOffset === logEndOffset) await log.truncateFullyAndStartAt(logEndOffset);
        await log.recordPurge(endOffset);
      } catch (error) {
        if (!isStorage(error)) throw error;
      }
    });
  }

  #restartAt(offset: number): Promise<"now" | "later" | "never"> {
    return this.#runTruncation("Resetting", offset, (log) => log.truncateFullyAndStartAt(offset));
  }

  #truncate(offset: number): Promise<"now" | "later" | "never"> {
    return this.#runTruncation("Truncating", offset, (log) =>
      offset < log.logStartOffset ? log.truncateFullyAndStartAt(offset) : log.truncateTo(offset),
    );
  }

  async #runTruncation(
    action: string,
    offset: number,
    truncate: (log: PartitionLog) => Promise<void>,
  ): Promise<"now" | "later" | "never"> {
    const { topic, partitionIndex, leaderId, leaderEpoch } = this;
    const { logger } = this.#dependencies;
    return await this.#truncations.run(async () => {
      const { logEndOffset } = this.#log;
      const highWatermark = this.#highWatermark;
      const fields = {
        topic,
        partitionIndex,
        leaderId,
        leaderEpoch,
        offset,
        logEndOffset,
        highWatermark,
      };
      // Committed records are removed only after an unclean election, if the leader has deleted
      // them, or to copy a compacted log again (invariant `no-committed-truncation`).
      if (offset < highWatermark)
        logger.warn(
          fields,
          `${action} the log to an offset below its high watermark to match the leader`,
        );
      else logger.info(fields, `${action} the log to match the leader`);
      // The gap may lie below the truncation offset.
      if (this.#gapOffset !== null) await this.#checkpointGap(this.#log);
      try {
        await truncate(this.#log);
      } catch (error) {
        if (!isStorage(error)) throw error;
        return "never";
      }
      this.#gapOffset = null;
      this.#highWatermark = this.#clampToLog(this.#highWatermark);
      this.reads.onTruncated();
      return "now";
    });
  }

  /**
   * Bounds the high watermark by the log. This hides no loss: a log that is shorter than intended
   * reports that itself when it is opened or reopened (rule `local-loss-stays-local`).
   */
  #clampToLog(highWatermark: number): number {
    const { logStartOffset, logEndOffset } = this.#log;
    return Math.min(Math.max(highWatermark, logStartOffset), logEndOffset);
  }
}

function isStorage(error: unknown): boolean {
  return error instanceof KafkaError || error instanceof DiskError;
}

/** Whether the log has no valid batch and no epoch by which a repair could match another replica. */
function hasLostAllEpochs(log: PartitionLog): boolean {
  return log.mayLackEpochs && log.latestLeaderEpoch < 0;
}

import { DiskError } from "../../../src/base/disk.ts";
import type { Uuid } from "../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import {
  batchBaseOffset,
  batchBaseSequence,
  batchLastOffset,
  batchLeaderEpoch,
  batchNextOffset,
  batchProducerId,
  batchRecordCount,
  stampBatch,
} from "../../../src/protocol/records/batch.ts";
import { buildBatch, type NewBatch } from "../../../src/protocol/records/batch-builder.ts";
import { ClientBatches } from "../../../src/replica/client-batches.ts";
import type {
  LeaderAssignment,
  PartitionConfig,
} from "../../../src/replica/partition/assignments.ts";
import type { LogStore, PartitionLog } from "../../../src/replica/partition/partition-log.ts";
import { ReplicaManager, SINGLE_NODE } from "../../../src/replica/manager.ts";
import type {
  LeaderContext,
  LeaderPartition,
} from "../../../src/replica/partition/leader-partition.ts";
import type {
  LogAppendOptions,
  LogAppendResult,
  LogConfig,
  LogListener,
  LogReadOptions,
  LogReadResult,
  TimestampedOffset,
} from "../../../src/storage/log/log.ts";
import type { ProducerSnapshotEntry } from "../../../src/storage/format/producer-snapshot.ts";
import type { AbortedTransaction } from "../../../src/storage/format/txn-index.ts";
import { DEFAULT_LOG_CONFIG } from "../../../src/storage/segment/log-config.ts";
import { NO_OFFLOAD, NO_VERIFIER } from "../server/api/handlers/support.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";

export const TOPIC_ID = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;
export const OTHER_TOPIC_ID = "AAAAAAAAAAAAAAAAAAAAAg" as Uuid;

export const LOG_CONFIG: LogConfig = { ...DEFAULT_LOG_CONFIG, timestampAfterMaxMs: Infinity };

export const PARTITION_CONFIG: PartitionConfig = {
  log: LOG_CONFIG,
  minInsyncReplicas: 1,
  isUncleanElectionEnabled: false,
};

/** An in-memory log whose records become safe only when the test calls `makeSafe`. */
export class FakeLog implements PartitionLog {
  isDiskFull = false;
  readonly directory = "/data/t-0";
  logStartOffset = 0;
  safeEndOffset = 0;
  readonly flushedEndOffset = 0;
  unsyncedBytes = 0;
  failure: DiskError | null = null;
  readonly corruptRanges = [];
  readonly hasRecentReadError = false;
  readonly generation = {};
  readonly purgedEndOffset = 0;
  readonly recordPurge = (): Promise<void> => Promise.resolve();
  readonly expireProducers = noop;
  isTruncating = false;
  hasUnreportedLoss = false;
  mayLackEpochs = false;
  /** Records at or beyond this offset do not count as written. */
  writeLimit = Infinity;
  config = LOG_CONFIG;
  /** The base offset of the active segment. */
  activeBaseOffset = 0;
  /** The number of reads so far. */
  readCount = 0;
  /** Whether `readCached` finds the batches. */
  isCached = false;
  /** If set, reads fail with this error. */
  readError: Error | null = null;
  /** Called in the middle of every read. */
  duringRead: () => void = noop;
  readonly batches: Buffer[] = [];
  unstableOffset: number | null = null;
  aborted: AbortedTransaction[] = [];
  producers: ProducerSnapshotEntry[] = [];
  /** Advancing the log start offset waits for this promise. */
  startGate: Promise<void> = Promise.resolve();
  /** Truncations wait for this promise. */
  truncationGate: Promise<void> = Promise.resolve();
  #listener: LogListener | null = null;

  get maxSafeEndOffset(): number {
    return this.safeEndOffset;
  }

  get logEndOffset(): number {
    const last = this.batches.at(-1);
    return last === undefined ? this.logStartOffset : batchNextOffset(last);
  }

  setListener(listener: LogListener): void {
    this.#listener = listener;
  }

  updateConfig(config: LogConfig): void {
    this.config = config;
  }

  append(batch: Buffer, options: LogAppendOptions): LogAppendResult {
    const producerId = batchProducerId(batch);
    const known = this.batches.find(
      (other) =>
        producerId >= 0 &&
        batchProducerId(other) === producerId &&
        batchBaseSequence(other) === batchBaseSequence(batch),
    );
    if (known === undefined) {
      stampBatch(batch, 0, this.logEndOffset, options.leaderEpoch);
      this.batches.push(batch);
    }
    const stored = known ?? batch;
    return {
      kind: known === undefined ? "appended" : "duplicate",
      baseOffset: batchBaseOffset(stored),
      lastOffset: batchLastOffset(stored),
      logAppendTimeMs: -1,
      logStartOffset: this.logStartOffset,
    };
  }

  appendReplicated(batch: Buffer): void {
    this.batches.push(Buffer.from(batch));
  }

  get writtenEndOffset(): number {
    return Math.min(this.logEndOffset, this.writeLimit);
  }

  async flush(): Promise<void> {
    await Promise.resolve();
    this.makeSafe();
  }

  async truncateTo(endOffset: number): Promise<void> {
    await this.truncationGate;
    const first = this.batches.findIndex((each) => batchNextOffset(each) > endOffset);
    if (first >= 0) this.batches.splice(first);
    this.safeEndOffset = Math.min(this.safeEndOffset, this.logEndOffset);
  }

  async truncateFullyAndStartAt(offset: number): Promise<void> {
    await this.truncationGate;
    this.batches.splice(0);
    this.logStartOffset = offset;
    this.safeEndOffset = offset;
  }

  async read(options: LogReadOptions): Promise<LogReadResult> {
    this.readCount += 1;
    await Promise.resolve();
    this.duringRead();
    if (this.readError !== null) throw this.readError;
    const { offset } = options;
    if (offset < this.logStartOffset || offset > this.logEndOffset) {
      throw new KafkaError("OFFSET_OUT_OF_RANGE");
    }
    return this.#read(options);
  }

  hasSegmentBoundary(offset: number, laterOffset: number): boolean {
    return offset < this.activeBaseOffset && this.activeBaseOffset <= laterOffset;
  }

  readCached(options: LogReadOptions): LogReadResult | null {
    const isInRange = options.offset >= this.logStartOffset && options.offset <= this.logEndOffset;
    return this.isCached && isInRange && this.readError === null ? this.#read(options) : null;
  }

  #read({ offset, endOffset, maxBytes, minOneBatch }: LogReadOptions): LogReadResult {
    const chunks: Buffer[] = [];
    let bytes = 0;
    let nextOffset = offset;
    for (const batch of this.batches) {
      if (batchNextOffset(batch) <= offset || batchNextOffset(batch) > endOffset) continue;
      if (bytes + batch.length > maxBytes && !(minOneBatch && chunks.length === 0)) break;
      chunks.push(batch);
      bytes += batch.length;
      nextOffset = batchNextOffset(batch);
    }
    return { records: Buffer.concat(chunks), nextOffset };
  }

  /** Looks up an offset by timestamp, assuming one record per batch. */
  async findByTimestamp(timestampMs: bigint, endOffset: number): Promise<TimestampedOffset | null> {
    await Promise.resolve();
    const batch = this.batches.find(
      (each) => batchNextOffset(each) <= endOffset && timestampOf(each) >= timestampMs,
    );
    return batch === undefined ? null : timestampedOffsetOf(batch);
  }

  async findMaxTimestamp(endOffset: number): Promise<TimestampedOffset | null> {
    await Promise.resolve();
    const visible = this.batches.filter((each) => batchNextOffset(each) <= endOffset);
    const [first] = visible.toSorted((a, b) => Number(timestampOf(b) - timestampOf(a)));
    return first === undefined ? null : timestampedOffsetOf(first);
  }

  leaderEpochAt(offset: number): number {
    const batch = this.batches.find((each) => batchNextOffset(each) > offset);
    return batch === undefined ? -1 : batchLeaderEpoch(batch);
  }

  endOffsetForEpoch(epoch: number): { leaderEpoch: number; endOffset: number } {
    const last = this.batches.findLast((each) => batchLeaderEpoch(each) <= epoch);
    return last === undefined
      ? { leaderEpoch: -1, endOffset: -1 }
      : { leaderEpoch: batchLeaderEpoch(last), endOffset: batchNextOffset(last) };
  }

  get earliestLeaderEpoch(): number {
    return this.leaderEpochAt(0);
  }

  get latestLeaderEpoch(): number {
    return this.batches.reduce((epoch, each) => Math.max(epoch, batchLeaderEpoch(each)), -1);
  }

  hasSeenProducer(producerId: number | bigint): boolean {
    return this.batches.some((each) => batchProducerId(each) === producerId);
  }

  producerStatus(): null {
    return null;
  }

  producerEntries(): readonly ProducerSnapshotEntry[] {
    return this.producers;
  }

  firstUnstableOffset(): number | null {
    return this.unstableOffset;
  }

  mayHaveAbortFrom(startOffset: number): boolean {
    return this.aborted.some(({ lastOffset }) => lastOffset >= startOffset);
  }

  async abortedTransactions(startOffset: number, endOffset: number) {
    await Promise.resolve();
    return this.aborted.filter(
      ({ firstOffset, lastOffset }) => firstOffset < endOffset && lastOffset >= startOffset,
    );
  }

  async advanceLogStartOffset(offset: number): Promise<void> {
    this.logStartOffset = Math.max(this.logStartOffset, offset);
    this.#listener?.onLogStartAdvance?.();
    await this.startGate;
  }

  /** Simulates recovery from a full disk, which discards the records that were not safe. */
  recover(): void {
    this.failure = null;
    const lost = this.batches.findIndex((each) => batchNextOffset(each) > this.safeEndOffset);
    if (lost >= 0) this.batches.splice(lost);
    this.#listener?.onRecovered?.();
  }

  /** Marks the records below `endOffset` as safe. The default is all of them. */
  makeSafe(endOffset = this.logEndOffset): void {
    this.safeEndOffset = endOffset;
    this.#listener?.onAdvance();
  }

  fail(code = "EIO"): void {
    this.failure = new DiskError(code, "/data/t-0/00000000000000000000.log", "fdatasync");
    this.#listener?.onFailure(this.failure);
  }
}

/** A LogStore of FakeLogs, keyed by topic and partition, that records deletions and checkpoints. */
export class FakeLogStore implements LogStore {
  readonly logs = new Map<string, FakeLog>();
  readonly deleted: string[] = [];
  readonly checkpoint = new Map<string, number>();
  /** If set, opening a log fails with this error. */
  openError: Error | null = null;
  /** Opening a log waits for this promise. */
  gate: Promise<void> = Promise.resolve();
  /** Writing a checkpoint waits for this promise. */
  checkpointGate: Promise<void> = Promise.resolve();
  readonly checkpointedStarts: number[] = [];
  highWatermark: (topic: string, partitionIndex: number) => number | undefined = noop;

  async openLog(id: { topic: string; partitionIndex: number }): Promise<FakeLog> {
    await this.gate;
    if (this.openError !== null) throw this.openError;
    const log = this.logs.get(`${id.topic}-${id.partitionIndex}`) ?? new FakeLog();
    this.logs.set(`${id.topic}-${id.partitionIndex}`, log);
    return log;
  }

  syncLogFactory(id: { topic: string; partitionIndex: number }): (() => FakeLog) | null {
    const key = `${id.topic}-${id.partitionIndex}`;
    if (this.logs.has(key)) return null;
    return () => {
      this.logs.set(key, new FakeLog());
      return this.log(id.topic, id.partitionIndex);
    };
  }

  async checkpointLogStart(log: PartitionLog): Promise<void> {
    await this.checkpointGate;
    this.checkpointedStarts.push(log.logStartOffset);
  }

  readonly recoveryPointsOf: PartitionLog[] = [];

  async checkpointRecoveryPoint(log: PartitionLog): Promise<void> {
    await this.checkpointGate;
    this.recoveryPointsOf.push(log);
  }

  async deleteLog(topic: string, partitionIndex: number): Promise<void> {
    await Promise.resolve();
    this.deleted.push(`${topic}-${partitionIndex}`);
    this.logs.delete(`${topic}-${partitionIndex}`);
  }

  checkpointedHighWatermark(topic: string, partitionIndex: number): number | undefined {
    return this.checkpoint.get(`${topic}-${partitionIndex}`);
  }

  setHighWatermarkSource(
    source: (topic: string, partitionIndex: number) => number | undefined,
  ): void {
    this.highWatermark = source;
  }

  log(topic: string, partitionIndex: number): FakeLog {
    return this.logs.get(`${topic}-${partitionIndex}`)!;
  }
}

/** A broker's ReplicaManager with a manual clock and fake logs. */
export class Node {
  readonly clock = new ManualClock();
  readonly logs = new FakeLogStore();
  readonly replicas: ReplicaManager;
  /** Supports only batches that need no decompression. */
  readonly clientBatches = new ClientBatches({ clock: this.clock, offload: NO_OFFLOAD });
  readonly verifier = NO_VERIFIER;
  readonly logger = SILENT_LOGGER;

  constructor(replication = SINGLE_NODE, { acceptsAnyFirstSequence = false } = {}) {
    const { clock, logs } = this;
    const dependencies = { clock, logs, logger: SILENT_LOGGER, replication };
    this.replicas = new ReplicaManager({ ...dependencies, nodeId: 1, acceptsAnyFirstSequence });
  }

  /** Reports no current leader for any partition. */
  leaderOf(): null {
    return null;
  }

  lead(assignment: Partial<LeaderAssignment> = {}): Promise<LeaderPartition> {
    return this.replicas.becomeLeader(assignmentOf(assignment));
  }

  log(topic = "t", partitionIndex = 0): FakeLog {
    return this.logs.log(topic, partitionIndex);
  }
}

export function assignmentOf(assignment: Partial<LeaderAssignment> = {}): LeaderAssignment {
  return {
    topic: "t",
    partitionIndex: 0,
    topicId: TOPIC_ID,
    leaderEpoch: 3,
    partitionEpoch: 0,
    replicas: [1],
    isr: [1],
    isElectableElsewhere: false,
    eligibleLeaderReplicas: [],
    completeCandidates: [],
    config: LOG_CONFIG,
    minInsyncReplicas: 1,
    isUncleanElectionEnabled: false,
    ...assignment,
  };
}

/** Returns a LeaderContext for broker 1 with a valid lease. */
export function leaderContext(context: Partial<LeaderContext> = {}): LeaderContext {
  return {
    nodeId: 1,
    logger: SILENT_LOGGER,
    nowMs: () => 0,
    brokers: { brokerEpoch: () => null, isActive: () => true },
    holdsLease: () => true,
    catchUpWithMetadata: () => Promise.resolve(true),
    onAcksWithheld: noop,
    onIsrMayChange: noop,
    ...context,
  };
}

/** Builds a batch of `count` records as a producer would send it. */
export function batch(
  count = 1,
  options: Partial<NewBatch> & { valueBytes?: number } = {},
): Buffer {
  const value = Buffer.alloc(options.valueBytes ?? 10, 0x61);
  return buildBatch({
    records: Array.from({ length: count }, () => ({ key: null, value })),
    timestampMs: 1_000,
    ...options,
  });
}

/** Returns "pending", "resolved", or the error name that the promise was rejected with. */
export async function stateOf(promise: Promise<unknown>): Promise<string> {
  let state = "pending";
  promise.then(
    () => (state = "resolved"),
    (error: unknown) => (state = error instanceof KafkaError ? error.errorName : String(error)),
  );
  await settle();
  return state;
}

function timestampOf(bytes: Buffer): bigint {
  return bytes.readBigInt64BE(35);
}

function timestampedOffsetOf(bytes: Buffer): TimestampedOffset {
  return {
    offset: batchLastOffset(bytes) - batchRecordCount(bytes) + 1,
    timestampMs: Number(timestampOf(bytes)),
    leaderEpoch: batchLeaderEpoch(bytes),
  };
}

function noop(): undefined {
  return undefined;
}

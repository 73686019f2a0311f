import { type Clock, delay } from "../../../../src/base/clock.ts";
import { type Uuid, uuidFromBytes } from "../../../../src/base/ids.ts";
import { type ErrorName, KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { LeadershipWaiters } from "../../../../src/replica/leadership-waiters.ts";
import type {
  SessionEndReason,
  Frame,
  ReplicaPosition,
} from "../../../../src/replica/stream/replication-messages.ts";
import type {
  ExpectedLeader,
  FollowerLog,
  Follower,
  FollowerSession,
  ReplicationSource,
  ReplicationSources,
  SessionWatcher,
} from "../../../../src/replica/stream/replication-ports.ts";
import type { LogReadOptions, LogReadResult } from "../../../../src/storage/log/log.ts";

/** A stand-in for a record batch. The streams never parse records, so any format works. */
export interface TestBatch {
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly epoch: number;
  readonly bytes: Buffer;
}

const HEADER_BYTES = 24;

export function testBatch(
  baseOffset: number,
  epoch: number,
  { count = 1, sizeBytes = 100, fill = 1 } = {},
): TestBatch {
  const bytes = Buffer.alloc(Math.max(HEADER_BYTES, sizeBytes), fill);
  const endOffset = baseOffset + count;
  bytes.writeUInt32BE(bytes.length, 0);
  bytes.writeUInt32BE(epoch, 4);
  bytes.writeDoubleBE(baseOffset, 8);
  bytes.writeDoubleBE(endOffset, 16);
  return { baseOffset, endOffset, epoch, bytes };
}

export function testBatches(records: Buffer): TestBatch[] {
  const batches: TestBatch[] = [];
  for (let at = 0; at < records.length;) {
    const bytes = records.subarray(at, at + records.readUInt32BE(at));
    batches.push({
      epoch: bytes.readUInt32BE(4),
      baseOffset: bytes.readDoubleBE(8),
      endOffset: bytes.readDoubleBE(16),
      bytes,
    });
    at += bytes.length;
  }
  return batches;
}

export function topicOf(number: number): Uuid {
  const bytes = Buffer.alloc(16, number + 1);
  bytes.writeUInt16BE(number + 1);
  return uuidFromBytes(bytes);
}

/** An in-memory log, used for both leaders and followers. */
export class TestLog {
  batches: TestBatch[] = [];
  logStartOffset = 0;

  get logEndOffset(): number {
    return this.batches.at(-1)?.endOffset ?? this.logStartOffset;
  }

  get lastEpoch(): number {
    return this.batches.at(-1)?.epoch ?? -1;
  }

  /** Returns the largest epoch not above `epoch`, and its end offset. */
  endOfEpoch(epoch: number): { readonly epoch: number; readonly endOffset: number } {
    const index = this.batches.findLastIndex((batch) => batch.epoch <= epoch);
    const batch = this.batches[index];
    if (batch === undefined) return { epoch: -1, endOffset: -1 };
    return { epoch: batch.epoch, endOffset: batch.endOffset };
  }

  truncateTo(endOffset: number): void {
    this.batches = this.batches.filter((batch) => batch.endOffset <= endOffset);
  }

  removeBefore(offset: number): void {
    this.batches = this.batches.filter((batch) => batch.baseOffset >= offset);
    this.logStartOffset = offset;
  }
}

interface TestSession extends FollowerSession {
  readonly follower: Follower;
  readonly watcher: SessionWatcher;
}

/** A fake leader partition that implements only what the streams need. */
export class TestLeaderPartition implements ReplicationSource {
  readonly log = new TestLog();
  highWatermark = 0;
  hasSpareReplica = true;
  /** The active sessions, by broker id. */
  readonly sessions = new Map<number, TestSession>();
  /** The progress reported in each active session, by broker id. */
  readonly progress = new Map<number, { received: number; safe: number }>();
  readonly fetchPositions: ReplicaPosition[] = [];
  /** The broker id of each report of a full disk in an active session. */
  readonly diskFullReports: number[] = [];
  /** Awaited at the start of each read. */
  beforeRead: () => Promise<void> = () => Promise.resolve();
  /** Awaited after a read has determined its result. */
  afterRead: () => Promise<void> = () => Promise.resolve();
  /** Records beyond this offset are appended but not yet readable. */
  writtenEndOffset = Infinity;
  /** Whether reads complete synchronously, as they do from the tail cache. */
  isCached = false;
  /** Number of asynchronous reads. */
  readCount = 0;
  readBytes = 0;
  unreleasedCount = 0;
  leaderEpoch: number;
  /** Called with each progress report from an active session. */
  onProgress: (follower: Follower, received: number) => void = () => undefined;

  constructor(leaderEpoch = 0, log?: TestLog) {
    this.leaderEpoch = leaderEpoch;
    if (log !== undefined) {
      this.log.batches = [...log.batches];
      this.log.logStartOffset = log.logStartOffset;
    }
  }

  append(options: { count?: number; sizeBytes?: number; fill?: number } = {}): void {
    this.log.batches.push(testBatch(this.log.logEndOffset, this.leaderEpoch, options));
    this.notify();
  }

  setHighWatermark(offset: number): void {
    this.highWatermark = offset;
    this.notify();
  }

  removeBefore(offset: number): void {
    this.log.removeBefore(offset);
    this.notify();
  }

  notify(): void {
    for (const { watcher } of this.sessions.values()) watcher.onUpdate();
  }

  /** Ends all sessions, as on a resignation or a new leader epoch. */
  endSessions(error: ErrorName): void {
    const sessions = [...this.sessions.values()];
    this.sessions.clear();
    this.progress.clear();
    for (const { watcher } of sessions) watcher.onEnd(error);
  }

  openSession(
    follower: Follower,
    position: ReplicaPosition & { readonly leaderEpoch: number },
    watcher: SessionWatcher,
  ): FollowerSession | SessionEndReason {
    this.fetchPositions.push(position);
    const { leaderEpoch, fetchOffset, lastFetchedEpoch } = position;
    if (leaderEpoch < this.leaderEpoch) return { kind: "rejected", error: "FENCED_LEADER_EPOCH" };
    const { logStartOffset, logEndOffset } = this.log;
    if (lastFetchedEpoch !== -1 && fetchOffset > logStartOffset) {
      const end = this.log.endOfEpoch(lastFetchedEpoch);
      if (end.epoch < lastFetchedEpoch || end.endOffset < fetchOffset) {
        return { kind: "diverging", ...end };
      }
    }
    if (fetchOffset < logStartOffset || fetchOffset > logEndOffset) {
      return { kind: "outOfRange", logStartOffset, logEndOffset };
    }
    return this.#session(follower, watcher);
  }

  #session(follower: Follower, watcher: SessionWatcher): FollowerSession {
    const { brokerId } = follower;
    const isCurrent = (): boolean => this.sessions.get(brokerId) === session;
    // oxlint-disable-next-line typescript/no-this-alias -- the getters of the object below
    const led = this;
    const session: TestSession = {
      follower,
      watcher,
      leaderEpoch: this.leaderEpoch,
      purgedEndOffset: 0,
      get hasSpareReplica() {
        return led.hasSpareReplica;
      },
      get highWatermark() {
        return led.highWatermark;
      },
      get logStartOffset() {
        return led.log.logStartOffset;
      },
      get logEndOffset() {
        return led.log.logEndOffset;
      },
      read: (options) => this.#read(options),
      readCached: (options) =>
        this.isCached && this.#contains(options.offset) ? this.#lend(this.#find(options)) : null,
      reportProgress: (received, safe) => {
        if (!isCurrent()) return;
        this.progress.set(brokerId, { received, safe });
        this.onProgress(follower, received);
      },
      reportDiskFull: () => {
        if (isCurrent()) this.diskFullReports.push(brokerId);
      },
      end: () => {
        if (!isCurrent()) return;
        this.sessions.delete(brokerId);
        this.progress.delete(brokerId);
      },
    };
    this.progress.delete(brokerId);
    this.sessions.set(brokerId, session);
    return session;
  }

  async #read(options: LogReadOptions): Promise<LogReadResult> {
    this.readCount += 1;
    await this.beforeRead();
    if (!this.#contains(options.offset)) throw new KafkaError("OFFSET_OUT_OF_RANGE");
    const found = this.#find(options);
    await this.afterRead();
    return this.#lend(found);
  }

  #contains(offset: number): boolean {
    return offset >= this.log.logStartOffset && offset <= this.log.logEndOffset;
  }

  #find({ offset, maxBytes, minOneBatch }: LogReadOptions): LogReadResult {
    const { batches } = this.log;
    const found: TestBatch[] = [];
    let sizeBytes = 0;
    const written = batches.filter(({ endOffset }) => endOffset <= this.writtenEndOffset);
    for (const batch of written.filter(({ endOffset }) => endOffset > offset)) {
      const isFirst = found.length === 0 && minOneBatch;
      if (sizeBytes + batch.bytes.length > maxBytes && !isFirst) break;
      found.push(batch);
      sizeBytes += batch.bytes.length;
    }
    this.readBytes += sizeBytes;
    return {
      records: Buffer.concat(found.map(({ bytes }) => bytes)),
      nextOffset: found.at(-1)?.endOffset ?? offset,
    };
  }

  #lend(result: LogReadResult): LogReadResult {
    this.unreleasedCount += 1;
    let isReleased = false;
    return {
      ...result,
      release: () => {
        if (isReleased) throw new Error("Buffer was released twice");
        isReleased = true;
        this.unreleasedCount -= 1;
      },
    };
  }
}

/** The fake leader partitions of one broker, one per topic, all with index 0. */
export class TestLeaderPartitions implements ReplicationSources {
  readonly byTopic = new Map<Uuid, TestLeaderPartition>();
  readonly #waiters = new LeadershipWaiters();

  lead(topicId: Uuid, led: TestLeaderPartition): void {
    this.byTopic.set(topicId, led);
    this.#waiters.wakeAll({ topicId, partitionIndex: 0 });
  }

  replicationSource(_follower: Follower, expected: ExpectedLeader): ReplicationSource | undefined {
    const led = expected.partitionIndex === 0 ? this.byTopic.get(expected.topicId) : undefined;
    return led !== undefined && led.leaderEpoch >= expected.leaderEpoch ? led : undefined;
  }

  waitForLeadership(expected: ExpectedLeader, wake: () => void): () => void {
    return this.#waiters.add(expected, wake);
  }
}

export interface TestFollowerLogOptions {
  /** Duration of a write. Infinity stalls it forever. */
  writeMs: number;
  reconcileMs: number;
  directory: string;
}

/** A fake follower replica whose writes and truncations take a configurable time. */
export class TestFollowerLog implements FollowerLog {
  readonly topicId: Uuid;
  readonly partitionIndex = 0;
  readonly log = new TestLog();
  leaderEpoch: number;
  highWatermark = -1;
  receivedOffset = 0;
  safeOffset = 0;
  isSafeOffsetHeldBack = false;
  isDiskFull = false;
  /** Whether the log's disk has failed. */
  isFailed = false;
  /** The result that `reconcile` returns when the leader rejects the session. */
  retryAfterRejection: "now" | "later" | "never" = "later";
  readonly options: TestFollowerLogOptions;
  readonly sessionEnds: SessionEndReason[] = [];
  appendedCount = 0;
  mismatchCount = 0;
  /** Whether a truncation is running, during which no frame may arrive. */
  isReconciling = false;
  readonly problems: string[] = [];
  readonly #clock: Clock;
  #listener: (() => void) | null = null;
  #truncationCount = 0;

  constructor(
    clock: Clock,
    topicId: Uuid,
    leaderEpoch = 0,
    options: Partial<TestFollowerLogOptions> = {},
  ) {
    this.#clock = clock;
    this.topicId = topicId;
    this.leaderEpoch = leaderEpoch;
    this.options = { writeMs: 0.2, reconcileMs: 1, directory: "/data", ...options };
  }

  get directory(): string {
    return this.options.directory;
  }

  get hasListener(): boolean {
    return this.#listener !== null;
  }

  get position(): ReplicaPosition {
    if (this.isReconciling) this.problems.push("Position was read during a truncation");
    const { logEndOffset, lastEpoch, logStartOffset } = this.log;
    return { fetchOffset: logEndOffset, lastFetchedEpoch: lastEpoch, logStartOffset };
  }

  get logEndOffset(): number {
    return this.position.fetchOffset;
  }

  get durableStartOffset(): number {
    return this.position.logStartOffset;
  }

  appendFrame(frame: Frame): "appended" | "failed" | Promise<void> {
    if (this.isReconciling) this.problems.push("Frame arrived during a truncation");
    if (this.isFailed) return "failed";
    const batches = testBatches(frame.records);
    const fits = batches.every(
      ({ baseOffset }, index) =>
        baseOffset === (index === 0 ? this.log.logEndOffset : batches[index - 1]!.endOffset),
    );
    if (frame.leaderEpoch !== this.leaderEpoch || !fits) {
      this.mismatchCount += 1;
      return this.#reconciling();
    }
    this.appendedCount += 1;
    this.log.batches.push(...batches);
    this.highWatermark = Math.max(
      this.highWatermark,
      Math.min(frame.highWatermark, this.log.logEndOffset),
    );
    if (batches.length > 0 && this.options.writeMs !== Infinity) this.#write();
    return "appended";
  }

  async reconcile(reason: SessionEndReason): Promise<"now" | "later" | "never"> {
    this.sessionEnds.push(reason);
    await this.#reconciling();
    switch (reason.kind) {
      case "rejected":
        return this.retryAfterRejection;
      case "diverging":
        this.#truncate(Math.min(reason.endOffset, this.log.endOfEpoch(reason.epoch).endOffset));
        return "now";
      case "outOfRange":
        this.#truncate(-1);
        this.log.logStartOffset = reason.logStartOffset;
        this.receivedOffset = reason.logStartOffset;
        this.safeOffset = reason.logStartOffset;
        return "now";
    }
  }

  setProgressListener(listener: (() => void) | null): void {
    this.#listener = listener;
  }

  /** Calls the progress listener. */
  notify(): void {
    this.#listener?.();
  }

  /** Completes all pending writes at once. */
  writeAll(): void {
    this.receivedOffset = this.log.logEndOffset;
    this.safeOffset = this.log.logEndOffset;
    this.#listener?.();
  }

  #write(): void {
    const { logEndOffset } = this.log;
    const truncationCount = this.#truncationCount;
    this.#clock.after(this.options.writeMs, () => {
      if (truncationCount !== this.#truncationCount) return;
      this.receivedOffset = logEndOffset;
      this.safeOffset = logEndOffset;
      this.#listener?.();
    });
  }

  #truncate(endOffset: number): void {
    this.#truncationCount += 1;
    this.log.truncateTo(endOffset);
    this.receivedOffset = this.log.logEndOffset;
    this.safeOffset = this.log.logEndOffset;
  }

  async #reconciling(): Promise<void> {
    this.isReconciling = true;
    await delay(this.#clock, this.options.reconcileMs);
    this.isReconciling = false;
  }
}

import type { Clock, Timer } from "../../base/clock.ts";
import type { RpcStream } from "../../base/rpc.ts";
import { type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { ProtobufError } from "../../rpc/protobuf.ts";
import type { LogReadResult } from "../../storage/segment/log-config.ts";
import { decodeFollowerMessage, encodeLeaderMessage } from "./replication-codec.ts";
import {
  CREDIT_BYTES,
  type FollowerAnswer,
  type FollowerMessage,
  type Frame,
  type LeaderAnswer,
  type Progress,
  type Statement,
} from "./replication-messages.ts";
import type { Follower, FollowerSession, LedPartitions } from "./replication-ports.ts";
import { type DirectoryShare, SentSession } from "./sent-session.ts";
import type { Throttle } from "./throttle.ts";

/** The broker services and options that a FollowerStream uses. */
export interface FollowerStreamDependencies {
  readonly clock: Pick<Clock, "after" | "afterPoll">;
  readonly partitions: LedPartitions;
  /** The leader-side replication throttle. By default, followers catch up at full speed. */
  readonly throttle?: Throttle | undefined;
  /** Max time a high watermark update waits to be sent along with records. Defaults to 0. */
  readonly marksLingerMs?: number | undefined;
}

/** Target size of one log read and of one message, in bytes. A single batch may exceed it. */
const READ_BYTES = 256 * 1024;
/**
 * The last part of the flow control credit. It is reserved for caught-up partitions and spent in
 * reads of RESERVE_READ_BYTES.
 */
const RESERVE_BYTES = 2 * 1024 * 1024;
const RESERVE_READ_BYTES = 16 * 1024;
/**
 * Backpressure: stop sending once this many bytes are queued for the network. New data then stays
 * here, where it can still be batched.
 */
const MAX_QUEUED_BYTES = 1024 * 1024;
/** Max frames or session ends per message, and per event loop tick. */
const MAX_ENTRIES = 1_000;
/** Max partitions on one stream. No broker hosts this many. */
const MAX_SLOTS = 200_000;

/**
 * The leader's end of the replication stream to one follower (decision 0012). It reads new records
 * from the followed partitions, round robin, and pushes them as far as the follower's flow control
 * credit allows.
 *
 * There is no polling. Work is triggered by partition updates, follower messages, completed reads
 * and the network draining.
 */
export class FollowerStream {
  readonly #dependencies: FollowerStreamDependencies;
  readonly #follower: Follower;
  readonly #stream: RpcStream;
  readonly #slots = new Map<number, SentSession>();
  /** Credit in use per log directory of the follower, keyed by the follower's directory number. */
  readonly #shares = new Map<number, DirectoryShare>();
  /** The highest session number received so far. */
  #session = 0;
  #sentBytes = 0;
  #consumedBytes = 0;
  #readyBytes = 0;
  /** Sessions whose partition may have new records or watermarks. */
  readonly #news = new Set<SentSession>();
  /** Sessions with records to read, in the order in which they are served. */
  readonly #unread = new Set<SentSession>();
  /**
   * The sessions in `#unread` that have been sent all committed records. The high watermark may be
   * waiting for them, so they can use the reserve credit.
   */
  readonly #awaited = new Set<SentSession>();
  /**
   * Sessions with a read in progress. A read on a stalled disk holds credit only until its session
   * ends.
   */
  readonly #reading = new Set<SentSession>();
  /** Sessions with records that have been read but not sent. */
  readonly #ready = new Set<SentSession>();
  /** Sessions whose high watermark or log start offset has changed since their last frame. */
  readonly #marks = new Set<SentSession>();
  /** While this timer is running, watermark updates alone do not trigger a message. */
  #lingerTimer: Timer | null = null;
  readonly #answers: LeaderAnswer[] = [];
  #isTurnDue = false;
  /** Runs while a session is waiting for the throttle. */
  #throttleTimer: Timer | null = null;
  #isOver = false;

  constructor(dependencies: FollowerStreamDependencies, follower: Follower, stream: RpcStream) {
    this.#dependencies = dependencies;
    this.#follower = follower;
    this.#stream = stream;
  }

  /**
   * Handles a message from the follower. Returns null, or a description of a protocol violation, in
   * which case the caller must close the stream.
   */
  onMessage(bytes: Buffer): string | null {
    let message: FollowerMessage;
    try {
      message = decodeFollowerMessage(bytes);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      return `has sent a damaged message: ${error.message}`;
    }
    this.#wake();
    return (
      this.#consumed(message.consumedBytes) ??
      firstOf(message.droppedSlots, (slot) => this.#drop(slot)) ??
      firstOf(message.statements, (statement) => this.#state(statement)) ??
      firstOf(message.progress, (progress) => this.#progress(progress))
    );
  }

  /** Resumes sending after the network queue has drained. */
  onDrain(): void {
    this.#wake();
  }

  /** Ends all sessions and stops sending. Idempotent. */
  end(): void {
    this.#isOver = true;
    this.#throttleTimer?.cancel();
    this.#lingerTimer?.cancel();
    for (const session of this.#slots.values()) this.#finish(session);
    this.#slots.clear();
  }

  #consumed(bytes: number): string | null {
    if (bytes < this.#consumedBytes) return "has consumed less than before";
    if (bytes > this.#sentBytes) return "has consumed what was not sent to it";
    this.#consumedBytes = bytes;
    return null;
  }

  #drop(slot: number): string | null {
    const session = this.#slots.get(slot);
    if (session === undefined) return `has dropped slot ${slot}, which it had not stated`;
    this.#finish(session);
    this.#slots.delete(slot);
    return null;
  }

  #state(statement: Statement): string | null {
    const { slot, session } = statement;
    if (session <= this.#session) {
      return `has stated session ${session} after session ${this.#session}`;
    }
    this.#session = session;
    const before = this.#slots.get(slot);
    if (before !== undefined) this.#finish(before);
    else if (this.#slots.size === MAX_SLOTS) return `follows more than ${MAX_SLOTS} partitions`;
    const sent = new SentSession(statement, this.#shareOf(statement.directory));
    this.#slots.set(slot, sent);
    const outcome = this.#follow(sent, statement);
    if ("kind" in outcome) {
      this.#answer(sent, outcome);
      return null;
    }
    sent.begin(outcome);
    this.#onNews(sent);
    return null;
  }

  #shareOf(directory: number): DirectoryShare {
    const share = this.#shares.get(directory) ?? { usedBytes: 0 };
    this.#shares.set(directory, share);
    return share;
  }

  #follow(sent: SentSession, statement: Statement): FollowerSession | FollowerAnswer {
    const { topicId, partitionIndex } = statement;
    const partition = this.#dependencies.partitions.ledPartition(topicId, partitionIndex);
    if (typeof partition === "string") return { kind: "refused", error: partition };
    return partition.follow(this.#follower, statement, {
      onNews: () => this.#onNews(sent),
      onEnd: (error: ErrorName) => this.#answer(sent, { kind: "refused", error }),
    });
  }

  #onNews(sent: SentSession): void {
    if (sent.isUnread || sent.isReading) this.#news.add(sent);
    else this.#noteMarks(sent);
    this.#wake();
  }

  #noteMarks(sent: SentSession): void {
    if (!sent.hasNewMarks) return;
    const { clock, marksLingerMs = 0 } = this.#dependencies;
    if (marksLingerMs === 0 || sent.areMarksUrgent) {
      this.#lingerTimer?.cancel();
      this.#lingerTimer = null;
    } else if (this.#marks.size === 0) {
      // Only the first update starts the timer. Any already queued are lingering or due.
      this.#lingerTimer ??= clock.after(marksLingerMs, () => {
        this.#lingerTimer = null;
        this.#wake();
      });
    }
    this.#marks.add(sent);
  }

  #progress(progress: Progress): string | null {
    const { slot, session } = progress;
    const sent = this.#slots.get(slot);
    if (sent === undefined) return `tells of slot ${slot}, which it has not stated`;
    if (sent.session !== session) {
      return `tells of session ${session} of slot ${slot} after session ${sent.session}`;
    }
    // Ignore progress sent before the follower learned that the session had ended.
    return sent.isOver ? null : sent.noteProgress(progress);
  }

  /** Ends a session and queues the reason for the follower. */
  #answer(sent: SentSession, answer: FollowerAnswer): void {
    // Skip a session that has been replaced or dropped.
    if (this.#slots.get(sent.slot) !== sent) return;
    this.#finish(sent);
    this.#answers.push({ ...answer, slot: sent.slot, session: sent.session });
    this.#wake();
  }

  #finish(sent: SentSession): void {
    this.#readyBytes -= sent.readyBytes;
    sent.end()?.release?.();
    const sets = [this.#news, this.#unread, this.#awaited, this.#reading, this.#ready, this.#marks];
    for (const set of sets) set.delete(sent);
  }

  /** Schedules `#process` at most once per event loop tick, after pending I/O has been handled. */
  #wake(): void {
    if (this.#isTurnDue || this.#isOver || !this.#hasWork()) return;
    this.#isTurnDue = true;
    this.#dependencies.clock.afterPoll(() => {
      this.#isTurnDue = false;
      if (!this.#isHeldUp()) this.#turn();
    });
  }

  #hasWork(): boolean {
    const sessionCount = this.#news.size + this.#unread.size + this.#ready.size;
    const areMarksDue = this.#marks.size > 0 && this.#lingerTimer === null;
    return sessionCount > 0 || this.#answers.length > 0 || areMarksDue;
  }

  /**
   * Whether sending must stop, because the stream has ended or the network queue is full. `onDrain`
   * resumes it.
   */
  #isHeldUp(): boolean {
    return this.#isOver || this.#stream.queuedBytes >= MAX_QUEUED_BYTES;
  }

  #underWayBytes(): number {
    return this.#sentBytes - this.#consumedBytes;
  }

  #freeBytes(): number {
    let readingBytes = 0;
    for (const sent of this.#reading) readingBytes += sent.readingBytes;
    return CREDIT_BYTES - this.#underWayBytes() - this.#readyBytes - readingBytes;
  }

  #turn(): void {
    const news = [...this.#news].filter(({ isReading }) => !isReading);
    for (const sent of news) {
      this.#news.delete(sent);
      this.#maybeReadLater(sent);
    }
    this.#startReads();
    for (const sent of news) if (!sent.isReading) this.#noteMarks(sent);
    this.#send();
  }

  #maybeReadLater(sent: SentSession): boolean {
    if (!sent.isUnread) return false;
    this.#unread.add(sent);
    if (!sent.isCatchingUp) this.#awaited.add(sent);
    return true;
  }

  /**
   * Starts log reads for waiting sessions, as far as the credit allows.
   *
   * One stalled disk on the follower must not block the other partitions. Therefore no partition
   * (or log directory, if the follower has several) may use more credit than remains free. Many
   * partitions can share the stalled disk, so the reserve is spent in small reads, and only on
   * sessions with nothing in flight.
   *
   * A batch is not read until there is credit to send it. It would otherwise block all other
   * sessions, waiting for credit that a stalled disk may never return.
   */
  #startReads(): void {
    for (const sent of this.#unread) {
      const freeBytes = this.#freeBytes();
      if (freeBytes < RESERVE_BYTES) break;
      if (this.#usedWith(sent) > freeBytes || this.#isThrottled(sent)) continue;
      // Stop here and let credit accumulate for this large batch. Other sessions that are catching
      // up would otherwise starve it.
      if (neededFor(sent) > freeBytes) break;
      this.#beginRead(sent, READ_BYTES);
    }
    for (const sent of this.#awaited) {
      // Require a full read's credit even for a small read, because one batch may exceed the limit.
      const freeBytes = this.#freeBytes();
      if (freeBytes < READ_BYTES) return;
      const isInShare = this.#usedWith(sent) <= freeBytes + RESERVE_BYTES;
      if (!isInShare || sent.underWayBytes > 0 || neededFor(sent) > freeBytes) continue;
      if (!this.#isThrottled(sent)) this.#beginRead(sent, RESERVE_READ_BYTES);
    }
  }

  #usedWith(sent: SentSession): number {
    return this.#shares.size > 1 ? sent.share.usedBytes : sent.underWayBytes;
  }

  /**
   * Whether a read returned more bytes than were reserved for it and would put its log directory
   * over its share of the credit.
   */
  #isBeyondShare(sent: SentSession, sizeBytes: number): boolean {
    const moreBytes = sizeBytes - sent.readingBytes;
    const isShared = this.#shares.size > 1;
    return isShared && moreBytes > 0 && sent.share.usedBytes > this.#freeBytes() - moreBytes;
  }

  #beginRead(sent: SentSession, maxBytes: number): void {
    this.#unread.delete(sent);
    this.#awaited.delete(sent);
    void this.#read(sent, maxBytes);
  }

  #isThrottled(sent: SentSession): boolean {
    if (!sent.isCatchingUp || sent.isHeld) return sent.isCatchingUp;
    const { clock, throttle } = this.#dependencies;
    const waitMs = throttle?.waitMs(sent) ?? 0;
    if (waitMs === 0) return false;
    this.#throttleTimer ??= clock.after(waitMs, () => {
      this.#throttleTimer = null;
      this.#wake();
    });
    return true;
  }

  async #read(sent: SentSession, maxBytes: number): Promise<void> {
    sent.noteReading(Math.max(READ_BYTES, sent.batchBytes));
    this.#reading.add(sent);
    try {
      this.#onRead(sent, await sent.read(maxBytes));
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      if (!sent.isOver) this.#answer(sent, answerOf(sent, error));
    } finally {
      sent.noteReading(0);
      this.#reading.delete(sent);
    }
    // Defer sending if other reads may finish in this tick or more can start, so that they share
    // one message.
    const isAwaited = this.#reading.size > 0 || this.#awaited.size > 0;
    if (isAwaited || this.#news.has(sent)) this.#wake();
    else this.#send();
  }

  #onRead(sent: SentSession, result: LogReadResult): void {
    if (sent.isOver || result.records.length === 0) {
      result.release?.();
      this.#noteMarks(sent);
      return;
    }
    if (this.#isBeyondShare(sent, result.records.length)) {
      // Drop the result, and read the batch again when there is credit for all of it.
      sent.batchBytes = result.records.length;
      result.release?.();
      this.#news.add(sent);
      return;
    }
    sent.setReady(result);
    this.#readyBytes += result.records.length;
    this.#ready.add(sent);
  }

  #send(): void {
    let entryCount = 0;
    while (this.#hasWork() && !this.#isHeldUp()) {
      const answers = this.#answers.splice(0, MAX_ENTRIES);
      const frames: Frame[] = [];
      const releases = this.#takeRecords(frames);
      if (frames.length > 0 || this.#lingerTimer === null) this.#takeMarks(frames);
      if (frames.length + answers.length === 0) return;
      this.#stream.send(encodeLeaderMessage({ frames, answers }));
      for (const release of releases) release();
      entryCount += frames.length + answers.length;
      if (entryCount < MAX_ENTRIES) continue;
      this.#wake();
      return;
    }
  }

  /**
   * Appends a frame without records for each session whose watermark update has not already been
   * sent with records.
   */
  #takeMarks(frames: Frame[]): void {
    for (const sent of this.#marks) {
      if (frames.length >= MAX_ENTRIES) break;
      this.#marks.delete(sent);
      if (sent.hasNewMarks) frames.push(sent.takeMarks());
    }
  }

  /**
   * Appends a frame for each session with records ready, up to the size and credit limits. Returns
   * the callbacks that release their buffers.
   */
  #takeRecords(frames: Frame[]): (() => void)[] {
    const releases: (() => void)[] = [];
    let messageBytes = 0;
    for (const sent of this.#ready) {
      const { readyBytes } = sent;
      if (messageBytes > 0 && messageBytes + readyBytes > READ_BYTES) break;
      if (this.#underWayBytes() > 0 && this.#underWayBytes() + readyBytes > CREDIT_BYTES) break;
      this.#ready.delete(sent);
      this.#readyBytes -= readyBytes;
      this.#sentBytes += readyBytes;
      messageBytes += readyBytes;
      if (sent.isCatchingUp) this.#dependencies.throttle?.note(sent, readyBytes);
      const { frame, release } = sent.takeRecords();
      frames.push(frame);
      if (release !== undefined) releases.push(release);
      if (this.#maybeReadLater(sent)) this.#wake();
    }
    return releases;
  }
}

function firstOf<T>(items: readonly T[], check: (item: T) => string | null): string | null {
  for (const item of items) {
    const problem = check(item);
    if (problem !== null) return problem;
  }
  return null;
}

/**
 * Returns the free credit needed to retry a session's oversized batch. It is capped at half the
 * total, because more is rarely free.
 */
function neededFor({ batchBytes }: SentSession): number {
  return Math.min(batchBytes, CREDIT_BYTES / 2);
}

function answerOf(sent: SentSession, { errorName }: KafkaError): FollowerAnswer {
  if (errorName === "OFFSET_OUT_OF_RANGE") return { kind: "outOfRange", ...sent.range() };
  return { kind: "refused", error: errorName };
}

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

export interface FollowerStreamDependencies {
  readonly clock: Pick<Clock, "after" | "afterPoll">;
  readonly partitions: LedPartitions;
  /** Default: followers catch up as fast as they can. */
  readonly throttle?: Throttle | undefined;
  /** How long a high watermark that has moved may wait for records to go with. Default: not at all. */
  readonly marksLingerMs?: number | undefined;
}

/** What is read at a time, and what goes together in one message; a batch may be larger. */
const READ_BYTES = 256 * 1024;
/** The last of the credit, and the pieces in which it goes. */
const RESERVE_BYTES = 2 * 1024 * 1024;
const RESERVE_READ_BYTES = 16 * 1024;
/** With so much waiting for the network, what is new waits here, where it still comes together. */
const MAX_QUEUED_BYTES = 1024 * 1024;
/** In one message and one turn of the event loop. */
const MAX_ENTRIES = 1_000;
/** More than a broker has partitions. */
const MAX_SLOTS = 200_000;

/**
 * The leader's end of the stream to one follower (decision 0012): what its partitions have for it is read and
 * sent as its credit allows, each in its turn. Nothing is asked for twice and nothing is waited for: all that
 * happens here is woken by news, by what the follower says, by a read's end or by the network.
 */
export class FollowerStream {
  readonly #dependencies: FollowerStreamDependencies;
  readonly #follower: Follower;
  readonly #stream: RpcStream;
  readonly #slots = new Map<number, SentSession>();
  /** By the follower's number for its log directory. */
  readonly #shares = new Map<number, DirectoryShare>();
  /** The greatest so far. */
  #session = 0;
  #sentBytes = 0;
  #consumedBytes = 0;
  #readyBytes = 0;
  /** Of which something may have changed. */
  readonly #news = new Set<SentSession>();
  /** To be read, in their order. */
  readonly #unread = new Set<SentSession>();
  /** Of those, the ones that lack nothing committed: high watermarks wait for them. */
  readonly #awaited = new Set<SentSession>();
  /** Being read: a disk that hangs takes credit only for as long as their sessions last. */
  readonly #reading = new Set<SentSession>();
  /** Read, and to be sent. */
  readonly #ready = new Set<SentSession>();
  /** Of which the marks have moved. */
  readonly #marks = new Set<SentSession>();
  /** While it runs, marks are no reason for a message. */
  #lingerTimer: Timer | null = null;
  readonly #answers: LeaderAnswer[] = [];
  #isTurnDue = false;
  /** Something waits for the throttle. */
  #throttleTimer: Timer | null = null;
  #isOver = false;

  constructor(dependencies: FollowerStreamDependencies, follower: Follower, stream: RpcStream) {
    this.#dependencies = dependencies;
    this.#follower = follower;
    this.#stream = stream;
  }

  /** Returns how the follower does not keep to the protocol; the stream is to be ended then. */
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

  /** What was queued has left. */
  onDrain(): void {
    this.#wake();
  }

  /** All sessions end, and nothing more is sent. Idempotent. */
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
      // Others that are there linger already, or are due.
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
    // It does not know yet that this session is over.
    return sent.isOver ? null : sent.noteProgress(progress);
  }

  /** The session is over, and the follower is told why. */
  #answer(sent: SentSession, answer: FollowerAnswer): void {
    // Not one that has been replaced, or told of its end already.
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

  /** Once in a turn of the event loop, after all that has arrived. */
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

  /** Goes on with `onDrain`. */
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
   * No partition, and no log directory of the follower that has several, gets more of the credit than is left for the others,
   * so that what is behind a disk that is stuck leaves some for the next one. As many partitions may be there, the last of it
   * goes in small pieces, and only to who has nothing under way. A batch for which there is no credit is not read: it would keep
   * all others waiting, and a disk that is stuck may give nothing back.
   */
  #startReads(): void {
    for (const sent of this.#unread) {
      const freeBytes = this.#freeBytes();
      if (freeBytes < RESERVE_BYTES) break;
      if (this.#usedWith(sent) > freeBytes || this.#isThrottled(sent)) continue;
      // It is the next one: others that catch up would take again and again what comes back.
      if (neededFor(sent) > freeBytes) break;
      this.#beginRead(sent, READ_BYTES);
    }
    for (const sent of this.#awaited) {
      // Also for a small piece: a batch may be larger.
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

  /** A batch may be larger than what its read was counted for, and than what is left to its directory. */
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
    // What else is being read may come in this turn, too, and there may be credit for the next one.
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
      // It is read again when there is credit for all of it.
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

  /** Adds to the frames; those that went with records, or are out of date, not again. */
  #takeMarks(frames: Frame[]): void {
    for (const sent of this.#marks) {
      if (frames.length >= MAX_ENTRIES) break;
      this.#marks.delete(sent);
      if (sent.hasNewMarks) frames.push(sent.takeMarks());
    }
  }

  /** Adds to the frames. */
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

/** What has to be free for the batch that had to be left; more than half of all credit hardly ever is. */
function neededFor({ batchBytes }: SentSession): number {
  return Math.min(batchBytes, CREDIT_BYTES / 2);
}

function answerOf(sent: SentSession, { errorName }: KafkaError): FollowerAnswer {
  if (errorName === "OFFSET_OUT_OF_RANGE") return { kind: "outOfRange", ...sent.range() };
  return { kind: "refused", error: errorName };
}

import { must } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import type { LogReadResult } from "../../storage/segment/log-config.ts";
import type { Frame, Progress, Statement } from "./replication-messages.ts";
import type { FollowerSession } from "./replication-ports.ts";
import { SizesByOffset } from "./sizes-by-offset.ts";

const NO_RECORDS = Buffer.alloc(0);

/** What waits for one of the follower's log directories, of all sessions, or is about to. */
export interface DirectoryShare {
  usedBytes: number;
}

/** A session of a follower with one partition, and what has been sent in it. */
export class SentSession {
  readonly slot: number;
  readonly session: number;
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly share: DirectoryShare;
  /** The follower asks to wait, as far as it may be made to: see `isCatchingUp`. */
  isHeld = false;
  /** Of a batch that was read and had to be left, until smaller ones come; 0: none had to. */
  batchBytes = 0;
  /** Where what was sent ends; the next read begins there. */
  #sentOffset: number;
  #sentHighWatermark = -1;
  #sentLogStartOffset = -1;
  /** null: the session has not begun, or is over. */
  #session: FollowerSession | null = null;
  /** Read, and not sent yet. */
  #ready: LogReadResult | null = null;
  /** What is being read may have as many; 0: nothing is. */
  #readingBytes = 0;
  /** Of the share. */
  #usedBytes = 0;
  #progress = { receivedOffset: 0, safeOffset: 0 };
  /** Sent, and not written there yet. */
  readonly #underWay = new SizesByOffset();

  constructor(
    { slot, session, topicId, partitionIndex, fetchOffset }: Statement,
    share: DirectoryShare,
  ) {
    this.share = share;
    this.slot = slot;
    this.session = session;
    this.topicId = topicId;
    this.partitionIndex = partitionIndex;
    this.#sentOffset = fetchOffset;
  }

  get isOver(): boolean {
    return this.#session === null;
  }

  get isReading(): boolean {
    return this.#readingBytes > 0;
  }

  get sentOffset(): number {
    return this.#sentOffset;
  }

  get underWayBytes(): number {
    return this.#underWay.totalBytes;
  }

  get readyBytes(): number {
    return this.#ready?.records.length ?? 0;
  }

  /** Counted for what is being read; 0: nothing is. */
  get readingBytes(): number {
    return this.#readingBytes;
  }

  /** Whether there may be records that it was not sent, and nobody reads them already. */
  get isUnread(): boolean {
    if (this.#session === null || this.isReading || this.#ready !== null) return false;
    return this.#sentOffset < this.#session.logEndOffset;
  }

  /** Whether it lacks committed records, which nobody does who counts for the high watermark: it may be throttled. */
  get isCatchingUp(): boolean {
    return this.#session !== null && this.#sentOffset < this.#session.highWatermark;
  }

  get hasNewMarks(): boolean {
    const session = this.#session;
    if (session === null) return false;
    const { highWatermark, logStartOffset } = session;
    return highWatermark !== this.#sentHighWatermark || logStartOffset !== this.#sentLogStartOffset;
  }

  /**
   * A deletion waits for the log start. And a follower that would take over with too small an ISR stays at the high
   * watermark that it was told (R6): what was acked above it could not be read.
   */
  get areMarksUrgent(): boolean {
    const { hasSpareReplica, logStartOffset } = must(this.#session, "it is not over");
    return !hasSpareReplica || logStartOffset !== this.#sentLogStartOffset;
  }

  begin(session: FollowerSession): void {
    this.#session = session;
  }

  /** Returns what was to be sent, and will not be. */
  end(): LogReadResult | null {
    const ready = this.#ready;
    this.#session?.end();
    this.#session = null;
    this.#ready = null;
    this.#account();
    return ready;
  }

  noteReading(maxBytes: number): void {
    this.#readingBytes = maxBytes;
    this.#account();
  }

  read(maxBytes: number): Promise<LogReadResult> {
    const session = must(this.#session, "what is over is not read");
    const offset = this.#sentOffset;
    return session.read({ offset, maxBytes, minOneBatch: true, mayLend: true });
  }

  /** Until it is sent, nothing more is read. */
  setReady(result: LogReadResult): void {
    this.#ready = result;
    this.#account();
  }

  /** The frame with what is ready, which goes now. */
  takeRecords(): { readonly frame: Frame; readonly release: (() => void) | undefined } {
    const { records, nextOffset, release } = must(this.#ready, "something has been read");
    this.#ready = null;
    this.#sentOffset = nextOffset;
    this.#underWay.add(nextOffset, records.length);
    this.batchBytes = Math.min(this.batchBytes, records.length);
    return { frame: this.#frame(records), release };
  }

  /** The frame without records, which goes now. */
  takeMarks(): Frame {
    return this.#frame(NO_RECORDS);
  }

  /** Returns what is wrong with it. */
  noteProgress({
    receivedOffset,
    safeOffset,
    logStartOffset,
    isHeld = false,
  }: Omit<Progress, "slot" | "session">): string | null {
    const before = this.#progress;
    if (receivedOffset > this.#sentOffset) return "has received what was not sent to it";
    if (safeOffset > receivedOffset) return "has made safe what it has not received";
    if (receivedOffset < before.receivedOffset || safeOffset < before.safeOffset) {
      return "has gone back within a session";
    }
    this.#progress = { receivedOffset, safeOffset };
    this.isHeld = isHeld;
    this.#underWay.takeUpTo(receivedOffset);
    this.#account();
    this.#session?.noteProgress(receivedOffset, safeOffset, logStartOffset);
    return null;
  }

  range(): { readonly logStartOffset: number; readonly logEndOffset: number } {
    const { logStartOffset, logEndOffset } = must(this.#session, "it is not over");
    return { logStartOffset, logEndOffset };
  }

  #account(): void {
    const usedBytes = this.isOver ? 0 : this.#readingBytes + this.readyBytes + this.underWayBytes;
    this.share.usedBytes += usedBytes - this.#usedBytes;
    this.#usedBytes = usedBytes;
  }

  #frame(records: Buffer): Frame {
    const { slot, session } = this;
    const { leaderEpoch, highWatermark, logStartOffset } = must(this.#session, "it is not over");
    this.#sentHighWatermark = highWatermark;
    this.#sentLogStartOffset = logStartOffset;
    return { slot, session, leaderEpoch, highWatermark, logStartOffset, records };
  }
}

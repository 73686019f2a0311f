import { must } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import type { LogReadOptions, LogReadResult } from "../../storage/log/log.ts";
import type { DirectoryWindow } from "./directory-window.ts";
import type { Frame, Progress, FetchPosition } from "./replication-messages.ts";
import type { FollowerSession } from "./replication-ports.ts";
import { SizesByOffset } from "./sizes-by-offset.ts";

const NO_RECORDS = Buffer.alloc(0);

/**
 * The leader's send state for one partition on a follower's stream: what is being read, ready to
 * send, and in flight.
 */
export class OutboundSession {
  readonly slot: number;
  readonly session: number;
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly window: DirectoryWindow<OutboundSession>;
  /** Whether the follower has asked to pause this partition. Honored only while `isCatchingUp`. */
  isThrottled = false;
  /**
   * Size of a batch that was read but dropped for lack of credit, or 0. It shrinks again as smaller
   * batches are sent.
   */
  deferredBatchBytes = 0;
  /** End offset of the records sent so far, where the next read starts. */
  #sentOffset: number;
  #sentHighWatermark = -1;
  #sentLogStartOffset = -1;
  /** The session with the partition. Null before `begin` and after `end`. */
  #session: FollowerSession | null = null;
  /** Records that have been read but not sent yet. */
  #ready: LogReadResult | null = null;
  /** Bytes at the start of `#ready` that have already been sent as partial frames. */
  #partialBytes = 0;
  /** Credit reserved for the read in progress, or 0 if there is none. */
  #readingBytes = 0;
  /** This session's contribution to `window.usedBytes`. */
  #usedBytes = 0;
  #isOverflowing = false;
  /** The offsets in the follower's last progress report. */
  #receivedOffset = 0;
  #safeOffset = 0;
  #followerStartOffset: number | undefined;
  #hasProgress = false;
  /** Sizes of the frames that have been sent but that the follower has not yet written. */
  readonly #inFlight = new SizesByOffset();

  constructor(
    { slot, session, topicId, partitionIndex, fetchOffset }: FetchPosition,
    window: DirectoryWindow<OutboundSession>,
  ) {
    this.window = window;
    this.slot = slot;
    this.session = session;
    this.topicId = topicId;
    this.partitionIndex = partitionIndex;
    this.#sentOffset = fetchOffset;
  }

  get isEnded(): boolean {
    return this.#session === null;
  }

  get isReading(): boolean {
    return this.#readingBytes > 0;
  }

  get inFlightBytes(): number {
    return this.#inFlight.totalBytes;
  }

  /** Size of the records that have been read but not sent. */
  get readyBytes(): number {
    return (this.#ready?.records.length ?? 0) - this.#partialBytes;
  }

  /**
   * Whether an overflow batch is being read, sent or written. The session sends nothing else until
   * the follower has written it.
   */
  get isOverflowing(): boolean {
    return this.#isOverflowing;
  }

  /** Whether the log may have unsent records, and no read is in progress or waiting to be sent. */
  get isUnread(): boolean {
    if (this.#session === null || this.isReading || this.#ready !== null) return false;
    return this.#sentOffset < this.#session.logEndOffset;
  }

  /**
   * Whether the follower has not been sent all committed records. Only such a session may be
   * throttled, because it cannot be one that the high watermark waits for (invariant
   * `high-watermark-covers-pending-isr`).
   */
  get isCatchingUp(): boolean {
    return this.#session !== null && this.#sentOffset < this.#session.highWatermark;
  }

  get hasNewWatermarks(): boolean {
    const session = this.#session;
    if (session === null) return false;
    const { highWatermark, logStartOffset } = session;
    return highWatermark !== this.#sentHighWatermark || logStartOffset !== this.#sentLogStartOffset;
  }

  /**
   * Whether a watermark update must be sent without lingering. That is so in two cases:
   * - The log start offset changed, because a DeleteRecords request is waiting for the follower.
   * - The ISR has no spare replica. A follower that took over would be stuck at the high watermark
   *   it last received (rule `strict-min-isr`), leaving acknowledged records unreadable.
   */
  get areWatermarksUrgent(): boolean {
    const { hasSpareReplica, logStartOffset } = must(this.#session, "the session is active");
    return !hasSpareReplica || logStartOffset !== this.#sentLogStartOffset;
  }

  /** Starts the session, and passes on any progress that the follower has reported meanwhile. */
  begin(session: FollowerSession): void {
    this.#session = session;
    if (!this.#hasProgress) return;
    session.reportProgress(this.#receivedOffset, this.#safeOffset, this.#followerStartOffset);
  }

  /**
   * Ends the session. Returns any records that were read but not sent, for the caller to release.
   */
  end(): LogReadResult | null {
    const ready = this.#ready;
    this.#session?.end();
    this.#session = null;
    this.#ready = null;
    this.#partialBytes = 0;
    this.#updateWindow();
    return ready;
  }

  reserveForRead(maxBytes: number): void {
    this.#readingBytes = maxBytes;
    this.#updateWindow();
  }

  /**
   * Raises the credit reserved for a read to `sizeBytes`, from the window or else as an overflow
   * batch. Returns false if neither is available.
   */
  maybeReserveForBatch(sizeBytes: number): boolean {
    if (sizeBytes <= this.#readingBytes || this.#isOverflowing) return true;
    if (!this.window.fits(sizeBytes - this.#readingBytes)) {
      if (this.inFlightBytes > 0 || !this.window.canOverflow) return false;
      this.#isOverflowing = true;
      this.window.overflowCount += 1;
    }
    this.reserveForRead(sizeBytes);
    return true;
  }

  read(maxBytes: number): Promise<LogReadResult> {
    return must(this.#session, "the session is active").read(this.#nextRead(maxBytes));
  }

  readCached(maxBytes: number): LogReadResult | null {
    return must(this.#session, "the session is active").readCached(this.#nextRead(maxBytes));
  }

  /** Stores the result of a read. No further read starts until it has been sent. */
  setReady(result: LogReadResult): void {
    this.#ready = result;
    this.#updateWindow();
  }

  /**
   * Returns a frame with the next `sizeBytes` of the ready records and counts them as sent. Call
   * `release` once the frame is encoded.
   */
  takeRecords(sizeBytes: number): {
    readonly frame: Frame;
    readonly release: (() => void) | undefined;
  } {
    const { records, nextOffset, release } = must(this.#ready, "records are ready to send");
    const start = this.#partialBytes;
    const isWhole = sizeBytes === records.length;
    const frame = this.#frame(isWhole ? records : records.subarray(start, start + sizeBytes));
    this.#partialBytes += sizeBytes;
    if (this.#partialBytes < records.length) {
      return { frame: { isPartial: true, ...frame }, release: undefined };
    }
    this.#ready = null;
    this.#partialBytes = 0;
    this.#sentOffset = nextOffset;
    this.#inFlight.add(nextOffset, records.length);
    this.deferredBatchBytes = Math.min(this.deferredBatchBytes, records.length);
    return { frame, release };
  }

  /** Returns a frame without records and counts the current watermarks as sent. */
  takeWatermarks(): Frame {
    return this.#frame(NO_RECORDS);
  }

  /**
   * Applies a progress report from the follower. Returns null, or a description of a protocol
   * violation.
   */
  applyProgress({
    receivedOffset,
    safeOffset,
    logStartOffset,
    isThrottled = false,
  }: Omit<Progress, "slot" | "session">): string | null {
    if (receivedOffset > this.#sentOffset) return "reported receiving records that were not sent";
    if (safeOffset > receivedOffset) return "reported a safe offset beyond its received offset";
    if (receivedOffset < this.#receivedOffset || safeOffset < this.#safeOffset) {
      return "reported lower offsets than earlier in the session";
    }
    this.#receivedOffset = receivedOffset;
    this.#safeOffset = safeOffset;
    this.#followerStartOffset = logStartOffset ?? this.#followerStartOffset;
    this.#hasProgress = true;
    this.isThrottled = isThrottled;
    this.#inFlight.takeUpTo(receivedOffset);
    this.#updateWindow();
    this.#session?.reportProgress(receivedOffset, safeOffset, logStartOffset);
    return null;
  }

  /** Tells the partition that the follower's disk is full, unless the session has ended. */
  reportDiskFull(): void {
    this.#session?.reportDiskFull();
  }

  range(): { readonly logStartOffset: number; readonly logEndOffset: number } {
    const { logStartOffset, logEndOffset } = must(this.#session, "the session is active");
    return { logStartOffset, logEndOffset };
  }

  #nextRead(maxBytes: number): LogReadOptions {
    const endOffset = must(this.#session, "the session is active").logEndOffset;
    return { offset: this.#sentOffset, endOffset, maxBytes, minOneBatch: true, mayLend: true };
  }

  #updateWindow(): void {
    const readBytes = this.#readingBytes + (this.#ready?.records.length ?? 0);
    const heldBytes = this.isEnded ? 0 : readBytes + this.inFlightBytes;
    if (this.#isOverflowing && heldBytes === 0) {
      this.#isOverflowing = false;
      this.window.overflowCount -= 1;
    }
    const usedBytes = this.#isOverflowing ? 0 : heldBytes;
    this.window.usedBytes += usedBytes - this.#usedBytes;
    this.#usedBytes = usedBytes;
  }

  #frame(records: Buffer): Frame {
    const { slot, session } = this;
    const { leaderEpoch, highWatermark, logStartOffset, purgedEndOffset } = must(
      this.#session,
      "the session is active",
    );
    this.#sentHighWatermark = highWatermark;
    this.#sentLogStartOffset = logStartOffset;
    const frame = { slot, session, leaderEpoch, highWatermark, logStartOffset, records };
    return this.#sentOffset < purgedEndOffset ? { purgedEndOffset, ...frame } : frame;
  }
}

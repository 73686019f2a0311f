import { assert } from "../../base/assert.ts";
import type { LogConfig } from "../segment/log-config.ts";

/**
 * Once data has been unsynced for this many flush.ms intervals, only flushed data may be
 * acknowledged.
 */
const STALE_INTERVALS = 2;

/**
 * Applies flush.messages and flush.ms to a log's written and flushed offsets. It decides when an
 * fsync is due and up to which offset writes may be acknowledged (rule `flush-on-followers`). It
 * performs no I/O: the LogWriter reports writes and fsyncs to it.
 */
export class FlushPolicy {
  #flushMessages: number;
  #flushMs: number;
  #writtenEndOffset: number;
  #flushedEndOffset: number;
  /**
   * End offsets of the written but unflushed batches. Tracked only if flush.messages is finite and
   * greater than 1.
   */
  #unflushedEnds: number[] = [];
  /** End offset of the data that is flushed or covered by an fsync in flight. */
  #coveredEndOffset: number;
  /**
   * Time of the oldest write covered by each fsync in flight (and by no earlier one), oldest first.
   * The last element is for the writes that no fsync covers yet. Null means that there is no such
   * write.
   */
  #oldestMs: (number | null)[] = [null];

  constructor(config: Pick<LogConfig, "flushMessages" | "flushMs">, endOffset: number) {
    this.#flushMessages = config.flushMessages;
    this.#flushMs = config.flushMs;
    this.#writtenEndOffset = endOffset;
    this.#flushedEndOffset = endOffset;
    this.#coveredEndOffset = endOffset;
  }

  get writtenEndOffset(): number {
    return this.#writtenEndOffset;
  }

  get flushedEndOffset(): number {
    return this.#flushedEndOffset;
  }

  get flushMs(): number {
    return this.#flushMs;
  }

  /** Whether flush.messages is set. */
  get hasMessageLimit(): boolean {
    return this.#flushMessages !== Infinity;
  }

  /** Whether every write so far is flushed or covered by a flush in flight. */
  get isCovered(): boolean {
    return this.#coveredEndOffset === this.#writtenEndOffset;
  }

  /** Time of the oldest unflushed write, or null if everything is flushed. */
  get oldestUnflushedMs(): number | null {
    return this.#oldestMs.find((ms) => ms !== null) ?? null;
  }

  /**
   * Time of the oldest write that is neither flushed nor covered by an fsync in flight, or null if
   * there is none.
   */
  get oldestUncoveredMs(): number | null {
    return this.#oldestMs.at(-1) ?? null;
  }

  /**
   * Applies a new config and returns whether the policy changed. The boundaries of the currently
   * unflushed batches may be unknown, so under a new flush.messages only flushed data may count as
   * safe until the next fsync.
   */
  maybeUpdate({ flushMessages, flushMs }: Pick<LogConfig, "flushMessages" | "flushMs">): boolean {
    if (flushMessages === this.#flushMessages && flushMs === this.#flushMs) return false;
    this.#flushMessages = flushMessages;
    this.#flushMs = flushMs;
    if (!this.#keepsEnds()) this.#unflushedEnds = [];
    return true;
  }

  /** Records that the batches ending at the given offsets have been written to the page cache. */
  wrote(batchEnds: readonly number[], nowMs: number): void {
    if (this.#keepsEnds()) for (const end of batchEnds) this.#unflushedEnds.push(end);
    this.#writtenEndOffset = batchEnds.at(-1) ?? this.#writtenEndOffset;
    this.#oldestMs[this.#oldestMs.length - 1] ??= nowMs;
  }

  /**
   * Records the start of an fsync that covers everything written so far. Others may be in flight.
   * Returns the offset to pass to `flushed`.
   */
  startFlush(): number {
    this.#oldestMs.push(null);
    this.#coveredEndOffset = this.#writtenEndOffset;
    return this.#writtenEndOffset;
  }

  /**
   * Records that the oldest fsync in flight has succeeded, making everything below `endOffset`
   * durable.
   */
  flushed(endOffset: number): void {
    assert(this.#oldestMs.length > 1, "a flush must be started before it completes");
    this.#flushedEndOffset = endOffset;
    this.#oldestMs.shift();
    if (this.#unflushedEnds.length === 0) return;
    const keptIndex = this.#unflushedEnds.findIndex((end) => end > endOffset);
    this.#unflushedEnds = keptIndex === -1 ? [] : this.#unflushedEnds.slice(keptIndex);
  }

  /**
   * Treats everything from `endOffset` on as unflushed, such as the data that recovery found above
   * the recovery point.
   */
  markUnflushedFrom(endOffset: number, nowMs: number): void {
    this.#flushedEndOffset = Math.min(this.#flushedEndOffset, endOffset);
    this.#coveredEndOffset = Math.min(this.#coveredEndOffset, endOffset);
    if (this.#flushedEndOffset < this.#writtenEndOffset) this.#oldestMs[0] = nowMs;
  }

  /**
   * Whether at least flush.messages written messages are not covered by any fsync, completed or in
   * flight.
   */
  isFlushDue(): boolean {
    return this.#writtenEndOffset - this.#coveredEndOffset >= this.#flushMessages;
  }

  /**
   * Returns the offset up to which writes may be acknowledged: min(written, flushed +
   * flush.messages - 1), rounded down to a batch boundary. It falls back to the flushed offset
   * while an fsync is overdue under flush.ms. The value can therefore decrease, and the high
   * watermark must not follow it down.
   */
  safeEndOffset(nowMs: number): number {
    const oldestUnflushedMs = this.#flushMs === Infinity ? null : this.oldestUnflushedMs;
    if (oldestUnflushedMs !== null) {
      const unflushedMs = nowMs - oldestUnflushedMs;
      if (unflushedMs > STALE_INTERVALS * this.#flushMs) return this.#flushedEndOffset;
    }
    return this.maxSafeEndOffset;
  }

  /** The safe end offset while no fsync is overdue. */
  get maxSafeEndOffset(): number {
    if (!this.hasMessageLimit) return this.#writtenEndOffset;
    if (this.#unflushedEnds.length === 0) return this.#flushedEndOffset;
    const limit = this.#flushedEndOffset + this.#flushMessages - 1;
    return this.#unflushedEnds.findLast((end) => end <= limit) ?? this.#flushedEndOffset;
  }

  #keepsEnds(): boolean {
    return this.#flushMessages > 1 && this.hasMessageLimit;
  }
}

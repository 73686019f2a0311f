import type { Clock } from "../../base/clock.ts";
import type { DiskFile } from "../../base/disk.ts";
import { batchMaxTimestamp } from "../../protocol/records/batch.ts";
import type { ScanOptions } from "./batch-scanner.ts";
import type { CorruptRange } from "./corruption.ts";
import { scanSkippingCorruption } from "./resync.ts";

/** The extent of an inactive segment, and how much of it one step of its verification reads. */
interface VerificationStep extends Pick<ScanOptions, "endPosition" | "epochAt"> {
  /** The next segment's base offset. */
  readonly endOffset: number;
  /** The step ends with the first batch that starts this many bytes after the step's start. */
  readonly maxBytes: number;
}

/**
 * The max timestamp of a segment according to batches whose CRC this process has checked (rule
 * `verify-before-delete`). The time index cannot supply it: that file has no checksum, and a rebuilt
 * one lacks the timestamps of corrupt batches.
 */
export class SegmentVerification {
  /** The max timestamp of the batches seen so far, or -1 if none has one. */
  maxTimestampMs = -1;
  /** Size of the invalid bytes, such as zeros, that follow the batch with the last offset. */
  trailingBytes = 0;
  /** The position at which the scan continues, or null if no batch is left to read. */
  #next: { readonly startPosition: number; readonly minOffset: number } | null;

  /** A segment that starts empty needs no scan, because `add` sees all its batches. */
  constructor(baseOffset: number, startsEmpty: boolean) {
    this.#next = startsEmpty ? null : { startPosition: 0, minOffset: baseOffset };
  }

  get isComplete(): boolean {
    return this.#next === null;
  }

  /** Notes a valid batch of the segment. */
  add(bytes: Buffer, at: number): void {
    this.maxTimestampMs = Math.max(this.maxTimestampMs, batchMaxTimestamp(bytes, at));
  }

  /**
   * Scans the next part of the file. Passes the corrupt ranges to `onCorrupt` before they count as
   * scanned, and returns the number of bytes covered. Throws DiskError.
   */
  async step(
    dependencies: { readonly file: DiskFile; readonly clock: Clock },
    { maxBytes, ...limits }: VerificationStep,
    onCorrupt: (range: CorruptRange) => void,
  ): Promise<number> {
    const from = this.#next;
    if (from === null) return 0;
    const scan = await scanSkippingCorruption(
      dependencies,
      { checksCrc: true, readsAhead: true, durableOffset: limits.endOffset, ...from, ...limits },
      (bytes, at, position) => {
        this.add(bytes, at);
        return position - from.startPosition < maxBytes ? "continue" : "stop";
      },
    );
    for (const range of scan.corruptRanges) onCorrupt(range);
    const restBytes = limits.endPosition - scan.endPosition;
    if (scan.corruption !== null) this.trailingBytes = restBytes;
    // Retention and the cleaner may scan at the same time, and the slower one must not undo progress.
    if (this.#next === from) {
      const isAtEnd = restBytes === 0 || scan.corruption !== null;
      this.#next = isAtEnd ? null : { startPosition: scan.endPosition, minOffset: scan.nextOffset };
    }
    return scan.endPosition - from.startPosition;
  }
}

import {
  type AbortedTransaction,
  type Batch,
  splitBatches,
} from "../../../protocol/records/fetched-batches.ts";
import { isCorruptMessage } from "../../../protocol/errors/kafka-error.ts";
import type { Marker } from "../../api/records.ts";
import { decodeBatch, type DecodedRecord, MAX_BATCH_BYTES } from "./batches.ts";
import type { Direction } from "./cursor.ts";

/** The offsets that a scan may read. */
export interface Bounds {
  readonly logStartOffset: number;
  readonly lastStableOffset: number;
  /** The high watermark, or the last stable offset for `read_committed`. */
  readonly endOffset: number;
}

export interface ScanOptions {
  readonly partition: number;
  readonly direction: Direction;
  readonly bounds: Bounds;
  /** Within the bounds. */
  readonly startOffset: number;
  /** About how many records the page takes from this partition. */
  readonly expectedCount: number;
  readonly fetchBytes: number;
  readonly warn: (problem: string) => void;
}

/** The next fetch of a scan. It is meant to return the offsets from `fetchOffset` to `endOffset`. */
export interface FetchPlan {
  readonly fetchOffset: number;
  readonly endOffset: number;
  readonly maxBytes: number;
  /** Whether the offsets are below the last stable offset. Only there does a broker list aborted transactions. */
  readonly isStable: boolean;
}

/** One partition of a Fetch response. */
export interface Fetched {
  readonly records: Buffer;
  readonly abortedTransactions: readonly AbortedTransaction[];
  /** Whether the broker has no record in the planned range: it returned none although it had space for one. */
  readonly isEmpty: boolean;
}

export const MAX_FETCH_BYTES = 1024 * 1024;
/** A backward window is meant to take this many fetches, because its last one also returns batches that have been read. */
const WINDOW_FETCHES = 4;
const MAX_GROWTH = 4;

/**
 * Reads one partition in either direction, without I/O: the caller carries out each `plan`.
 *
 * Kafka reads only forward. To go backward, a scan fetches a window of offsets that ends at its position.
 * If that has far more bytes than expected, it tries a smaller window.
 */
export class PartitionScan {
  readonly partition: number;
  readonly #options: ScanOptions;
  readonly #isForward: boolean;
  /** Everything between the start offset and this one has been fetched. */
  #fetchedOffset: number;
  /** The offsets that the last fetch has added. A batch may extend beyond them. */
  #range = { from: 0, to: 0 };
  /** Fetched, but not decoded. The next is last. */
  #batches: Batch[] = [];
  /** Decoded, but not taken. The next is last. */
  #records: DecodedRecord[] = [];
  #windowCount: number;
  /** The batches that have been fetched of a window that is not complete, oldest first. */
  #window: Batch[] = [];
  #fetchBytes: number;
  #hasFailed = false;
  #newest: DecodedRecord | undefined;

  constructor(options: ScanOptions) {
    this.partition = options.partition;
    this.#options = options;
    this.#isForward = options.direction === "newer";
    this.#fetchedOffset = options.startOffset;
    this.#windowCount = options.expectedCount;
    this.#fetchBytes = options.fetchBytes;
  }

  /** The next record, if it has been decoded. */
  get head(): DecodedRecord | undefined {
    return this.#records.at(-1);
  }

  /** Everything between the start offset and this one has been taken or skipped. */
  get offset(): number {
    const head = this.head;
    const batch = this.#batches.at(-1);
    if (head !== undefined) return this.#isForward ? head.offset : head.offset + 1;
    if (batch === undefined) return this.#fetchedOffset;
    const { from, to } = this.#range;
    return this.#isForward ? Math.max(from, batch.baseOffset) : Math.min(to, batch.nextOffset);
  }

  /** The newest record below the offset at which a tail continues, if the scan has read one. */
  get newest(): DecodedRecord | undefined {
    return this.#newest;
  }

  /** The head, if it is a marker that the broker's list of aborted transactions does not cover. */
  get marker(): Marker | undefined {
    const { lastStableOffset } = this.#options.bounds;
    const { offset = -1, producerId = null, transaction } = this.head ?? {};
    if (offset < lastStableOffset || transaction?.endsWith("marker") !== true) return undefined;
    const outcome = transaction === "commit-marker" ? "committed" : "aborted";
    return { partition: this.partition, offset, producerId, outcome, lastStableOffset };
  }

  get hasAdvanced(): boolean {
    return this.offset !== this.#options.startOffset;
  }

  /** The step that must run before the scan has a head. */
  get need(): "decode" | "fetch" | "nothing" {
    if (this.head !== undefined) return "nothing";
    if (this.#batches.length > 0) return "decode";
    const { logStartOffset, endOffset } = this.#options.bounds;
    const isAtEnd = this.#fetchedOffset === (this.#isForward ? endOffset : logStartOffset);
    return isAtEnd || this.#hasFailed ? "nothing" : "fetch";
  }

  take(): void {
    const record = this.#records.pop();
    if (this.#isForward) this.#newest = record;
  }

  /** Returns the next fetch, which never crosses the last stable offset. */
  plan(): FetchPlan {
    const { logStartOffset, lastStableOffset, endOffset } = this.#options.bounds;
    const offset = this.#fetchedOffset;
    const maxBytes = this.#fetchBytes;
    if (this.#isForward) {
      const isStable = offset < lastStableOffset;
      const end = isStable ? lastStableOffset : endOffset;
      return { fetchOffset: offset, endOffset: end, maxBytes, isStable };
    }
    const isStable = offset <= lastStableOffset;
    const minOffset = isStable ? logStartOffset : lastStableOffset;
    const fetchOffset =
      this.#window.at(-1)?.nextOffset ?? Math.max(minOffset, offset - this.#windowCount);
    return { fetchOffset, endOffset: offset, maxBytes, isStable };
  }

  /** Accepts the response to the current `plan`. */
  onFetched({ records, abortedTransactions, isEmpty }: Fetched): void {
    const { fetchOffset, endOffset, isStable } = this.plan();
    const batches = splitBatches(records, isStable ? abortedTransactions : null);
    // Compaction can leave a range without any batch.
    const reachedOffset = isEmpty ? endOffset : batches.at(-1)?.nextOffset;
    if (reachedOffset === undefined) {
      this.#fetchBytes = Math.min(2 * this.#fetchBytes, MAX_FETCH_BYTES);
    } else if (reachedOffset <= fetchOffset) {
      this.fail("the broker returned records before the requested offset");
    } else if (this.#isForward) {
      this.#accept(batches, fetchOffset, Math.min(reachedOffset, endOffset));
    } else {
      this.#extendWindow(batches, fetchOffset, reachedOffset);
    }
  }

  /** Adds a response to the backward window. Accepts the window if it is complete, and sizes the next by its bytes. */
  #extendWindow(fetched: readonly Batch[], fetchOffset: number, reachedOffset: number): void {
    const endOffset = this.#fetchedOffset;
    const unread = fetched.filter(({ baseOffset }) => baseOffset < endOffset);
    const batches = [...this.#window.splice(0), ...unread];
    // The whole first batch counts, so that no later window fetches and decodes it again.
    const firstOffset = Math.min(fetchOffset, batches[0]?.baseOffset ?? Infinity);
    const sizeBytes = batches.reduce((sum, { bytes }) => sum + bytes.length, 0);
    const growth = (WINDOW_FETCHES * this.#fetchBytes) / sizeBytes;
    if (reachedOffset >= endOffset) {
      this.#accept(batches, Math.max(firstOffset, this.#options.bounds.logStartOffset), endOffset);
      this.#windowCount = Math.ceil(Math.min(growth, MAX_GROWTH) * (endOffset - firstOffset));
    } else if (growth > 1 / MAX_GROWTH) this.#window = batches;
    else this.#windowCount = Math.min(reachedOffset - firstOffset, endOffset - reachedOffset);
  }

  /** Ends the scan at its current offset. */
  fail(problem: string): void {
    this.#hasFailed = true;
    this.#options.warn(problem);
  }

  /** Decodes the next batch, and returns about how much memory that took. A corrupt batch is skipped. */
  decode(): number {
    const batch = this.#batches.pop();
    if (batch === undefined) return 0;
    try {
      const { records, sizeBytes } = decodeBatch(batch);
      const { from, to } = this.#range;
      this.#records = records.filter(({ offset }) => offset >= from && offset < to);
      if (this.#isForward) this.#records.reverse();
      else this.#newest ??= this.head;
      return sizeBytes;
    } catch (error) {
      if (!isCorruptMessage(error)) throw error;
      this.#options.warn(`the batch at offset ${batch.baseOffset} was skipped. ${error.message}`);
      return MAX_BATCH_BYTES;
    }
  }

  #accept(batches: readonly Batch[], from: number, to: number): void {
    this.#range = { from, to };
    this.#batches = batches.filter(({ baseOffset }) => baseOffset < to);
    if (this.#isForward) this.#batches.reverse();
    this.#fetchedOffset = this.#isForward ? to : from;
  }
}

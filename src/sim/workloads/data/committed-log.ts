import { batchSizeBytes } from "../../../protocol/records/batch.ts";
import { decompressSync } from "../../../protocol/records/compression.ts";
import { batchBody, iterateBatchRecords } from "../../../protocol/records/record.ts";
import { identify } from "../../clients/recorder.ts";
import type { ShadowBatch } from "./shadow-log.ts";

const MAX_DECOMPRESSED_BYTES = 1_000_000;

/** A record as the checks see it. The timestamp is the record's own, not that of its batch header. */
export interface CheckedRecord {
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: string | null;
  readonly isTombstone: boolean;
  /** Covers the key, value, headers and timestamp. */
  readonly digest: string;
}

/**
 * Everything that was ever committed to a partition, as its leaders appended it. Retention and
 * compaction do not change it, so replicas and consumers are checked against it.
 */
export class CommittedLog {
  readonly #batches: ShadowBatch[] = [];
  /** The size of all batches before each batch, and then the total size. */
  readonly #positions = [0];
  /** The records, indexed by offset. Decoding is slow, so it happens on demand. */
  readonly #records: CheckedRecord[] = [];
  readonly #latestOffsets = new Map<string | null, number>();
  #decodedCount = 0;

  get endOffset(): number {
    return this.#batches.at(-1)?.nextOffset ?? 0;
  }

  /** Adds the batch, and those before it that were not committed yet. */
  commit(last: ShadowBatch): void {
    for (const batch of this.#uncommitted(last).toReversed()) {
      this.#batches.push(batch);
      this.#positions.push((this.#positions.at(-1) ?? 0) + batch.bytes.length);
    }
  }

  /** The batches that lie entirely in the range. */
  batchesBetween(offset: number, endOffset: number): readonly ShadowBatch[] {
    return this.#batches.slice(this.#indexOf(offset), this.#indexOf(endOffset));
  }

  /** The size of a log that starts with the batch containing `offset` and ends with `last`. */
  bytesFrom(offset: number, last: ShadowBatch | null): number {
    const committed = (this.#positions.at(-1) ?? 0) - (this.#positions[this.#indexOf(offset)] ?? 0);
    return this.#uncommitted(last).reduce((sum, { bytes }) => sum + bytes.length, committed);
  }

  /** The record at `offset`, or undefined if none is committed there. */
  recordAt(offset: number): CheckedRecord | undefined {
    this.#decode();
    return this.#records[offset];
  }

  /** Whether a later committed record has the same key. */
  isSuperseded({ key, offset }: CheckedRecord): boolean {
    this.#decode();
    return (this.#latestOffsets.get(key) ?? offset) > offset;
  }

  /** The uncommitted batches of the log that ends with `last`, newest first. */
  #uncommitted(last: ShadowBatch | null): ShadowBatch[] {
    const { endOffset } = this;
    const batches: ShadowBatch[] = [];
    for (let batch = last; batch !== null && batch.baseOffset >= endOffset; batch = batch.previous)
      batches.push(batch);
    return batches;
  }

  /** The index of the batch that contains `offset`, or the number of batches if there is none. */
  #indexOf(offset: number): number {
    let [low, high] = [0, this.#batches.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#batches[middle]?.nextOffset ?? 0) > offset) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  #decode(): void {
    if (this.#decodedCount === this.#batches.length) return;
    for (const { bytes } of this.#batches.slice(this.#decodedCount)) {
      for (const record of decodeRecords(bytes)) {
        this.#records[record.offset] = record;
        this.#latestOffsets.set(record.key, record.offset);
      }
    }
    this.#decodedCount = this.#batches.length;
  }
}

/** Decodes the records of complete batches. */
export function decodeRecords(bytes: Buffer): CheckedRecord[] {
  const records: CheckedRecord[] = [];
  for (let at = 0; at < bytes.length; at += batchSizeBytes(bytes, at)) {
    const { type, body } = batchBody(bytes, at);
    const decompressed = decompressSync(type, body, MAX_DECOMPRESSED_BYTES);
    for (const record of iterateBatchRecords(bytes, at, decompressed)) {
      records.push({
        offset: record.offset,
        timestampMs: Number(record.timestamp),
        key: record.key?.toString("latin1") ?? null,
        isTombstone: record.value === null,
        digest: identify(record).digest,
      });
    }
  }
  return records;
}

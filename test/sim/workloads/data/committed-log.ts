import {
  batchProducerId,
  batchSizeBytes,
  isControl,
  isTransactional,
} from "../../../../src/protocol/records/batch.ts";
import { decompressSync } from "../../../../src/protocol/records/compression.ts";
import { batchBody, iterateBatchRecords } from "../../../../src/protocol/records/record.ts";
import { readEndMarker } from "../../../../src/storage/format/end-marker.ts";
import { identify } from "../../../../src/sim/clients/recorder.ts";
import type { ShadowBatch } from "./shadow-log.ts";

const MAX_DECOMPRESSED_BYTES = 1_000_000;

/** A record as the checks see it. The timestamp is the record's own, not that of its batch header. */
export interface CheckedRecord {
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: string | null;
  /** Null in a tombstone. */
  readonly value: Buffer | null;
  /** Covers the key, value, headers and timestamp. */
  readonly digest: string;
}

/** A producer's transactional records in one partition, up to its next marker. */
export interface LoggedTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
  readonly records: CheckedRecord[];
  outcome: "open" | "commit" | "abort";
  markerOffset: number | null;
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
  readonly #markerOffsets = new Set<number>();
  /** By the offset of each of their records and of their marker. */
  readonly #transactions = new Map<number, LoggedTransaction>();
  readonly #openTransactions = new Map<number, LoggedTransaction>();
  #decodedCount = 0;

  get endOffset(): number {
    return this.#batches.at(-1)?.nextOffset ?? 0;
  }

  /** The transactions without a committed marker, by producer id, oldest first. */
  get openTransactions(): ReadonlyMap<number, LoggedTransaction> {
    this.#decode();
    return this.#openTransactions;
  }

  get lastStableOffset(): number {
    const [oldest] = this.openTransactions.values();
    return oldest?.firstOffset ?? this.endOffset;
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

  /** The transaction that the record at `offset` belongs to, or that the marker there ends. */
  transactionAt(offset: number): LoggedTransaction | undefined {
    this.#decode();
    return this.#transactions.get(offset);
  }

  isMarker(offset: number): boolean {
    this.#decode();
    return this.#markerOffsets.has(offset);
  }

  /** Whether a read_committed consumer receives the record: it is no marker, and not aborted or open. */
  isVisible(offset: number): boolean {
    const { outcome = "commit" } = this.transactionAt(offset) ?? {};
    return outcome === "commit" && !this.isMarker(offset);
  }

  /** Whether a later visible record has the same key. */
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
    let low = 0;
    let high = this.#batches.length;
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
        if (isControl(bytes)) this.#endTransaction(bytes, record.offset);
        else if (isTransactional(bytes)) this.#addToTransaction(batchProducerId(bytes), record);
        else this.#makeVisible(record);
      }
    }
    this.#decodedCount = this.#batches.length;
  }

  #addToTransaction(producerId: number, record: CheckedRecord): void {
    const transaction = this.#openTransactions.get(producerId) ?? {
      producerId,
      firstOffset: record.offset,
      records: [],
      outcome: "open",
      markerOffset: null,
    };
    transaction.records.push(record);
    this.#openTransactions.set(producerId, transaction);
    this.#transactions.set(record.offset, transaction);
  }

  #endTransaction(marker: Buffer, offset: number): void {
    this.#markerOffsets.add(offset);
    const transaction = this.#openTransactions.get(batchProducerId(marker));
    if (transaction === undefined) return;
    this.#openTransactions.delete(transaction.producerId);
    this.#transactions.set(offset, transaction);
    transaction.markerOffset = offset;
    transaction.outcome = readEndMarker(marker, 0)?.isAbort === true ? "abort" : "commit";
    if (transaction.outcome === "abort") return;
    for (const record of transaction.records) this.#makeVisible(record);
  }

  #makeVisible({ key, offset }: CheckedRecord): void {
    this.#latestOffsets.set(key, Math.max(offset, this.#latestOffsets.get(key) ?? 0));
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
        value: record.value,
        digest: identify(record).digest,
      });
    }
  }
  return records;
}

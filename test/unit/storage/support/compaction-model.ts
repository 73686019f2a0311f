import type { CompressionType } from "../../../../src/base/offload.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";

/**
 * Producer ids in the model: one non-idempotent, one idempotent, and transactional ones from
 * TRANSACTIONAL up.
 */
export const PLAIN = 0;
export const IDEMPOTENT = 1;
export const TRANSACTIONAL = 2;
/** Number of batches per producer whose retries must be detected. */
const RETAINED_BATCH_COUNT = 5;

export interface ModelRecord {
  readonly offset: number;
  readonly key: string;
  readonly value: string | null;
  readonly timestamp: number;
  /** The value of the record's only header. */
  readonly header: string;
}

export interface ModelBatch {
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly producerId: number;
  readonly baseSequence: number;
  readonly codec: CompressionType;
  /** The records of a data batch. Empty for a marker. */
  readonly records: readonly ModelRecord[];
  /** For a marker, whether it commits. Null for a data batch. */
  readonly commits: boolean | null;
  /** Wall clock time of the append. */
  readonly appendedMs: number;
}

interface Transaction {
  readonly producerId: number;
  readonly data: readonly ModelBatch[];
  readonly marker: ModelBatch | null;
}

/**
 * A model of a compacted log: a list of everything appended, with the expectations that follow from
 * it.
 */
export class CompactionModel {
  #batches: readonly ModelBatch[] = [];
  /**
   * Batches that became their producer's last only because a power loss removed later ones.
   * Compaction may already have dropped them.
   */
  readonly #lastAfterLoss = new Set<ModelBatch>();

  get batches(): readonly ModelBatch[] {
    return this.#batches;
  }

  get records(): readonly ModelRecord[] {
    return this.#batches.flatMap(({ records }) => records);
  }

  add(batch: ModelBatch): void {
    this.#batches = [...this.#batches, batch];
  }

  /** Drops the batches that a crash lost, so that the model ends at `endOffset`. */
  truncateTo(endOffset: number): void {
    const lost = this.#batches.filter(({ lastOffset }) => lastOffset >= endOffset);
    this.#batches = this.#batches.filter(({ lastOffset }) => lastOffset < endOffset);
    for (const { producerId } of lost) {
      const last = this.dataOf(producerId).at(-1);
      if (last !== undefined) this.#lastAfterLoss.add(last);
    }
  }

  dataOf(producerId: number): readonly ModelBatch[] {
    return this.#batches.filter((each) => each.producerId === producerId && each.commits === null);
  }

  nextSequence(producerId: number): number {
    const last = this.dataOf(producerId).at(-1);
    return producerId === PLAIN || last === undefined ? 0 : last.baseSequence + last.records.length;
  }

  hasOpenTransaction(producerId: number): boolean {
    return this.transactions().some(
      (each) => each.producerId === producerId && each.marker === null,
    );
  }

  transactions(): readonly Transaction[] {
    const open = new Map<number, ModelBatch[]>();
    const ended: Transaction[] = [];
    for (const batch of this.#batches) {
      const { producerId, commits } = batch;
      if (producerId < TRANSACTIONAL) continue;
      const data = open.get(producerId) ?? [];
      if (commits === null) open.set(producerId, [...data, batch]);
      else {
        ended.push({ producerId, data, marker: batch });
        open.delete(producerId);
      }
    }
    return [
      ...ended,
      ...[...open].map(([producerId, data]) => ({ producerId, data, marker: null })),
    ];
  }

  /** Returns the first offset of the oldest open transaction, or null. */
  firstUnstableOffset(): number | null {
    const undecided = this.transactions().filter(({ marker }) => marker === null);
    const offsets = undecided.flatMap(({ data }) => data[0]?.baseOffset ?? []);
    return offsets.length === 0 ? null : Math.min(...offsets);
  }

  abortedOffsets(): ReadonlySet<number> {
    const aborted = this.transactions().filter(({ marker }) => marker?.commits === false);
    const batches = aborted.flatMap(({ data }) => data);
    return new Set(batches.flatMap(({ records }) => records.map(({ offset }) => offset)));
  }

  /**
   * Returns the batches that compaction must keep, even if empty, because their producer may retry
   * them.
   */
  retainedBatches(): readonly ModelBatch[] {
    return [IDEMPOTENT, TRANSACTIONAL, TRANSACTIONAL + 1].flatMap((producerId) => {
      const own = this.dataOf(producerId);
      const last = own.at(-1);
      if (last === undefined || this.#lastAfterLoss.has(last)) return [];
      return [last];
    });
  }

  /**
   * Returns the producer's batches whose retries must be detected as duplicates after any crash.
   */
  retryableBatches(producerId: number): readonly ModelBatch[] {
    return this.dataOf(producerId).slice(-RETAINED_BATCH_COUNT);
  }
}

export function encodeData(batch: ModelBatch): Buffer {
  const { producerId, baseSequence, codec } = batch;
  return buildBatch({
    records: batch.records.map(({ key, value, timestamp, header }) => ({
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
      timestamp,
      headers: [{ key: "header", value: Buffer.from(header) }],
    })),
    timestampMs: 0,
    compression: codec,
    ...(producerId === PLAIN ? {} : { producerId, producerEpoch: 0, baseSequence }),
    isTransactional: producerId >= TRANSACTIONAL,
  });
}

export function encodeMarker(producerId: number, commits: boolean): Buffer {
  return buildBatch({
    records: [{ key: Buffer.from([0, 0, 0, commits ? 1 : 0]), value: Buffer.alloc(6) }],
    timestampMs: 1_000_000,
    producerId,
    producerEpoch: 0,
    isControl: true,
    isTransactional: true,
  });
}

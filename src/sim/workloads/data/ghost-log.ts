import {
  batchBaseOffset,
  batchCrc,
  batchLeaderEpoch,
  batchNextOffset,
} from "../../../protocol/records/batch.ts";

/** One batch of a partition, the same object wherever it lies. Equal last batches mean equal logs before them. */
export interface GhostBatch {
  readonly baseOffset: number;
  readonly nextOffset: number;
  readonly leaderEpoch: number;
  readonly crc: number;
  /** null: nobody knows, as a log begins here. */
  previous: GhostBatch | null;
}

/** All batches that replicas of a partition have ever been given. */
export class GhostBatches {
  readonly #byOffset = new Map<number, GhostBatch[]>();

  /** The batch as it is known; `problem` says what contradicts it. */
  note(
    bytes: Buffer,
    previous: GhostBatch | null,
  ): { readonly batch: GhostBatch; readonly problem: string | null } {
    const baseOffset = batchBaseOffset(bytes);
    const leaderEpoch = batchLeaderEpoch(bytes);
    const crc = batchCrc(bytes);
    const known = this.#byOffset.get(baseOffset) ?? [];
    const found = known.find((batch) => batch.leaderEpoch === leaderEpoch);
    if (found === undefined) {
      const nextOffset = batchNextOffset(bytes);
      const batch = { baseOffset, nextOffset, leaderEpoch, crc, previous };
      known.push(batch);
      this.#byOffset.set(baseOffset, known);
      return { batch, problem: null };
    }
    const isSame = found.crc === crc;
    const isBehindSame =
      previous === null || found.previous === null || found.previous === previous;
    found.previous ??= previous;
    if (isSame && isBehindSame) return { batch: found, problem: null };
    const what = isSame ? "comes behind another batch" : "has other bytes";
    return { batch: found, problem: `${baseOffset}/${leaderEpoch} ${what}` };
  }

  /** It was never written, and nobody else has heard of it. */
  forget({ baseOffset, leaderEpoch }: GhostBatch): void {
    const known = this.#byOffset.get(baseOffset) ?? [];
    this.#byOffset.set(
      baseOffset,
      known.filter((batch) => batch.leaderEpoch !== leaderEpoch),
    );
  }
}

/** What one replica's log holds, as its calls tell. */
export class GhostLog {
  #batches: GhostBatch[] = [];
  #startOffset = 0;
  /** What it has said to be safe: no crash may take that, with the settings of the run. */
  promisedOffset = 0;

  get endOffset(): number {
    return this.#batches.at(-1)?.nextOffset ?? this.#startOffset;
  }

  get last(): GhostBatch | null {
    return this.#batches.at(-1) ?? null;
  }

  push(batch: GhostBatch): void {
    this.#batches.push(batch);
  }

  /** Without what reaches beyond the offset, which is returned. */
  cutTo(endOffset: number): readonly GhostBatch[] {
    let count = this.#batches.length;
    while (count > 0 && (this.#batches[count - 1]?.nextOffset ?? 0) > endOffset) count -= 1;
    this.promisedOffset = Math.min(this.promisedOffset, endOffset);
    return this.#batches.splice(count);
  }

  /** Empty, and goes on there. */
  beginAt(offset: number): void {
    this.#batches = [];
    this.#startOffset = offset;
  }

  /** The batch that ends there; null: there is none. */
  endingAt(offset: number): GhostBatch | null {
    // Nearly always it is one of the last.
    for (let index = this.#batches.length - 1; index >= 0; index -= 1) {
      const batch = this.#batches[index];
      if (batch === undefined || batch.nextOffset < offset) return null;
      if (batch.nextOffset === offset) return batch;
    }
    return null;
  }

  /** Whether it has the batch, and so all before it. What lies below its start is taken for granted. */
  has(batch: GhostBatch): boolean {
    if (this.endingAt(batch.nextOffset) === batch) return true;
    return batch.nextOffset <= (this.#batches[0]?.baseOffset ?? this.#startOffset);
  }
}

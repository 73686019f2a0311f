import {
  batchBaseOffset,
  batchCrc,
  batchLeaderEpoch,
  batchNextOffset,
} from "../../../../src/protocol/records/batch.ts";

/**
 * One batch of a partition. All shadow logs that contain the batch share this object, so two logs
 * with the same last batch are equal up to it.
 */
export interface ShadowBatch {
  readonly baseOffset: number;
  readonly nextOffset: number;
  readonly leaderEpoch: number;
  /** The batch as its leader appended it. */
  readonly bytes: Buffer;
  /** The preceding batch, or null if every log seen with this batch starts with it. */
  previous: ShadowBatch | null;
}

/**
 * All batches ever appended to any replica of a partition, one object per base offset and leader
 * epoch.
 */
export class ShadowBatches {
  readonly #byOffset = new Map<number, ShadowBatch[]>();

  /**
   * Returns the shared object for a batch, creating it if it is new. `problem` describes any
   * conflict with an earlier batch of the same offset and epoch (invariant `replica-log-matching`).
   */
  intern(
    bytes: Buffer,
    previous: ShadowBatch | null,
  ): { readonly batch: ShadowBatch; readonly problem: string | null } {
    const baseOffset = batchBaseOffset(bytes);
    const leaderEpoch = batchLeaderEpoch(bytes);
    const known = this.#byOffset.get(baseOffset) ?? [];
    const found = known.find((batch) => batch.leaderEpoch === leaderEpoch);
    if (found === undefined) {
      const nextOffset = batchNextOffset(bytes);
      const batch = { baseOffset, nextOffset, leaderEpoch, bytes: Buffer.from(bytes), previous };
      known.push(batch);
      this.#byOffset.set(baseOffset, known);
      return { batch, problem: null };
    }
    const isSame = batchCrc(found.bytes) === batchCrc(bytes);
    const hasSamePredecessor =
      previous === null || found.previous === null || found.previous === previous;
    found.previous ??= previous;
    if (isSame && hasSamePredecessor) return { batch: found, problem: null };
    const what = isSame
      ? "follows a different batch than on another replica"
      : "has different bytes than on another replica";
    return { batch: found, problem: `${baseOffset}/${leaderEpoch} ${what}` };
  }

  /** Forgets a batch that was rolled back before it was written or replicated. */
  forget({ baseOffset, leaderEpoch }: ShadowBatch): void {
    const known = this.#byOffset.get(baseOffset) ?? [];
    this.#byOffset.set(
      baseOffset,
      known.filter((batch) => batch.leaderEpoch !== leaderEpoch),
    );
  }
}

/**
 * A model of one replica's log, kept up to date by observing the calls to the real log. It outlives
 * the process, so recovery can be checked against it.
 */
export class ShadowLog {
  #batches: ShadowBatch[] = [];
  #startOffset = 0;
  /**
   * The offset up to which the replica must keep its log through any crash, given the run's config.
   */
  mustKeepOffset = 0;
  /** Whether the replica has lost files since it last opened its log. */
  hasLostFiles = false;
  /**
   * Whether files were removed or corrupted while the broker ran, and may still be. Later appends can
   * then be lost too, because they go to a removed file or follow a corrupt batch.
   */
  hasBadFiles = false;
  /** The end of the records that the replica has held while flush.messages was above 1. */
  unflushedEndOffset = 0;
  /** The batches that the replica had when it lost files. */
  readonly #beforeLoss = new Set<ShadowBatch>();

  get endOffset(): number {
    return this.#batches.at(-1)?.nextOffset ?? this.#startOffset;
  }

  get last(): ShadowBatch | null {
    return this.#batches.at(-1) ?? null;
  }

  push(batch: ShadowBatch): void {
    this.#batches.push(batch);
    if (this.hasBadFiles) this.#beforeLoss.add(batch);
  }

  /** Removes and returns the batches that end after `endOffset`. */
  truncateTo(endOffset: number): readonly ShadowBatch[] {
    let count = this.#batches.length;
    while (count > 0 && (this.#batches[count - 1]?.nextOffset ?? 0) > endOffset) count -= 1;
    this.mustKeepOffset = Math.min(this.mustKeepOffset, endOffset);
    return this.#batches.splice(count);
  }

  /** Requires the replica to keep a committed batch, unless it has already lost it with its files. */
  keep(batch: ShadowBatch): void {
    if (this.hasLostFiles || this.hasBadFiles || !this.has(batch)) return;
    this.mustKeepOffset = Math.max(this.mustKeepOffset, batch.nextOffset);
  }

  onFilesLost(): void {
    this.hasLostFiles = true;
    this.mustKeepOffset = 0;
    for (const batch of this.#batches) this.#beforeLoss.add(batch);
  }

  /**
   * Whether the log has the batch, or had it until files were lost. A leader or controller that does
   * not know of the loss yet may rely on the replica's earlier progress.
   */
  hasReceived(batch: ShadowBatch): boolean {
    return this.has(batch) || this.#beforeLoss.has(batch);
  }

  /** Empties the log and restarts it at `offset`. */
  beginAt(offset: number): void {
    this.#batches = [];
    this.#startOffset = offset;
  }

  /** The batch whose next offset is `offset`, or null if there is none. */
  endingAt(offset: number): ShadowBatch | null {
    // Search backwards: it is almost always one of the last batches.
    for (let index = this.#batches.length - 1; index >= 0; index -= 1) {
      const batch = this.#batches[index];
      if (batch === undefined || batch.nextOffset < offset) return null;
      if (batch.nextOffset === offset) return batch;
    }
    return null;
  }

  /**
   * Whether the log contains the batch, and therefore all earlier ones. Batches below the log start
   * offset count as present.
   */
  has(batch: ShadowBatch): boolean {
    if (this.endingAt(batch.nextOffset) === batch) return true;
    return batch.nextOffset <= (this.#batches[0]?.baseOffset ?? this.#startOffset);
  }
}

import { assert } from "../../base/assert.ts";
import type { EpochStart } from "./checkpoint.ts";

/** Kafka's UNDEFINED_EPOCH and UNDEFINED_EPOCH_OFFSET. */
const UNDEFINED = { leaderEpoch: -1, endOffset: -1 } as const;

/**
 * The leader epoch cache: the start offset of each leader epoch in a log (KIP-101). The batches are
 * the source of truth. After a crash, the checkpoint file may list epochs whose batches were lost, so
 * recovery rebuilds the entries above the recovery point.
 */
export class LeaderEpochs {
  /** Invariant: epochs and start offsets strictly increase. */
  readonly #entries: EpochStart[];
  #isDirty = false;

  constructor(entries: readonly EpochStart[] = []) {
    this.#entries = [...entries];
  }

  get entries(): readonly EpochStart[] {
    return this.#entries;
  }

  /** The latest leader epoch in the log, or -1 if there is none. */
  get latestEpoch(): number {
    return this.#entries.at(-1)?.epoch ?? -1;
  }

  /** Whether the entries have changed since the checkpoint file was last written. */
  get isDirty(): boolean {
    return this.#isDirty;
  }

  markWritten(): void {
    this.#isDirty = false;
  }

  markDirty(): void {
    this.#isDirty = true;
  }

  /**
   * Records that a batch of `epoch` starts at `startOffset`. Does nothing unless the epoch is new.
   */
  assign(epoch: number, startOffset: number): void {
    if (epoch === this.latestEpoch || epoch < 0) return;
    assert(epoch > this.latestEpoch, "leader epochs must not decrease", () => ({
      epoch,
      latestEpoch: this.latestEpoch,
    }));
    this.#entries.push({ epoch, startOffset });
    this.#isDirty = true;
  }

  /** Like `assign`, for a batch anywhere in the log. It may add an epoch or move its start down. */
  insert({ epoch, startOffset }: EpochStart): void {
    if (epoch <= this.epochAt(startOffset)) return;
    const later = this.#entries.filter((entry) => entry.epoch > epoch);
    this.truncateFromEnd(startOffset);
    this.assign(epoch, startOffset);
    for (const entry of later) this.assign(entry.epoch, entry.startOffset);
  }

  /** Removes the entries that start at or after `endOffset`. */
  truncateFromEnd(endOffset: number): void {
    while ((this.#entries.at(-1)?.startOffset ?? -1) >= endOffset) {
      this.#entries.pop();
      this.#isDirty = true;
    }
  }

  /**
   * Removes the epochs that end at or before `startOffset`, and moves the start of the first
   * remaining one up to it.
   */
  truncateFromStart(startOffset: number): void {
    const index = this.#entries.findLastIndex((entry) => entry.startOffset <= startOffset);
    const first = this.#entries[index];
    if (first === undefined || (index === 0 && first.startOffset === startOffset)) return;
    this.#entries.splice(0, index + 1, { epoch: first.epoch, startOffset });
    this.#isDirty = true;
  }

  /** Returns the leader epoch that contains the offset, or -1 if it is unknown. */
  epochAt(offset: number): number {
    return this.#entries.findLast((entry) => entry.startOffset <= offset)?.epoch ?? -1;
  }

  /**
   * Computes the OffsetForLeaderEpoch result: the largest epoch at or below `epoch` that has
   * batches, and the start offset of the following epoch (the log end offset for the latest epoch).
   * Both are -1 if `epoch` is newer than all known epochs or the cache is empty.
   */
  endOffsetFor(epoch: number, logEndOffset: number): { leaderEpoch: number; endOffset: number } {
    if (epoch < 0 || epoch > this.latestEpoch) return UNDEFINED;
    if (epoch === this.latestEpoch) return { leaderEpoch: epoch, endOffset: logEndOffset };
    const nextIndex = this.#entries.findIndex((entry) => entry.epoch > epoch);
    const next = this.#entries[nextIndex];
    if (next === undefined) return UNDEFINED;
    const leaderEpoch = this.#entries[nextIndex - 1]?.epoch ?? epoch;
    return { leaderEpoch, endOffset: next.startOffset };
  }
}

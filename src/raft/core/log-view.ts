import { assert, must } from "../../base/assert.ts";
import type { EpochStart } from "../../storage/format/checkpoint.ts";
import { LeaderEpochs } from "../../storage/format/leader-epochs.ts";
import type { SnapshotId } from "./messages.ts";
import type { VoterSet } from "./voters.ts";

/** A leader epoch and the offset at which it ends in a log, exclusive. */
export interface EpochEnd {
  readonly epoch: number;
  readonly endOffset: number;
}

/**
 * A voter set and the log end offset from which it applies. Its Voters record is at `endOffset -
 * 1`.
 */
export interface VotersAt {
  readonly endOffset: number;
  readonly voters: VoterSet;
}

/** The id of the empty snapshot at offset 0, used for a log that is complete from the beginning. */
export const LOG_BEGINNING: SnapshotId = { endOffset: 0, epoch: 0 };

/** The state of the metadata log at startup, from which the core builds its LogView. */
export interface RecoveredLog {
  /** The id of the snapshot at whose end offset the log starts. */
  readonly start: SnapshotId;
  /**
   * The newest snapshot, at or after `start`. Unless it is `start`, its last record is in the log.
   */
  readonly newestSnapshot: SnapshotId;
  readonly endOffset: number;
  readonly flushedEndOffset: number;
  readonly epochs: readonly EpochStart[];
  /** The voter sets in ascending offset order. The first one applies at the start of the log. */
  readonly voterHistory: readonly VotersAt[];
}

/**
 * The Raft core's in-memory model of the log: its start, end and fsynced offsets, its leader epochs
 * and its voter history. Appends and truncations apply here immediately, and the driver repeats
 * them on disk in the same order.
 */
export class LogView {
  #epochs: LeaderEpochs;
  /** Invariant: start <= newestSnapshot <= endOffset. */
  #start: SnapshotId;
  #newestSnapshot: SnapshotId;
  #endOffset: number;
  /** Invariant: flushedEndOffset <= endOffset. */
  #flushedEndOffset: number;
  /**
   * The voter sets in ascending offset order. Never empty: the first one applies at the start of
   * the log.
   */
  #voterHistory: readonly VotersAt[];

  /**
   * Builds the view of a recovered log. Records beyond its `flushedEndOffset` count only once they
   * are fsynced.
   */
  constructor(recovered: RecoveredLog) {
    const { start, newestSnapshot, endOffset, voterHistory } = recovered;
    assert(
      start.endOffset <= newestSnapshot.endOffset,
      "Log starts after its newest snapshot (snapshot-matches-log)",
    );
    assert(newestSnapshot.endOffset <= endOffset, "Log ends before its newest snapshot");
    assert(
      (voterHistory[0]?.endOffset ?? Infinity) <= start.endOffset,
      "No voter set at the log start",
    );
    this.#epochs = epochsFrom(start, recovered.epochs);
    this.#start = start;
    this.#newestSnapshot = newestSnapshot;
    this.#endOffset = endOffset;
    this.#flushedEndOffset = recovered.flushedEndOffset;
    this.#voterHistory = voterHistory;
  }

  /** The log start offset, with the epoch of the record before it. */
  get start(): SnapshotId {
    return this.#start;
  }

  get newestSnapshot(): SnapshotId {
    return this.#newestSnapshot;
  }

  get endOffset(): number {
    return this.#endOffset;
  }

  get flushedEndOffset(): number {
    return this.#flushedEndOffset;
  }

  get isFlushed(): boolean {
    return this.#flushedEndOffset === this.#endOffset;
  }

  /** The epoch of the last record, or 0 if there is none. */
  get lastEpoch(): number {
    return Math.max(0, this.#epochs.latestEpoch);
  }

  /** The voter set of the last Voters record, committed or not (KIP-853). */
  get voters(): VoterSet {
    return this.#lastVoters.voters;
  }

  /**
   * The offset after the last Voters record. It must be committed before the next voter change
   * (invariant `single-voter-change`).
   */
  get votersEndOffset(): number {
    return this.#lastVoters.endOffset;
  }

  /**
   * The voter set before the last Voters record, or null if that record is before the log start and
   * so is committed.
   */
  get previousVoters(): VoterSet | null {
    return this.#voterHistory.at(-2)?.voters ?? null;
  }

  /** Returns the voter set in effect at `endOffset`, which a snapshot ending there must include. */
  votersAt(endOffset: number): VoterSet {
    assert(endOffset >= this.#start.endOffset, "Offset is below the log start");
    const found = this.#voterHistory.findLast((entry) => entry.endOffset <= endOffset);
    return must(found, "No voter set at the log start").voters;
  }

  /**
   * Records an appended batch. `voters` is the new voter set if the batch contains a Voters record.
   */
  append(leaderEpoch: number, endOffset: number, voters: VoterSet | null = null): void {
    assert(endOffset > this.#endOffset, "Append does not advance the log end offset");
    this.#epochs.assign(leaderEpoch, this.#endOffset);
    this.#endOffset = endOffset;
    if (voters !== null) this.#voterHistory = [...this.#voterHistory, { endOffset, voters }];
  }

  flushed(endOffset: number): void {
    assert(endOffset <= this.#endOffset, "Flushed offset is beyond the log end");
    this.#flushedEndOffset = Math.max(this.#flushedEndOffset, endOffset);
  }

  /**
   * Truncates the log. It must be fully fsynced, because the completion of an fsync in flight could
   * be mistaken for one that covers the replacement records.
   */
  truncateTo(endOffset: number): void {
    assert(
      endOffset < this.#endOffset && this.isFlushed,
      "Truncation needs a fully fsynced log and an offset below its end",
    );
    assert(
      endOffset >= this.#newestSnapshot.endOffset,
      "Truncation would remove snapshotted records (no-committed-metadata-truncation)",
    );
    this.#epochs.truncateFromEnd(endOffset);
    this.#voterHistory = this.#voterHistory.filter((entry) => entry.endOffset <= endOffset);
    this.#endOffset = endOffset;
    this.#flushedEndOffset = endOffset;
  }

  snapshotTaken(id: SnapshotId): void {
    assert(id.endOffset <= this.#endOffset, "Snapshot ends beyond the log end");
    this.#newestSnapshot = id;
  }

  /** Advances the log start to the end of a local snapshot. */
  startAt(id: SnapshotId): void {
    assert(
      id.endOffset <= this.#newestSnapshot.endOffset,
      "Log would start after its newest snapshot (snapshot-matches-log)",
    );
    const voters = this.votersAt(id.endOffset);
    const later = this.#voterHistory.filter((entry) => entry.endOffset > id.endOffset);
    this.#voterHistory = [{ endOffset: id.endOffset, voters }, ...later];
    this.#epochs = epochsFrom(id, this.#epochs.entries);
    this.#start = id;
  }

  /**
   * Empties the log and restarts it at the end of a snapshot fetched from the leader. The new
   * offset counts as fsynced only after `flushed`.
   */
  resetTo(id: SnapshotId, voters: VoterSet): void {
    assert(this.isFlushed, "Log was reset while it had unsynced records");
    // Until the reset completes, only the records before the old log start are certain to be
    // durable.
    this.#flushedEndOffset = this.#start.endOffset;
    this.#epochs = epochsFrom(id, []);
    this.#voterHistory = [{ endOffset: id.endOffset, voters }];
    this.#start = id;
    this.#newestSnapshot = id;
    this.#endOffset = id.endOffset;
  }

  /** Returns the epoch of the record before `endOffset`, which must not be below the log start. */
  epochBefore(endOffset: number): number {
    assert(endOffset >= this.#start.endOffset, "Offset is below the log start");
    return Math.max(0, this.#epochs.epochAt(endOffset - 1));
  }

  /** Returns the largest epoch at or below `epoch`, and its end offset in this log (KIP-101). */
  endOffsetFor(epoch: number): EpochEnd {
    if (epoch >= this.lastEpoch) return { epoch: this.lastEpoch, endOffset: this.#endOffset };
    const { leaderEpoch, endOffset } = this.#epochs.endOffsetFor(epoch, this.#endOffset);
    return { epoch: leaderEpoch, endOffset };
  }

  get #lastVoters(): VotersAt {
    return must(this.#voterHistory.at(-1), "No voter set at the log start");
  }
}

/**
 * Builds the epoch cache for a log that starts at a snapshot. The record before the log start is
 * assigned the snapshot's epoch.
 */
function epochsFrom(start: SnapshotId, epochs: readonly EpochStart[]): LeaderEpochs {
  if (start.endOffset === 0) return new LeaderEpochs(epochs);
  const first = { epoch: start.epoch, startOffset: start.endOffset - 1 };
  return new LeaderEpochs([first, ...epochs.filter(({ epoch }) => epoch > start.epoch)]);
}

import type { Timer } from "../../base/clock.ts";
import { DiskError, isOutOfSpace } from "../../base/disk.ts";
import type { Mailbox } from "../../base/mailbox.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { Log } from "../../storage/log/log.ts";
import type { RaftEvent } from "../core/events.ts";
import type { SnapshotId } from "../core/messages.ts";
import type { RaftNode } from "../core/node.ts";
import type { MetadataLogPorts } from "./metadata-log.ts";
import type { SnapshotStore, StoredSnapshot } from "./snapshot-store.ts";

export interface SnapshotConfig {
  /**
   * A snapshot is due after this many bytes of records
   * (metadata.log.max.record.bytes.between.snapshots).
   */
  readonly maxBytes: number;
  /**
   * A snapshot is due after this long, if there are new records
   * (metadata.log.max.snapshot.interval.ms). 0 disables the timer.
   */
  readonly maxIntervalMs: number;
}

/** Kafka's default snapshot thresholds. */
export const DEFAULT_SNAPSHOT_CONFIG: SnapshotConfig = {
  maxBytes: 20 * 1024 * 1024,
  maxIntervalMs: 3_600_000,
};

export interface SnapshotManagerDependencies extends MetadataLogPorts {
  readonly log: Log;
  readonly snapshots: SnapshotStore;
  /** Serializes this class's file operations with other writes in the log's directory. */
  readonly directoryWrites: Mailbox;
  /** Returns the Raft core, or null if it is halted. */
  readonly node: () => RaftNode | null;
  readonly step: (event: RaftEvent) => void;
  readonly onDiskFailure: (error: DiskError) => void;
}

/**
 * Manages the snapshot lifecycle for the Raft core: decides when one is due, writes it, deletes the
 * log prefix that it covers, and installs snapshots fetched from the leader.
 */
export class SnapshotManager {
  readonly #dependencies: SnapshotManagerDependencies;
  readonly #config: SnapshotConfig;
  #onDue: (() => void) | null = null;
  #timer: Timer | null = null;
  #newBytes = 0;
  #isTaking = false;
  /** A fetched snapshot that has been validated but not yet installed. */
  #loaded: StoredSnapshot | null = null;

  constructor(dependencies: SnapshotManagerDependencies, config: SnapshotConfig) {
    this.#dependencies = dependencies;
    this.#config = config;
  }

  /** Starts calling `onDue` whenever a snapshot is due. */
  start(onDue: () => void): void {
    this.#onDue = onDue;
    this.#arm();
  }

  close(): void {
    this.#onDue = null;
    this.#timer?.cancel();
  }

  /** Counts committed bytes passed to the state machine. Enough of them trigger a new snapshot. */
  onDelivered(sizeBytes: number): void {
    this.#newBytes += sizeBytes;
    if (this.#newBytes >= this.#config.maxBytes) this.request();
  }

  /**
   * Writes a snapshot of the state below `endOffset`. Returns false if it was skipped, superseded
   * or failed.
   */
  async take(endOffset: number, timestampMs: number, records: Iterable<Buffer>): Promise<boolean> {
    const { snapshots, directoryWrites } = this.#dependencies;
    const node = this.#dependencies.node();
    const id = this.#idAt(endOffset);
    if (this.#isTaking || node === null || id === null) return false;
    const snapshot = { id, head: { timestampMs, voters: node.votersAt(endOffset).all } };
    this.#isTaking = true;
    try {
      await snapshots.write(snapshot, records);
      // A snapshot fetched from the leader may have replaced the log in the meantime.
      const isKept = await directoryWrites.run(async () => {
        const isWanted = this.#idAt(endOffset)?.epoch === id.epoch;
        await (isWanted ? snapshots.keep(snapshot) : snapshots.discard(snapshot));
        return isWanted;
      });
      if (isKept) await this.#dropPrefix(id);
      return isKept;
    } catch (error) {
      if (error instanceof DiskError) await this.#onWriteFailed(snapshot, error);
      else if (!(error instanceof KafkaError)) throw error;
      return false;
    } finally {
      this.#isTaking = false;
    }
  }

  /** Returns the id for a snapshot ending at `endOffset`, or null if none is wanted there. */
  #idAt(endOffset: number): SnapshotId | null {
    const node = this.#dependencies.node();
    if (node === null) return null;
    const { newest, isNewestLost } = this.#dependencies.snapshots;
    if (isNewestLost && newest?.id.endOffset === endOffset) return { ...newest.id };
    return node.snapshotIdAt(endOffset);
  }

  /**
   * Handles a failed snapshot write. Running out of space does not fail the log: the partial file
   * is removed, and the next snapshot may fit.
   */
  async #onWriteFailed(snapshot: StoredSnapshot, error: DiskError): Promise<void> {
    const { snapshots, logger, onDiskFailure } = this.#dependencies;
    if (!isOutOfSpace(error)) {
      onDiskFailure(error);
      return;
    }
    logger.warn({ error }, "Not enough disk space for a metadata snapshot; skipping it");
    try {
      await snapshots.discard(snapshot);
    } catch (failure) {
      if (!(failure instanceof DiskError)) throw failure;
      onDiskFailure(failure);
    }
  }

  /** Performs the `writeSnapshot` effect, and reports the result to the core. */
  async receive(id: SnapshotId, position: number, bytes: Buffer, isLast: boolean): Promise<void> {
    const { snapshots, step } = this.#dependencies;
    try {
      const received = await snapshots.receive(id, position, bytes, isLast);
      if (received === null) return;
      if (received.kind !== "snapshotLoaded") {
        step(received);
        return;
      }
      this.#loaded = received;
      step({ kind: "snapshotLoaded", id, voters: received.head.voters });
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#dependencies.onDiskFailure(error);
    }
  }

  /**
   * Gives the fetched snapshot its final name. This is the first half of the `resetLog` effect,
   * before the log is emptied.
   */
  async install(id: SnapshotId): Promise<void> {
    const loaded = this.#loaded;
    if (loaded?.id.endOffset !== id.endOffset) return;
    this.#loaded = null;
    await this.#dependencies.snapshots.keepFetched(loaded);
  }

  /**
   * After a new snapshot, advances the log start to the previous snapshot and deletes older ones.
   */
  async #dropPrefix(id: SnapshotId): Promise<void> {
    const { log, snapshots, step } = this.#dependencies;
    this.#newBytes = 0;
    step({ kind: "snapshotTaken", id });
    // Roll now, so that a later snapshot can delete this prefix as whole segments.
    log.rollSegment();
    const { previousId } = snapshots;
    if (previousId === null) return;
    step({ kind: "logStart", id: previousId });
    await log.advanceLogStartOffset(previousId.endOffset);
    await snapshots.removeBelow(previousId.endOffset);
  }

  #arm(): void {
    const { maxIntervalMs } = this.#config;
    if (maxIntervalMs <= 0 || this.#onDue === null) return;
    this.#timer = this.#dependencies.timers.after(maxIntervalMs, () => {
      if (this.#newBytes > 0) this.request();
      this.#arm();
    });
  }

  /** Requests a snapshot from the state machine, unless one is being written. */
  request(): void {
    if (this.#isTaking) return;
    this.#newBytes = 0;
    this.#onDue?.();
  }
}

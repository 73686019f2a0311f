import { isNotFound } from "../../base/disk.ts";
import { ignore } from "../../base/ignore.ts";
import type { Logger } from "../../base/logger.ts";
import { Mailbox } from "../../base/mailbox.ts";
import { openUnlessMissing, removeFile } from "../../storage/format/log-files.ts";
import type { SnapshotHeader } from "./control-records.ts";
import type { SnapshotId } from "../core/messages.ts";
import {
  readSnapshotFile,
  SNAPSHOT_SUFFIX,
  SnapshotError,
  snapshotFileName,
  snapshotIdOf,
  type SnapshotPorts,
  writeSnapshotFile,
} from "./snapshot-file.ts";

export interface SnapshotStorePorts extends SnapshotPorts {
  readonly logger: Logger;
}

/** A snapshot on disk that is known to be complete and valid. */
export interface StoredSnapshot {
  readonly id: SnapshotId;
  readonly head: SnapshotHeader;
}

/** The result of writing one chunk of a fetched snapshot. */
export type ChunkResult =
  | { readonly kind: "snapshotWritten"; readonly id: SnapshotId; readonly endPosition: number }
  | { readonly kind: "snapshotLoaded"; readonly id: SnapshotId; readonly head: SnapshotHeader }
  | { readonly kind: "snapshotRejected"; readonly id: SnapshotId };

/** Kafka's suffix for an incomplete snapshot. Such files are deleted at startup. */
const PART_SUFFIX = ".part";

/**
 * The snapshot files in the metadata log's directory. A snapshot gets its final name only once it
 * is complete and fsynced.
 *
 * The two newest are kept. If the newest turns out to be corrupt, the node falls back to the
 * previous one, and a follower that is still fetching the previous one can finish.
 */
export class SnapshotStore {
  readonly #ports: SnapshotStorePorts;
  readonly #directory: string;
  /** The snapshot ids in ascending order, without those that are known to be corrupt. */
  #all: SnapshotId[];
  #newest: StoredSnapshot | null;
  /** Serializes chunk writes. There is one transfer at a time, and a new one supersedes the old. */
  readonly #transfers = new Mailbox();
  #transferCount = 0;

  private constructor(
    ports: SnapshotStorePorts,
    directory: string,
    found: { readonly all: SnapshotId[]; readonly newest: StoredSnapshot | null },
  ) {
    this.#ports = ports;
    this.#directory = directory;
    this.#all = found.all;
    this.#newest = found.newest;
  }

  /**
   * Lists the directory and finds the newest valid snapshot. A corrupt one is skipped and left on
   * disk for inspection. Throws DiskError.
   */
  static async open(ports: SnapshotStorePorts, directory: string): Promise<SnapshotStore> {
    const { disk, logger } = ports;
    const names = await disk.list(directory);
    for (const name of names) {
      if (name.endsWith(`${SNAPSHOT_SUFFIX}${PART_SUFFIX}`))
        await disk.remove(`${directory}/${name}`);
    }
    const all = names.flatMap((name) => snapshotIdOf(name) ?? []);
    while (all.length > 0) {
      const id = all.at(-1);
      if (id === undefined) break;
      try {
        const path = `${directory}/${snapshotFileName(id)}`;
        const head = await readSnapshotFile(ports, path, id, ignore);
        return new SnapshotStore(ports, directory, { all, newest: { id, head } });
      } catch (error) {
        if (!(error instanceof SnapshotError)) throw error;
        logger.error(
          { error },
          "A metadata snapshot is corrupt; falling back to the previous snapshot or the log",
        );
        all.pop();
      }
    }
    return new SnapshotStore(ports, directory, { all, newest: null });
  }

  get newest(): StoredSnapshot | null {
    return this.#newest;
  }

  /** Whether `validate` has rejected the newest snapshot, and none has been written since. */
  get isNewestLost(): boolean {
    return this.#newest !== null && this.#find(this.#newest.id) === undefined;
  }

  /** The id of the second newest snapshot, or null if there is none. */
  get previousId(): SnapshotId | null {
    return this.#all.at(-2) ?? null;
  }

  /**
   * Writes and fsyncs a local snapshot under a temporary name. `keep` then publishes it. Throws
   * DiskError.
   */
  async write(snapshot: StoredSnapshot, records: Iterable<Buffer>): Promise<void> {
    await writeSnapshotFile(this.#ports, this.#partOf(snapshot.id), snapshot, records);
  }

  /** Durably gives the snapshot from `write` its final name. Throws DiskError. */
  keep(snapshot: StoredSnapshot): Promise<void> {
    return this.#publish(this.#partOf(snapshot.id), snapshot);
  }

  /** Durably gives the snapshot from `receive` its final name. Throws DiskError. */
  keepFetched(snapshot: StoredSnapshot): Promise<void> {
    return this.#publish(this.#fetchedPath, snapshot);
  }

  async #publish(partPath: string, snapshot: StoredSnapshot): Promise<void> {
    const { disk } = this.#ports;
    const { id } = snapshot;
    // The contents are already fsynced, so a power loss cannot leave the final name on a partial
    // file.
    await disk.rename(partPath, this.#pathOf(id));
    await disk.syncDir(this.#directory);
    this.#all = [...this.#all.filter(({ endOffset }) => endOffset < id.endOffset), id];
    this.#newest = snapshot;
  }

  /** Deletes the snapshot's temporary file. Throws DiskError. */
  async discard({ id }: StoredSnapshot): Promise<void> {
    await removeFile(this.#ports.disk, this.#partOf(id));
  }

  /**
   * Deletes the snapshots that end below `endOffset`. The deletion is not fsynced, since a stale
   * snapshot is harmless. Throws DiskError.
   */
  async removeBelow(endOffset: number): Promise<void> {
    const gone = this.#all.filter((id) => id.endOffset < endOffset);
    this.#all = this.#all.filter((id) => id.endOffset >= endOffset);
    for (const id of gone) await removeFile(this.#ports.disk, this.#pathOf(id));
  }

  /**
   * Reads a snapshot, passing each batch's record values to `visit`. Throws SnapshotError or
   * DiskError.
   */
  read(
    id: SnapshotId,
    visit: (head: SnapshotHeader, values: Buffer[]) => void,
  ): Promise<SnapshotHeader> {
    return readSnapshotFile(this.#ports, this.#pathOf(id), id, visit);
  }

  /**
   * Reads a snapshot to its end, and returns whether it is intact. One that is corrupt or missing no
   * longer counts as a fallback, and is left on disk for inspection. Throws DiskError.
   */
  async validate(id: SnapshotId): Promise<boolean> {
    const stored = this.#find(id);
    if (stored === undefined) return false;
    try {
      await this.read(id, ignore);
      return true;
    } catch (error) {
      if (!(error instanceof SnapshotError) && !isNotFound(error)) throw error;
      // It may have been deleted or written again in the meantime.
      if (!this.#all.includes(stored)) return false;
      this.#all = this.#all.filter((each) => each !== stored);
      this.#ports.logger.error(
        { reason: String(error) },
        "A metadata snapshot is corrupt or missing; replacing it",
      );
      return false;
    }
  }

  /**
   * Reads a chunk of a snapshot, along with the file's total size. Returns null if the snapshot no
   * longer exists. Throws DiskError.
   */
  async readChunk(
    id: SnapshotId,
    position: number,
    maxBytes: number,
  ): Promise<{ readonly sizeBytes: number; readonly bytes: Buffer } | null> {
    if (this.#find(id) === undefined) return null;
    const file = await openUnlessMissing(this.#ports.disk, this.#pathOf(id));
    if (file === null) return null;
    try {
      const sizeBytes = await file.size();
      if (position >= sizeBytes) return null;
      const bytes = Buffer.allocUnsafe(Math.min(maxBytes, sizeBytes - position));
      const readBytes = await file.read(bytes, position);
      return readBytes === 0 ? null : { sizeBytes, bytes: bytes.subarray(0, readBytes) };
    } finally {
      await file.close();
    }
  }

  /**
   * Writes the next chunk of a fetched snapshot, and validates the file after the last one.
   * Position 0 starts a new transfer. Resolves to null if a newer transfer has started since.
   * Throws DiskError.
   */
  receive(
    id: SnapshotId,
    position: number,
    bytes: Buffer,
    isLast: boolean,
  ): Promise<ChunkResult | null> {
    if (position === 0) this.#transferCount += 1;
    const transfer = this.#transferCount;
    return this.#transfers.run(async () => {
      if (transfer !== this.#transferCount) return null;
      const options = { create: true, truncate: position === 0 };
      const file = await this.#ports.disk.open(this.#fetchedPath, options);
      try {
        await file.writev([bytes], position);
        if (isLast) await file.datasync();
      } finally {
        await file.close();
      }
      const received = isLast
        ? await this.#check(id)
        : ({ kind: "snapshotWritten", id, endPosition: position + bytes.length } as const);
      return transfer === this.#transferCount ? received : null;
    });
  }

  async #check(id: SnapshotId): Promise<ChunkResult> {
    try {
      const head = await readSnapshotFile(this.#ports, this.#fetchedPath, id, ignore);
      return { kind: "snapshotLoaded", id, head };
    } catch (error) {
      if (!(error instanceof SnapshotError)) throw error;
      this.#ports.logger.warn(
        { error },
        "Discarding a corrupt metadata snapshot fetched from the leader",
      );
      return { kind: "snapshotRejected", id };
    }
  }

  #find({ endOffset, epoch }: SnapshotId): SnapshotId | undefined {
    return this.#all.find((each) => each.endOffset === endOffset && each.epoch === epoch);
  }

  #pathOf(id: SnapshotId): string {
    return `${this.#directory}/${snapshotFileName(id)}`;
  }

  /** All transfers use one file, so that abandoned ones cannot fill the disk. */
  get #fetchedPath(): string {
    return `${this.#directory}/fetched${SNAPSHOT_SUFFIX}${PART_SUFFIX}`;
  }

  #partOf(id: SnapshotId): string {
    return `${this.#pathOf(id)}${PART_SUFFIX}`;
  }
}

import { type Disk, DiskError, type DiskSpace, isOutOfSpace } from "../../base/disk.ts";
import type { Random } from "../../base/random.ts";
import { openUnlessMissing, removeFile } from "../format/log-files.ts";

/** Name of the file that holds a log directory's reserve. Its content has no meaning. */
export const RESERVE_FILE = "reserved-space";

/** Max share of the file system that one reserve takes. */
const MAX_SHARE = 1 / 16;
/** Free space below which more of the reserve is released. A small reserve has a lower limit. */
const LOW_SPACE_BYTES = 1024 * 1024;
/** A reserve below this size is released whole instead of halved. */
const MIN_HALVED_BYTES = 256 * 1024;
const WRITE_BYTES = 256 * 1024;

export interface DiskReserveDependencies {
  readonly disk: Disk;
  readonly random: Random;
}

/**
 * Disk space that a log directory sets aside in a file, and releases when the disk is full.
 * Freeing space takes space: a config change or a topic deletion is a record in the
 * metadata log, and recovering, truncating or deleting from a log writes checkpoints.
 *
 * The file is never fsynced, and is completed at startup if a power loss has shortened it. Calls must
 * not overlap. All methods throw DiskError.
 */
export class DiskReserve {
  readonly path: string;
  readonly #dependencies: DiskReserveDependencies;
  readonly #directory: string;
  readonly #maxBytes: number;
  #isInUse: boolean;

  /** With a `maxBytes` of 0, there is no reserve, and no method performs I/O. */
  constructor(dependencies: DiskReserveDependencies, directory: string, maxBytes: number) {
    this.path = `${directory}/${RESERVE_FILE}`;
    this.#dependencies = dependencies;
    this.#directory = directory;
    this.#maxBytes = maxBytes;
    this.#isInUse = this.isEnabled;
  }

  get isEnabled(): boolean {
    return this.#maxBytes > 0;
  }

  /**
   * Whether the file may lack some of its space. The directory's partitions then accept no records,
   * which would use up the released space within moments.
   */
  get isInUse(): boolean {
    return this.#isInUse;
  }

  /** Releases the whole reserve if space is short, because a startup cannot proceed in steps. */
  async releaseForStartup(): Promise<void> {
    const space = await this.#space();
    if (space === null || space.usableBytes >= this.#targetBytes(space) / 2) return;
    await removeFile(this.#dependencies.disk, this.path);
  }

  /**
   * Releases half of what is left if the disk is full, and returns whether there was any. The rest is
   * kept in case another process, or another log directory on this disk, takes the released space.
   */
  async maybeRelease(): Promise<boolean> {
    const space = await this.#space();
    if (space === null) return false;
    if (space.usableBytes >= Math.min(LOW_SPACE_BYTES, this.#targetBytes(space) / 4)) return false;
    this.#isInUse = true;
    const file = await openUnlessMissing(this.#dependencies.disk, this.path);
    if (file === null) return false;
    try {
      const sizeBytes = await file.size();
      await file.truncate(sizeBytes < MIN_HALVED_BYTES ? 0 : Math.floor(sizeBytes / 2));
      return sizeBytes > 0;
    } finally {
      await file.close();
    }
  }

  /**
   * Sets the whole reserve aside, if that leaves half as much again for records. Returns whether
   * `isInUse` has become false.
   */
  async maybeRestore(): Promise<boolean> {
    if (!this.#isInUse) return false;
    const space = await this.#space();
    try {
      // If the free space is unknown, nothing could ever show that records fit again.
      this.#isInUse = space !== null && !(await this.#fill(space));
    } catch (error) {
      if (!(error instanceof DiskError && isOutOfSpace(error))) throw error;
      // Another writer has taken the space, or a quota applies that statfs does not show.
      await removeFile(this.#dependencies.disk, this.path);
    }
    return !this.#isInUse;
  }

  /** Gives the file its full size. Returns false if the disk has too little space for that. */
  async #fill(space: DiskSpace): Promise<boolean> {
    const { disk, random } = this.#dependencies;
    const targetBytes = this.#targetBytes(space);
    const file = await disk.open(this.path, { create: true });
    try {
      const sizeBytes = await file.size();
      if (sizeBytes > targetBytes) await file.truncate(targetBytes);
      if (sizeBytes >= targetBytes) return true;
      if (space.usableBytes < targetBytes - sizeBytes + targetBytes / 2) return false;
      // Zeros would take no space on a file system that compresses.
      const content = random.bytes(Math.min(WRITE_BYTES, targetBytes));
      const chunks: Buffer[] = [];
      for (let position = sizeBytes; position < targetBytes; position += content.length) {
        chunks.push(content.subarray(0, targetBytes - position));
      }
      // Several writes would start a background fsync (`MonitoredDisk`), for which startup would wait.
      await file.writev(chunks, sizeBytes);
      return true;
    } finally {
      await file.close();
    }
  }

  #targetBytes({ totalBytes }: DiskSpace): number {
    return Math.min(this.#maxBytes, Math.floor(totalBytes * MAX_SHARE));
  }

  async #space(): Promise<DiskSpace | null> {
    return this.isEnabled ? await spaceOf(this.#dependencies.disk, this.#directory) : null;
  }
}

/**
 * Returns the size and free space of a directory's file system, or null if they are unknown. A failed
 * statfs loses no data, and some file systems, notably FUSE ones, do not report their size.
 */
export async function spaceOf(disk: Pick<Disk, "statfs">, path: string): Promise<DiskSpace | null> {
  try {
    const space = await disk.statfs(path);
    return space.totalBytes === 0 ? null : space;
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    return null;
  }
}

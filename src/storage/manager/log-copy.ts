import { type Disk, isNotFound } from "../../base/disk.ts";
import type { CopyPace } from "./copy-throttle.ts";
import {
  EPOCH_CHECKPOINT,
  offsetFileName,
  offsetOfFileName,
  PARTITION_METADATA,
  SEGMENT_SUFFIXES,
} from "../format/file-names.ts";
import type { Log } from "../log/log.ts";
import { listUnlessMissing } from "../format/log-files.ts";
import type { Segment } from "../segment/segment.ts";

/** What one read and one write of a copy carry: some milliseconds of a disk. */
const CHUNK_BYTES = 1024 * 1024;

/** The copy is not wanted any more. */
export class CopyAbortedError extends Error {
  override readonly name = "CopyAbortedError";
}

interface CopiedFile {
  readonly sizeBytes: number;
  /** Whose file it is. After a truncation another one has its name, and maybe its size. */
  readonly segment: Segment | null;
}

/**
 * A copy of a log's files in another directory. While the log takes batches, its inactive segments are
 * copied, which only a truncation changes; the rest when it is closed. Every file is durable when it has
 * been copied, its name when `finish` is over. Throws DiskError, CopyAbortedError.
 */
export class LogCopy {
  readonly #disk: Disk;
  readonly #from: string;
  readonly #to: string;
  /** Looked at before each chunk. */
  readonly #isWanted: () => boolean;
  readonly #pace: CopyPace | undefined;
  /** Nobody can append meanwhile: it waits for no rate. */
  #isFinishing = false;
  /** By the name of a file that has been copied whole. */
  readonly #copied = new Map<string, CopiedFile>();
  #endOffset = 0;

  constructor(
    disk: Disk,
    directories: { readonly from: string; readonly to: string },
    isWanted: () => boolean,
    pace?: CopyPace,
  ) {
    this.#disk = disk;
    this.#pace = pace;
    this.#from = directories.from;
    this.#to = directories.to;
    this.#isWanted = isWanted;
  }

  /** Of the segments that are copied. */
  get sizeBytes(): number {
    let sizeBytes = 0;
    for (const [name, file] of this.#copied) if (name.endsWith(".log")) sizeBytes += file.sizeBytes;
    return sizeBytes;
  }

  /** Up to where it holds the log. */
  get endOffset(): number {
    return this.#endOffset;
  }

  /** Copies the inactive segments that are not copied yet. */
  async copyInactive(log: Log): Promise<void> {
    this.#forgetCut(log);
    const { list } = log.segments;
    for (const [index, segment] of list.entries()) {
      if (segment.state !== "inactive") break;
      for (const suffix of SEGMENT_SUFFIXES) {
        const name = offsetFileName(segment.baseOffset, suffix);
        if (!this.#copied.has(name)) await this.#copyUnlessGone(name, segment);
      }
      this.#endOffset = list[index + 1]?.baseOffset ?? log.logEndOffset;
    }
  }

  /** The log is closed: makes the copy what the log is. */
  async finish(log: Log): Promise<void> {
    this.#isFinishing = true;
    this.#forgetCut(log);
    // Nothing was ever written to a log without a directory.
    const names = ((await listUnlessMissing(this.#disk, this.#from)) ?? []).filter(isOfALog);
    for (const name of names) {
      const sizeBytes = await this.#sizeOf(name);
      if (this.#copied.get(name)?.sizeBytes !== sizeBytes) await this.#copyUnlessGone(name, null);
    }
    // What retention has removed from the log while it was copied.
    const wanted = new Set([...names, PARTITION_METADATA]);
    for (const name of await this.#disk.list(this.#to)) {
      if (!wanted.has(name)) await this.#disk.remove(`${this.#to}/${name}`);
    }
    await this.#disk.syncDir(this.#to);
  }

  /** A follower's log may be cut while it is copied, and grow again. */
  #forgetCut({ segments }: Log): void {
    const there = new Set<Segment | null>(segments.list);
    for (const [name, { segment }] of this.#copied) {
      if (!there.has(segment)) this.#copied.delete(name);
    }
  }

  async #sizeOf(name: string): Promise<number> {
    const file = await this.#disk.open(`${this.#from}/${name}`);
    try {
      return await file.size();
    } finally {
      await file.close();
    }
  }

  /** Retention may have renamed it, and not every segment has files of all kinds. */
  async #copyUnlessGone(name: string, segment: Segment | null): Promise<void> {
    try {
      this.#copied.set(name, { sizeBytes: await this.#copyFile(name), segment });
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }

  async #copyFile(name: string): Promise<number> {
    const sourceFile = await this.#disk.open(`${this.#from}/${name}`);
    try {
      const path = `${this.#to}/${name}`;
      const targetFile = await this.#disk.open(path, { create: true, truncate: true });
      try {
        const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, (await sourceFile.size()) + 1));
        let position = 0;
        for (;;) {
          if (!this.#isWanted()) throw new CopyAbortedError(`${path} is not wanted any more`);
          const readBytes = await sourceFile.read(chunk, position);
          if (readBytes === 0) break;
          await targetFile.writev([chunk.subarray(0, readBytes)], position);
          position += readBytes;
          if (!this.#isFinishing) await this.#pace?.spend(readBytes, this.#isWanted);
        }
        await targetFile.datasync();
        return position;
      } finally {
        await targetFile.close();
      }
    } finally {
      await sourceFile.close();
    }
  }
}

/**
 * Not what waits for its removal, nor what a crash has left; nor partition.metadata, which the copy has
 * from its beginning: written anew it could be torn, and nobody would know whose the copy is.
 */
function isOfALog(name: string): boolean {
  return (
    name === EPOCH_CHECKPOINT ||
    SEGMENT_SUFFIXES.some((suffix) => offsetOfFileName(name, suffix) !== null)
  );
}

import { assert } from "../../base/assert.ts";
import { DiskError } from "../../base/disk.ts";
import { Limiter } from "../../base/limiter.ts";
import { Mailbox } from "../../base/mailbox.ts";
import type { Random } from "../../base/random.ts";
import { removeFile } from "../format/log-files.ts";
import type { Segment } from "../segment/segment.ts";
import { MARKER_BYTES } from "./format.ts";
import { type JournalClient, JournalFile, type JournalFileDependencies } from "./journal-file.ts";

/**
 * The amount of data that takes about as long to write as an fsync takes. A larger write is cheaper
 * to fsync in its segment than to write twice, and a checkpoint is worth its fsyncs once the average
 * segment has this much in the journal.
 */
export const BYTES_PER_FSYNC = 256 * 1024;
/** Bounds of the file size at which a checkpoint starts. */
export const MIN_CHECKPOINT_BYTES = 4 * 1024 * 1024;
const MAX_CHECKPOINT_BYTES = 32 * 1024 * 1024;
/**
 * A file that grows to this size during a slow checkpoint takes no more entries. It must stay below
 * the limit of `readSmallFile`, with which the replay reads it.
 */
export const MAX_FILE_BYTES = 48 * 1024 * 1024;
/**
 * Max concurrent fsyncs of a checkpoint. A log directory runs four at once (`io-queues.ts`), so this
 * leaves two for the fsyncs that producers are waiting for.
 */
const MAX_CHECKPOINT_SYNCS = 2;

export interface JournalDependencies extends JournalFileDependencies {
  readonly random: Random;
  readonly directory: JournalFileDependencies["directory"] & {
    /** The error that took the log directory offline, or null. */
    readonly failure: DiskError | null;
  };
}

/**
 * The shared journal of a log directory, with which one fsync makes the writes to any number of
 * partitions durable.
 *
 * A log writes its batches to its segment as usual, and appends a copy here instead of fsyncing the
 * segment. A checkpoint later fsyncs the segments and deletes the journal file. After a crash,
 * `replayJournal` repeats the writes.
 *
 * Entries cannot be revoked, so the journal must never hold bytes that no longer belong in their
 * file. Call `evict` before a segment is truncated or replaced, or its name becomes free for reuse.
 * The code that truncates or replaces the segment, or reuses the name, calls `assertEvicted`.
 * Retention needs neither: the replay skips a deleted segment, and only a truncation reuses its name.
 */
export class Journal {
  readonly #dependencies: JournalDependencies;
  /** The files that may exist on disk, oldest first. */
  readonly #files: JournalFile[] = [];
  /** The file that takes new entries. It is the last of `#files`, or null until the next entry. */
  #current: JournalFile | null = null;
  #lastClient: JournalClient | null = null;
  readonly #checkpoints = new Mailbox();
  #hasBackgroundCheckpoint = false;

  constructor(dependencies: JournalDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Appends a copy of `data`, the last `byteCount` bytes written to the segment, whose file must
   * exist durably. Returns false if the client should fsync the segment instead: for a large write,
   * if the journal is full or failing, or if no other log has needed an fsync since its last one.
   */
  tryAppend(
    client: JournalClient,
    segment: Segment,
    data: readonly Buffer[],
    byteCount: number,
  ): boolean {
    const isAlone = (this.#lastClient ?? client) === client;
    this.#lastClient = client;
    if (isAlone || byteCount > BYTES_PER_FSYNC) return false;
    const file = this.#current ?? this.#startFile();
    const isAccepted = !file.hasFailed && file.sizeBytes < MAX_FILE_BYTES;
    if (isAccepted) file.append(client, segment, segment.writtenBytes - byteCount, data);
    if (needsCheckpoint(file) && !this.#hasBackgroundCheckpoint)
      void this.#checkpointInBackground();
    return isAccepted;
  }

  /**
   * Resolves once no replay can write to the partition's segments that start below `endOffset`. That
   * takes a checkpoint if they have entries. Concurrent calls share one, and it needs no free space.
   * The caller must not write to those segments meanwhile. Throws DiskError.
   */
  async evict(partitionDirectory: string, endOffset = Infinity): Promise<void> {
    await this.#checkpointThrough(
      this.#files.findLast((file) => file.hasEntries(partitionDirectory, endOffset)),
    );
  }

  /**
   * Asserts that no replay can write to the partition's segments that start below `endOffset`. Call
   * it where their files change, not next to `evict`, so that it also detects an entry that was
   * appended in between.
   */
  assertEvicted(partitionDirectory: string, endOffset = Infinity): void {
    assert(
      !this.#files.some((file) => file.hasEntries(partitionDirectory, endOffset)),
      "a segment must be evicted from the journal before its file is changed or its name reused",
      () => ({ partitionDirectory }),
    );
  }

  /**
   * Asserts that no journal file is left. After a clean shutdown, the next startup would delete it
   * without a replay.
   */
  assertEmpty(): void {
    assert(this.#files.length === 0, "the journal must be empty at a clean shutdown");
  }

  /**
   * Makes all entries so far durable in their segments, and durably deletes them. Throws DiskError.
   */
  async checkpoint(): Promise<void> {
    await this.#checkpointThrough(this.#files.at(-1));
  }

  /** Waits for the I/O in flight and closes the files, which stay on disk. Close all logs first. */
  async close(): Promise<void> {
    await this.#checkpoints.close();
    await Promise.allSettled(this.#files.map((file) => file.close()));
  }

  #startFile(): JournalFile {
    const marker = this.#dependencies.random.bytes(MARKER_BYTES);
    this.#current = new JournalFile(this.#dependencies, marker, this.#files.at(-1));
    this.#files.push(this.#current);
    return this.#current;
  }

  async #checkpointInBackground(): Promise<void> {
    this.#hasBackgroundCheckpoint = true;
    try {
      await this.checkpoint();
    } catch (error) {
      // `onFailure` has received a DiskError, and the files stay for a later checkpoint or replay.
      if (!(error instanceof DiskError)) throw error;
    } finally {
      this.#hasBackgroundCheckpoint = false;
    }
  }

  /** Retires the files up to and including `last`, unless an earlier checkpoint does. */
  async #checkpointThrough(last: JournalFile | undefined): Promise<void> {
    if (last === undefined) return;
    await this.#checkpoints.run(async () => {
      for (const file of this.#files.slice(0, this.#files.indexOf(last) + 1)) {
        await this.#reportingFailure(this.#retire(file));
      }
    });
  }

  async #reportingFailure(operation: Promise<void>): Promise<void> {
    try {
      await operation;
    } catch (error) {
      if (error instanceof DiskError) this.#dependencies.onFailure(error);
      throw error;
    }
  }

  async #retire(file: JournalFile): Promise<void> {
    const { disk, directory } = this.#dependencies;
    if (file === this.#current) this.#current = null;
    await file.close();
    await new Limiter(MAX_CHECKPOINT_SYNCS).runEach(file.segments, async (segment) => {
      this.#ensureOnline();
      await this.#reportingFailure(segment.syncForCheckpoint());
    });
    this.#ensureOnline();
    assert(file === this.#files[0], "journal files must be deleted oldest first");
    assert(!file.hasPendingEntries, "a journal file must take no entries during its checkpoint");
    await removeFile(disk, file.path);
    await directory.sync.sync();
    this.#files.shift();
  }

  /** After a failed fsync, the journal may have the only copy (rule `fsync-failure-is-final`). */
  #ensureOnline(): void {
    const { failure } = this.#dependencies.directory;
    if (failure !== null) throw failure;
  }
}

function needsCheckpoint({ hasFailed, sizeBytes, segmentCount }: JournalFile): boolean {
  const worthwhileBytes = Math.max(MIN_CHECKPOINT_BYTES, segmentCount * BYTES_PER_FSYNC);
  return hasFailed || sizeBytes >= Math.min(worthwhileBytes, MAX_CHECKPOINT_BYTES);
}

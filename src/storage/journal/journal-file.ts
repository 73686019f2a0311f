import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, type DiskFile } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { DirectorySync } from "../format/directory-sync.ts";
import type { Segment } from "../segment/segment.ts";
import { encodeLabel, FrameEncoder, journalFileName } from "./format.ts";

/** Max number of commits in flight, so that a write does not wait for two fsyncs. */
const MAX_COMMITS = 2;

/** The writer of a log, which gets one callback for each of its entries, in order. */
export interface JournalClient {
  readonly topicId: Uuid | null;
  /** Called when the client's oldest pending entry is durable. */
  onJournaled(): void;
  /** Called instead if the entry could not be committed. */
  fail(error: DiskError): void;
}

export interface JournalFileDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The log directory. */
  readonly directory: { readonly path: string; readonly sync: DirectorySync };
  /** Called with the duration of each successful commit, in milliseconds. */
  readonly recordFlushTime?: ((elapsedMs: number) => void) | undefined;
  /** Called for each failed disk operation, before any client is notified. */
  readonly onFailure: (error: DiskError) => void;
}

/**
 * One file of a journal. The entries that are appended together, or while earlier commits are in
 * flight, are committed with one write and one fsync. After a failed commit, all later ones fail.
 */
export class JournalFile {
  readonly path: string;
  readonly #dependencies: JournalFileDependencies;
  readonly #frame: FrameEncoder;
  /** The segments that have entries, with their encoded labels. */
  readonly #segments = new Map<Segment, Buffer>();
  /** The base offset of the first segment that has entries, by partition directory. */
  readonly #firstBaseOffsets = new Map<string, number>();
  /** The client of each entry in `#frame`. */
  #clients: JournalClient[] = [];
  #creation: Promise<DiskFile> | null = null;
  #file: DiskFile | null = null;
  #position = 0;
  /** The commits in flight, oldest first. Only the last one can still take entries. */
  readonly #commits: Promise<void>[] = [];
  /** The newest commit, which is the previous file's at first: clients rely on the order. */
  #lastCommit: Promise<void> | undefined;
  #failure: DiskError | null = null;

  /** Performs no I/O: the first commit creates the file. */
  constructor(dependencies: JournalFileDependencies, marker: Buffer, previous?: JournalFile) {
    this.#lastCommit = previous === undefined ? undefined : previous.#lastCommit;
    this.#dependencies = dependencies;
    this.path = `${dependencies.directory.path}/${journalFileName(marker)}`;
    this.#frame = new FrameEncoder(marker);
  }

  /** The size of the file once all entries are written. */
  get sizeBytes(): number {
    return this.#position + this.#frame.sizeBytes;
  }

  get segments(): Iterable<Segment> {
    return this.#segments.keys();
  }

  get segmentCount(): number {
    return this.#segments.size;
  }

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  /** Whether a client is still waiting for the commit of an entry. */
  get hasPendingEntries(): boolean {
    return this.#commits.length > 0;
  }

  /** Whether there are entries for a segment of the partition that starts below `endOffset`. */
  hasEntries(partitionDirectory: string, endOffset: number): boolean {
    return (this.#firstBaseOffsets.get(partitionDirectory) ?? Infinity) < endOffset;
  }

  /** Copies a write to a segment into the next commit. */
  append(client: JournalClient, segment: Segment, position: number, data: readonly Buffer[]): void {
    const label = this.#segments.get(segment) ?? this.#register(segment, client.topicId);
    this.#frame.add(label, position, data);
    this.#clients.push(client);
    if (this.#clients.length > 1) return;
    this.#lastCommit = this.#commit(this.#lastCommit);
    this.#commits.push(this.#lastCommit);
  }

  /** Waits for all commits and closes the file. Append nothing afterwards. Throws DiskError. */
  async close(): Promise<void> {
    await this.#lastCommit;
    const file = this.#file;
    this.#file = null;
    await file?.close();
  }

  #register(segment: Segment, topicId: Uuid | null): Buffer {
    const { directory, baseOffset, firstBatchCrc } = segment;
    // `hasEntries` looks only at the first segment, and the replay assumes that each path names one segment.
    assert(
      baseOffset > (this.#firstBaseOffsets.get(directory) ?? -1),
      "a partition's later segments in a journal file must start above its first one",
      () => ({ directory, baseOffset }),
    );
    const path = segment.path(".log").slice(this.#dependencies.directory.path.length + 1);
    const label = encodeLabel({ path, topicId, firstBatchCrc });
    this.#segments.set(segment, label);
    if (!this.#firstBaseOffsets.has(directory)) this.#firstBaseOffsets.set(directory, baseOffset);
    return label;
  }

  async #commit(previous: Promise<void> | undefined): Promise<void> {
    // Even with no commit to wait for, this lets the other logs of the same pass add their entries.
    await this.#commits.at(-MAX_COMMITS);
    const clients = this.#clients;
    this.#clients = [];
    const frame = this.#frame.finish();
    try {
      if (this.#failure === null) await this.#writeFrame(frame);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#failure ??= error;
      this.#dependencies.onFailure(error);
    }
    // The previous fsync may be the one that reports the loss of this frame's pages.
    await previous;
    void this.#commits.shift();
    for (const client of clients) {
      if (this.#failure === null) client.onJournaled();
      else client.fail(this.#failure);
    }
  }

  async #writeFrame(frame: Buffer): Promise<void> {
    const { clock, recordFlushTime } = this.#dependencies;
    const position = this.#position;
    this.#position += frame.length;
    this.#creation ??= this.#createFile();
    const file = await this.#creation;
    const startMs = clock.nowMs();
    await file.writev([frame], position);
    await file.datasync();
    recordFlushTime?.(clock.nowMs() - startMs);
  }

  async #createFile(): Promise<DiskFile> {
    const { disk, directory } = this.#dependencies;
    this.#file = await disk.open(this.path, { create: true, truncate: true });
    await directory.sync.sync();
    return this.#file;
  }
}

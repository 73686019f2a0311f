import { assert, must } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, type DiskFile, isResourceExhausted } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import { batchSizeBytes } from "../../protocol/records/batch.ts";
import { writeSynced } from "../format/atomic-file.ts";
import { offsetFileName, type SegmentSuffix } from "../format/file-names.ts";
import { openUnlessMissing } from "../format/log-files.ts";
import type { RecoveryReport } from "./recovery-report.ts";
import { type CorruptRange, CorruptRanges } from "./corruption.ts";
import { MAX_RELATIVE_OFFSET } from "./batch-scanner.ts";
import type { SegmentCache, Unloadable } from "./cache.ts";
import {
  loadOpenTransactions,
  type OpenTransactions,
  type ScannedTransactions,
  scanTransactions,
} from "./transactions.ts";
import { type IndexPaths, loadOrScanIndexes, scanIndexes, SegmentIndexes } from "./indexes.ts";
import { type AbortedTransaction, TxnIndex } from "../format/txn-index.ts";
import { SegmentVerification } from "./verification.ts";

const MAX_READ_HINTS = 16;
/**
 * Index entries are written in chunks of this size. Entries lost in a crash are rebuilt from the
 * log.
 */
const INDEX_WRITE_CHUNK_BYTES = 4096;

export interface SegmentDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly cache: SegmentCache;
  /** Collects recovery progress. */
  readonly report?: RecoveryReport | undefined;
  /** Called when new corruption is found. */
  readonly onCorruption?: (() => void) | undefined;
}

export interface SegmentOptions {
  /** The partition directory. */
  readonly directory: string;
  readonly baseOffset: number;
  readonly indexIntervalBytes: number;
}

/** The log configs that determine when a segment rolls. */
export interface RollLimits {
  readonly segmentBytes: number;
  readonly segmentMs: number;
  readonly segmentIndexBytes: number;
}

/**
 * Log-level information used to validate the batch fields that the CRC does not cover: base offset
 * and leader epoch.
 */
export interface SegmentLimits {
  /**
   * Exclusive upper bound of the segment's offsets: the next segment's base offset, or the end of
   * the log.
   */
  readonly endOffset?: number;
  /**
   * Returns the expected leader epoch of the batch that starts at `baseOffset`, or -1 if it is
   * unknown.
   */
  readonly epochAt?: (baseOffset: number) => number;
}

/** The log around a segment, in which the segment's transactions may have started. */
export interface SegmentContext {
  previousOf(segment: Segment): Segment | undefined;
  limitsOf(segment: Segment): SegmentLimits;
}

/**
 * The open file and loaded indexes of a segment, valid for the duration of a `Segment.use`
 * callback.
 */
export interface SegmentView {
  readonly file: DiskFile;
  readonly indexes: SegmentIndexes;
}

/**
 * A log segment: a `.log` file and its indexes. It moves through three states:
 * - "active": accepts batches. The in-memory indexes are authoritative.
 * - "rolled": accepts no more batches, but is not fully written and fsynced yet.
 * - "inactive": fully on disk. It is opened on demand and closed by the SegmentCache.
 */
export class Segment implements Unloadable {
  readonly baseOffset: number;
  readonly directory: string;
  readonly hints = new ReadHints();
  readonly corruptRanges: CorruptRanges;
  indexIntervalBytes: number;
  /** The random amount subtracted from segment.ms for this segment (segment.jitter.ms). */
  rollJitterMs = 0;

  readonly #dependencies: SegmentDependencies;
  readonly #createdMs: number;
  #state: "active" | "rolled" | "inactive";
  #file: DiskFile | null = null;
  #indexes: SegmentIndexes | null;
  /** The transaction index, or null if it has not been loaded yet. */
  #txns: TxnIndex | null;
  /** Whether this process has built `#txns` from the batches, as opposed to reading its file. */
  #isTxnIndexVerified: boolean;
  /** The entries that recovery has read from the file. Any field of theirs may be corrupt. */
  #unverifiedAborts: ReadonlySet<AbortedTransaction> | null = null;
  #verifying: Promise<void> | null = null;
  #openAtStart: OpenTransactions | null = null;
  /**
   * Invariant: flushedBytes <= writtenBytes <= sizeBytes. All are equal once the segment is
   * inactive and loaded.
   */
  #sizeBytes = 0;
  #writtenBytes = 0;
  #flushedBytes = 0;
  #closingSnapshot: { readonly path: string; readonly bytes: Buffer } | null = null;

  /** Resolves when all fsyncs so far have ended, to the first fatal error among them or null. */
  #syncFailure: Promise<DiskError | null> | null = null;
  #loading: Promise<SegmentView> | null = null;
  #rebuilding: Promise<void> | null = null;
  #storing: Promise<void> | null = null;
  /**
   * Settles when all I/O started by `finish` is done. If one part fails, `finish` rejects before
   * the others have ended.
   */
  #finishing: Promise<unknown> | null = null;
  #useCount = 0;
  #isUnloadWanted = false;
  #isClosed = false;
  /** Callbacks to run when the use count drops to zero. */
  #whenUnused: (() => void)[] = [];
  /** Set while the segment is frozen. New users wait for `opened`. */
  #gate: { readonly opened: Promise<void>; readonly open: () => void } | null = null;
  /** The max timestamp of all indexes that were loaded or rebuilt. It is kept when they are unloaded. */
  #indexedTimestampMs: number | null = null;
  #verification: SegmentVerification;
  #hasUnlocatedCorruption = false;

  private constructor(
    dependencies: SegmentDependencies,
    options: SegmentOptions,
    state: "active" | "inactive",
  ) {
    this.#dependencies = dependencies;
    this.corruptRanges = new CorruptRanges(dependencies.onCorruption);
    this.directory = options.directory;
    this.baseOffset = options.baseOffset;
    this.indexIntervalBytes = options.indexIntervalBytes;
    this.#createdMs = dependencies.clock.wallMs();
    this.#state = state;
    this.#indexes = state === "active" ? SegmentIndexes.empty(options.baseOffset) : null;
    this.#txns = state === "active" ? new TxnIndex() : null;
    this.#isTxnIndexVerified = state === "active";
    this.#verification = new SegmentVerification(options.baseOffset, state === "active");
  }

  /**
   * Creates a new active segment in memory. It accepts batches at once. `create` must create its
   * file before the first write.
   */
  static active(dependencies: SegmentDependencies, options: SegmentOptions): Segment {
    return new Segment(dependencies, options, "active");
  }

  /** Creates the object for a complete segment that exists on disk. Performs no I/O. */
  static inactive(dependencies: SegmentDependencies, options: SegmentOptions): Segment {
    return new Segment(dependencies, options, "inactive");
  }

  /** Creates an active segment from an existing file that recovery has validated. */
  static reopened(
    dependencies: SegmentDependencies,
    options: SegmentOptions,
    found: SegmentView & {
      readonly txns: TxnIndex;
      readonly isTxnIndexVerified: boolean;
      readonly sizeBytes: number;
      readonly flushedBytes: number;
    },
  ): Segment {
    const segment = new Segment(dependencies, options, "active");
    segment.#verification = new SegmentVerification(options.baseOffset, found.sizeBytes === 0);
    segment.#file = found.file;
    segment.#indexes = found.indexes;
    segment.#txns = found.txns;
    segment.#isTxnIndexVerified = found.isTxnIndexVerified;
    if (!found.isTxnIndexVerified) segment.#unverifiedAborts = new Set(found.txns.entries);
    segment.#sizeBytes = found.sizeBytes;
    segment.#writtenBytes = found.sizeBytes;
    segment.#flushedBytes = found.flushedBytes;
    return segment;
  }

  get state(): "active" | "rolled" | "inactive" {
    return this.#state;
  }

  /** Total size of the batches added, including those not written yet. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** The CRC field of the first batch, or null if it is unknown. */
  get firstBatchCrc(): number | null {
    return this.#indexes?.firstBatchCrc ?? null;
  }

  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  /**
   * Whether the `.log` file has been created. An inactive segment's file exists even while it is
   * closed.
   */
  get isCreated(): boolean {
    return this.#file !== null || this.#state === "inactive";
  }

  get needsFlush(): boolean {
    return this.#writtenBytes > this.#flushedBytes || this.isFinishable;
  }

  /** Whether the segment is rolled and fully written, so that `finish` can be called. */
  get isFinishable(): boolean {
    return this.#state === "rolled" && this.#writtenBytes === this.#sizeBytes;
  }

  path(suffix: SegmentSuffix): string {
    return `${this.directory}/${offsetFileName(this.baseOffset, suffix)}`;
  }

  get indexPaths(): IndexPaths {
    return { offsets: this.path(".index"), times: this.path(".timeindex") };
  }

  /** Whether the batch must go to a new segment (Kafka's LogSegment.shouldRoll). */
  shouldRoll(
    batch: {
      readonly sizeBytes: number;
      readonly lastOffset: number;
      readonly timestampMs: number;
    },
    limits: RollLimits,
  ): boolean {
    if (this.#sizeBytes === 0) return false;
    const { offsets, times, firstTimestampMs } = this.#activeIndexes();
    // Age is measured by batch timestamps, so that replayed old data rolls at the same points as
    // the original.
    const ageMs =
      firstTimestampMs === null
        ? this.#dependencies.clock.wallMs() - this.#createdMs
        : batch.timestampMs - firstTimestampMs;
    return (
      this.#sizeBytes + batch.sizeBytes > limits.segmentBytes ||
      ageMs > limits.segmentMs - this.rollJitterMs ||
      offsets.isFull(limits.segmentIndexBytes) ||
      times.isFull(limits.segmentIndexBytes) ||
      batch.lastOffset - this.baseOffset > MAX_RELATIVE_OFFSET
    );
  }

  /**
   * Indexes a batch and counts it toward the segment's size. The caller writes the batches later
   * with `write`, in the same order.
   */
  add(batch: Buffer): void {
    assert(this.#state === "active", "batches can be added only to the active segment");
    this.#activeIndexes().addBatch(batch, 0, this.#sizeBytes, this.indexIntervalBytes);
    this.#verification.add(batch, 0);
    this.#sizeBytes += batchSizeBytes(batch);
  }

  /**
   * Stops accepting batches. `snapshot` is the producer state at the end of the segment, which
   * `finish` writes to disk, or null to write none.
   */
  roll(snapshot: { readonly offset: number; readonly bytes: Buffer } | null): void {
    assert(this.#state === "active", "only the active segment can be rolled");
    this.#state = "rolled";
    if (snapshot === null) return;
    const name = offsetFileName(snapshot.offset, ".snapshot");
    this.#closingSnapshot = { path: `${this.directory}/${name}`, bytes: snapshot.bytes };
  }

  /**
   * Creates the `.log` file, truncating any file that a crash left under that name. Throws
   * DiskError.
   */
  async create(): Promise<void> {
    const { disk } = this.#dependencies;
    this.#file = await disk.open(this.path(".log"), { create: true, truncate: true });
  }

  /** Appends previously added batches to the file. Throws DiskError. */
  async write(buffers: readonly Uint8Array[], byteCount: number): Promise<void> {
    const file = must(this.#file, "the segment file must be open for a write");
    await file.writev(buffers, this.#writtenBytes);
    this.#wrote(byteCount);
  }

  /** A synchronous `write`. Returns false if the caller must use `write` instead. Throws DiskError. */
  tryWrite(buffers: readonly Uint8Array[], byteCount: number): boolean {
    if (this.#file?.tryWritev?.(buffers, this.#writtenBytes) !== true) return false;
    this.#wrote(byteCount);
    return true;
  }

  #wrote(byteCount: number): void {
    this.#writtenBytes += byteCount;
    assert(
      this.#writtenBytes <= this.#sizeBytes,
      "written bytes must not exceed the bytes added to the segment",
    );
  }

  /** Fsyncs everything written before the call. Throws DiskError. */
  async datasync(): Promise<void> {
    const { writtenBytes } = this;
    await this.#syncInOrder(must(this.#file, "the segment file must be open for an fsync"));
    this.#flushedBytes = Math.max(this.#flushedBytes, writtenBytes);
  }

  /**
   * Fsyncs the segment for a journal checkpoint, which may come after the log was closed without a
   * flush. It leaves `needsFlush` to the log's writer. Throws DiskError.
   */
  async syncForCheckpoint(): Promise<void> {
    if (this.#flushedBytes === this.#writtenBytes) return;
    await this.#hold(async () => {
      const own = this.#isClosed ? null : this.#file;
      const file = own ?? (await openUnlessMissing(this.#dependencies.disk, this.path(".log")));
      try {
        if (file !== null) await this.#syncInOrder(file);
      } finally {
        if (own === null) await file?.close();
      }
    });
  }

  /**
   * Fsyncs the file, and fails if any earlier fsync does. The writer's and a checkpoint's may overlap,
   * and only one of them may learn of lost pages (rule `fsync-failure-is-final`).
   */
  async #syncInOrder(file: DiskFile): Promise<void> {
    const earlier = this.#syncFailure;
    const synced = file.datasync();
    this.#syncFailure = synced.then(
      () => earlier,
      (error: unknown) =>
        error instanceof DiskError && !isResourceExhausted(error) ? error : earlier,
    );
    await synced;
    const failure = await earlier;
    if (failure !== null) throw failure;
  }

  /**
   * Whether enough index entries have accumulated to be worth writing, and no index write is in
   * progress.
   */
  get needsIndexWrite(): boolean {
    if (this.#storing !== null) return false;
    const unstoredBytes = this.#indexes?.offsets.bytes.unstoredBytes ?? 0;
    return unstoredBytes >= INDEX_WRITE_CHUNK_BYTES || this.#txns?.hasUnstored === true;
  }

  /** Writes the unwritten index entries to the index files. Throws DiskError. */
  async storeIndexes(isFinal: boolean, isSynced = false): Promise<void> {
    // Stores must not overlap: an fsync would miss the entries that the other one is still writing.
    while (this.#storing !== null) await this.#storing;
    const indexes = this.#activeIndexes();
    if (isFinal) indexes.appendMaxTimestamp();
    this.#storing = this.#store(indexes, isFinal, isSynced).finally(() => {
      this.#storing = null;
    });
    await this.#storing;
  }

  /**
   * Fsyncs a rolled segment's batches, indexes and producer snapshot, then marks it inactive.
   * Throws DiskError.
   */
  async finish(): Promise<void> {
    assert(this.isFinishable, "a segment must be rolled and fully written before it is finished");
    const parts = [this.datasync(), this.storeIndexes(true, true), this.#writeSnapshot()];
    this.#finishing = Promise.allSettled(parts);
    await allSynced(parts);
    this.#state = "inactive";
    this.#dependencies.cache.touch(this);
  }

  /**
   * Runs `task` with the segment's file and indexes, loading them if necessary and keeping them
   * open until it ends. Throws DiskError EBADF if the segment is closed.
   */
  async use<T>(task: (view: SegmentView) => Promise<T>): Promise<T> {
    return await this.#hold(async () => task(await this.#opened()));
  }

  /**
   * Runs `task` while holding a use count, which keeps the segment from being frozen, unloaded or
   * closed.
   */
  async #hold<T>(task: () => Promise<T>): Promise<T> {
    while (this.#gate !== null) await this.#gate.opened;
    this.#useCount += 1;
    try {
      return await task();
    } finally {
      this.#useCount -= 1;
      if (this.#useCount === 0) {
        if (this.#isUnloadWanted) this.unload();
        const waiters = this.#whenUnused;
        this.#whenUnused = [];
        for (const resolve of waiters) resolve();
      }
    }
  }

  /**
   * Rebuilds the indexes from the batches and records any corruption found. Called when an index
   * entry does not match the file. Throws DiskError.
   */
  rebuildIndexes(limits: SegmentLimits): Promise<void> {
    this.#rebuilding ??= this.#rebuild(limits).finally(() => {
      this.#rebuilding = null;
    });
    return this.#rebuilding;
  }

  unload(): void {
    if (this.#state !== "inactive") return;
    if (this.#useCount > 0) {
      this.#isUnloadWanted = true;
      return;
    }
    this.#isUnloadWanted = false;
    void this.#closeFile();
  }

  /** Waits for reads in progress, then closes the file. Does not write or fsync pending data. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.thaw();
    this.#dependencies.cache.remove(this);
    await this.#waitUntilUnused();
    await this.#finishing;
    await this.#storing?.catch(() => undefined);
    await this.#closeFile();
  }

  /**
   * Gives the caller exclusive access to the segment's files. Resolves once all current users are
   * done. New users wait until `thaw`, or fail after `close`.
   */
  async freeze(): Promise<void> {
    assert(this.#gate === null, "the segment must not be frozen already");
    const { promise: opened, resolve: open }: PromiseWithResolvers<void> = Promise.withResolvers();
    this.#gate = { opened, open };
    await this.#waitUntilUnused();
    await this.#storing?.catch(() => undefined);
  }

  thaw(): void {
    const gate = this.#gate;
    this.#gate = null;
    gate?.open();
  }

  /** Reads the file size of an inactive segment that has not been loaded yet. Throws DiskError. */
  async loadSize(): Promise<void> {
    if (this.#sizeBytes > 0 || this.#state !== "inactive") return;
    const file = await this.#dependencies.disk.open(this.path(".log"));
    try {
      this.#sizeBytes = this.#writtenBytes = this.#flushedBytes = await file.size();
    } finally {
      await file.close();
    }
  }

  /** Whether this process has appended or scanned every batch of the segment. */
  get isVerified(): boolean {
    return this.#verification.isComplete;
  }

  /** Whether an index rebuild has skipped invalid bytes, whose offsets are not recorded yet. */
  get hasUnlocatedCorruption(): boolean {
    return this.#hasUnlocatedCorruption && !this.isVerified;
  }

  /** `sizeBytes` without the bytes that are known to hold no valid batch. */
  get validBytes(): number {
    const invalidBytes = this.corruptRanges.all.reduce(
      (sum, { position, endPosition }) => sum + endPosition - position,
      this.#verification.trailingBytes,
    );
    return Math.max(0, this.#sizeBytes - invalidBytes);
  }

  /**
   * The max timestamp of the segment's batches, or -1 if none has one. It may be too low unless the
   * segment is verified and has no corrupt range. Call `loadMaxTimestamp` first.
   */
  get maxTimestampMs(): number {
    const seenMs = this.#verification.maxTimestampMs;
    return this.isVerified ? seenMs : Math.max(seenMs, this.#indexedTimestampMs ?? -1);
  }

  /** Reads the max timestamp from the time index, unless that is unnecessary. Throws DiskError. */
  async loadMaxTimestamp(): Promise<void> {
    if (this.isVerified || this.#indexedTimestampMs !== null) return;
    this.#noteMaxTimestamp(await this.use(({ indexes }) => Promise.resolve(indexes)));
  }

  #noteMaxTimestamp({ maxTimestamp }: SegmentIndexes): void {
    this.#indexedTimestampMs = Math.max(this.#indexedTimestampMs ?? -1, maxTimestamp.timestampMs);
  }

  /**
   * Continues the scan that verifies an inactive segment, and records any corruption found. Returns
   * the number of bytes covered. Throws DiskError.
   */
  async verify(limits: Required<SegmentLimits>, maxBytes: number): Promise<number> {
    assert(this.#state === "inactive", "only an inactive segment can be verified");
    const { clock, logger } = this.#dependencies;
    const segment = this.path(".log");
    const onCorrupt = (range: CorruptRange): void => {
      logger.error(
        { segment, ...range },
        "Segment has corrupt batches, which will be fetched from another replica",
      );
      this.corruptRanges.add(range);
    };
    return await this.use(async ({ file }) => {
      const step = { endPosition: this.#sizeBytes, maxBytes, ...limits };
      try {
        return await this.#verification.step({ file, clock }, step, onCorrupt);
      } catch (error) {
        logger.warn({ segment, error }, "Failed to read the segment to verify its age; will retry");
        throw error;
      }
    });
  }

  /**
   * Adds a transaction to the transaction index after its abort marker was added to this segment.
   */
  addAbortedTransaction(aborted: AbortedTransaction): void {
    must(this.#txns, "the active segment must have a transaction index").add(aborted);
  }

  /** Whether the transaction index in memory has entries. */
  get hasTxnIndexEntries(): boolean {
    return this.#txns !== null && this.#txns.entries.length > 0;
  }

  /** Whether `abortedTransactions` needs no scan of the segment. */
  get isTxnIndexVerified(): boolean {
    return this.#isTxnIndexVerified;
  }

  /** Whether the segment may have an abort marker at or after `offset`. Performs no I/O. */
  mayHaveAbortFrom(offset: number): boolean {
    if (!this.#isTxnIndexVerified || this.corruptRanges.all.length > 0) return true;
    const { entries } = must(this.#txns, "the transaction index must be loaded");
    return (entries.at(-1)?.lastOffset ?? -1) >= offset;
  }

  /**
   * Returns the transactions whose abort marker is in this segment. The first call scans a segment
   * that an earlier process or the cleaner has written. Throws DiskError.
   */
  async abortedTransactions(context: SegmentContext): Promise<readonly AbortedTransaction[]> {
    if (!this.#isTxnIndexVerified) {
      this.#verifying ??= this.#verifyTxnIndex(context).finally(() => {
        this.#verifying = null;
      });
      await this.#verifying;
    }
    return must(this.#txns, "the transaction index must be loaded").entries;
  }

  /**
   * Returns the transactions that are open at the base offset, from the producer snapshot there or
   * else from the earlier segments. Throws DiskError.
   */
  async openTransactionsAtStart(context: SegmentContext): Promise<OpenTransactions> {
    if (this.baseOffset === 0) return [];
    const { disk } = this.#dependencies;
    this.#openAtStart ??= await loadOpenTransactions(disk, this.path(".snapshot"));
    if (this.#openAtStart !== null) return this.#openAtStart;
    const previous = context.previousOf(this);
    if (previous === undefined) return [];
    this.#openAtStart = (await previous.#scanTransactions(context)).openAtEnd;
    return this.#openAtStart;
  }

  async #scanTransactions(context: SegmentContext): Promise<ScannedTransactions> {
    // This must not run inside `use`: a truncation freezes the earlier segments and waits for this one.
    const openAtStart = await this.openTransactionsAtStart(context);
    const { clock } = this.#dependencies;
    return await this.use(async ({ file }) => {
      const range = { minOffset: this.baseOffset, endPosition: this.#writtenBytes };
      const limits = context.limitsOf(this);
      const found = await scanTransactions({ file, clock }, { ...range, ...limits }, openAtStart);
      // Consumers get no transaction whose marker may be in a known corrupt range.
      for (const corruptRange of found.corruptRanges) this.corruptRanges.add(corruptRange);
      return found;
    });
  }

  async #verifyTxnIndex(context: SegmentContext): Promise<void> {
    const { aborted, nextOffset } = await this.#scanTransactions(context);
    const appended = (this.#txns?.entries ?? []).filter(
      (entry) => entry.lastOffset >= nextOffset && this.#unverifiedAborts?.has(entry) !== true,
    );
    this.#unverifiedAborts = null;
    this.#txns = new TxnIndex([...aborted, ...appended]);
    this.#isTxnIndexVerified = true;
  }

  async #waitUntilUnused(): Promise<void> {
    while (this.#useCount > 0) {
      await new Promise<void>((resolve) => this.#whenUnused.push(resolve));
    }
  }

  async #opened(): Promise<SegmentView> {
    const view = this.#view() ?? (await this.#load());
    if (this.#state === "inactive") {
      this.#isUnloadWanted = false;
      this.#dependencies.cache.touch(this);
    }
    return view;
  }

  #throwIfClosed(): void {
    if (this.#isClosed) throw new DiskError("EBADF", this.path(".log"), "read");
  }

  #view(): SegmentView | null {
    this.#throwIfClosed();
    if (this.#file === null || this.#indexes === null) return null;
    return { file: this.#file, indexes: this.#indexes };
  }

  #load(): Promise<SegmentView> {
    assert(this.#state === "inactive", "only an inactive segment can be loaded");
    this.#loading ??= this.#open().finally(() => {
      this.#loading = null;
    });
    return this.#loading;
  }

  async #open(): Promise<SegmentView> {
    const { disk, clock, logger } = this.#dependencies;
    const file = await disk.open(this.path(".log"));
    try {
      // The size is read only once. A file that has shrunk since must not pass for a complete one.
      const sizeBytes = this.#sizeBytes > 0 ? this.#sizeBytes : await file.size();
      const loaded = await loadOrScanIndexes({ disk, file, clock, logger }, this.indexPaths, {
        baseOffset: this.baseOffset,
        logBytes: sizeBytes,
        intervalBytes: this.indexIntervalBytes,
      });
      this.#sizeBytes = this.#writtenBytes = this.#flushedBytes = sizeBytes;
      this.#file = file;
      this.#indexes = loaded.indexes;
      this.#noteMaxTimestamp(loaded.indexes);
      this.#hasUnlocatedCorruption ||= loaded.hasSkippedBytes;
      return { file, indexes: loaded.indexes };
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  async #rebuild(limits: SegmentLimits): Promise<void> {
    const { clock, logger } = this.#dependencies;
    logger.warn(
      { segment: this.path(".log") },
      "Segment indexes do not match the batches; rebuilding them",
    );
    await this.use(async ({ file, indexes: older }) => {
      const { indexes, scan } = await scanIndexes(
        { file, clock },
        {
          baseOffset: this.baseOffset,
          endPosition: this.#writtenBytes,
          intervalBytes: this.indexIntervalBytes,
          checksCrc: true,
          durableOffset: Infinity,
          ...limits,
        },
      );
      for (const range of scan.corruptRanges) this.corruptRanges.add(range);
      this.#hasUnlocatedCorruption = false;
      indexes.addTail(older, scan.endPosition, scan.nextOffset);
      this.#indexes = indexes;
      this.#noteMaxTimestamp(indexes);
      if (this.#state === "inactive") await this.storeIndexes(true);
    });
  }

  async #writeSnapshot(): Promise<void> {
    if (this.#closingSnapshot === null) return;
    const { path, bytes } = this.#closingSnapshot;
    await writeSynced(this.#dependencies.disk, path, bytes);
    this.#closingSnapshot = null;
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = null;
    if (this.#state === "inactive") this.#indexes = null;
    try {
      await file?.close();
    } catch (error) {
      // MonitoredDisk has reported the error, which takes the log directory offline.
      this.#dependencies.logger.warn(
        { segment: this.path(".log"), error },
        "Failed to close segment file",
      );
    }
  }

  async #store(indexes: SegmentIndexes, isFinal: boolean, isSynced: boolean): Promise<void> {
    const { disk } = this.#dependencies;
    await indexes.store(disk, this.indexPaths, isFinal, isSynced);
    await this.#txns?.store(disk, this.path(".txnindex"), isFinal, isSynced);
  }

  #activeIndexes(): SegmentIndexes {
    return must(this.#indexes, "the segment's indexes must be loaded");
  }
}

/**
 * Remembers the file positions at which recent reads of a segment ended. A consumer's next fetch
 * continues there, so it needs no index lookup and no scan. The positions stay valid because a
 * segment only grows.
 */
class ReadHints {
  /** Maps an offset to its file position, least recently added first. */
  readonly #positions = new Map<number, number>();

  /** Records that the first batch that contains or follows `offset` starts at `position`. */
  put(offset: number, position: number): void {
    this.#positions.delete(offset);
    this.#positions.set(offset, position);
    if (this.#positions.size <= MAX_READ_HINTS) return;
    for (const oldest of this.#positions.keys()) {
      this.#positions.delete(oldest);
      break;
    }
  }

  get(offset: number): number | undefined {
    return this.#positions.get(offset);
  }

  clear(): void {
    this.#positions.clear();
  }
}

/**
 * Waits for all parts of a flush. A fatal error is thrown at once. A resource shortage (disk full,
 * too many open files) is thrown only after every other part has finished, because it is
 * recoverable and would otherwise hide a failed fsync, which means that written data is lost (rule
 * `fsync-failure-is-final`).
 */
export async function allSynced(parts: readonly Promise<unknown>[]): Promise<void> {
  const shortages: DiskError[] = [];
  const noteShortage = (error: unknown): void => {
    if (!(error instanceof DiskError && isResourceExhausted(error))) throw error;
    shortages.push(error);
  };
  await Promise.all(parts.map((part) => part.catch(noteShortage)));
  if (shortages[0] !== undefined) throw shortages[0];
}

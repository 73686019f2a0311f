import { must } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, type DiskFile, isNotFound } from "../../base/disk.ts";
import type { Offload } from "../../base/offload.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  BATCH_OVERHEAD,
  batchBaseOffset,
  batchLastOffset,
  batchLeaderEpoch,
  batchMagic,
  batchSizeBytes,
  isControl,
  MAGIC_V2,
} from "../../protocol/records/batch.ts";
import type { CleanedTransactions } from "./cleaned-transactions.ts";
import { CleaningAbortedError, type CleanerThrottle } from "./throttle.ts";
import {
  compactBatch,
  type CompactionRules,
  epochStartBatch,
  trackTransactions,
  visitKeys,
} from "./compaction.ts";
import { offsetFileName } from "../format/file-names.ts";
import type { OffsetMap } from "./offset-map.ts";
import type { SegmentSummary } from "../log/types.ts";
import { findBatchCorruption } from "../segment/batch-scanner.ts";
import { SegmentIndexes } from "../segment/indexes.ts";
import { cleanedPath, removeCleanedAfterShortage } from "../segment/swap.ts";
import { encodeTxnIndex } from "../format/txn-index.ts";

const CHUNK_BYTES = 1024 * 1024;

/** A segment to read, with the extent that its file must have. */
export type SourceSegment = Pick<SegmentSummary, "baseOffset" | "endOffset" | "sizeBytes">;

export interface SegmentCleanerDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly offload: Offload;
  readonly throttle: CleanerThrottle;
  /** Throws CleaningAbortedError if the log has changed so that the round must stop. */
  readonly checkAborted: () => void;
  /** Returns the leader epoch of the batch that starts at `baseOffset`, or -1 if it is unknown. */
  readonly epochAt: (baseOffset: number) => number;
}

/**
 * Fills the offset map with the latest offset of each key from `startOffset` on, ignoring aborted
 * records. Stops when the map is full, and returns the offset up to which the map is complete.
 * Throws KafkaError CORRUPT_MESSAGE, CleaningAbortedError or DiskError.
 */
export async function buildOffsetMap(
  dependencies: SegmentCleanerDependencies,
  directory: string,
  options: {
    readonly segments: readonly SourceSegment[];
    readonly startOffset: number;
    readonly map: OffsetMap;
    readonly transactions: CleanedTransactions;
  },
): Promise<number> {
  const { startOffset, map, transactions } = options;
  let mappedOffset = startOffset;
  for (const segment of options.segments) {
    const { endOffset } = segment;
    if (endOffset <= startOffset) continue;
    const reached = { isFull: false };
    await visitBatches(dependencies, directory, segment, async (bytes, at) => {
      const isAborted = await trackTransactions(bytes, at, transactions, dependencies.offload);
      if (batchLastOffset(bytes, at) < startOffset) return "continue";
      if (!isAborted && !isControl(bytes, at)) {
        const end = await visitKeys(bytes, at, dependencies.offload, (key, offset) => {
          if (offset < startOffset) return "continue";
          if (!map.put(key, offset)) return "stop";
          mappedOffset = offset + 1;
          return "continue";
        });
        if (end === "stopped") {
          reached.isFull = true;
          return "stop";
        }
      }
      mappedOffset = batchLastOffset(bytes, at) + 1;
      return "continue";
    });
    if (reached.isFull) break;
    mappedOffset = endOffset;
  }
  return mappedOffset;
}

/** The result of writing a group of segments to `.cleaned` files. */
export interface CleanedSegment {
  readonly baseOffset: number;
  /** The offset after the last batch. */
  readonly nextOffset: number;
  readonly sizeBytes: number;
  readonly oldSizeBytes: number;
  /** Whether compaction changed nothing, so that the swap can be skipped. */
  readonly isUnchanged: boolean;
  /** The offset after the last batch that has lost an expired tombstone or marker, or 0. */
  readonly purgedEndOffset: number;
}

/**
 * Compacts consecutive segments into one set of `.cleaned` files and fsyncs them. The last batch is
 * always kept, even if empty, so that the new segment still records its end offset. Throws
 * KafkaError CORRUPT_MESSAGE, CleaningAbortedError or DiskError.
 */
export async function cleanGroup(
  dependencies: SegmentCleanerDependencies,
  directory: string,
  options: {
    /** The segments to compact, ascending. */
    readonly segments: readonly SourceSegment[];
    readonly rules: CompactionRules;
    readonly transactions: CleanedTransactions;
    readonly indexIntervalBytes: number;
  },
): Promise<CleanedSegment> {
  const { disk, offload } = dependencies;
  const { rules, transactions, indexIntervalBytes } = options;
  const { baseOffset } = must(options.segments[0], "a group must have a segment");
  const file = await disk.open(cleanedPath(directory, baseOffset, ".log"), {
    create: true,
    truncate: true,
  });
  try {
    const target = new CleanedFile(dependencies, file, baseOffset, indexIntervalBytes);
    let oldSizeBytes = 0;
    let purgedEndOffset = 0;
    let isUnchanged = options.segments.length === 1;
    for (const [index, source] of options.segments.entries()) {
      const isLastSegment = index === options.segments.length - 1;
      oldSizeBytes += source.sizeBytes;
      await visitBatches(
        dependencies,
        directory,
        source,
        async (bytes, at, isLast) => {
          const compacted = await compactBatch(bytes, at, {
            rules,
            transactions,
            offload,
            retainsEmptyBatch: isLast && isLastSegment,
            onPurge: () => (purgedEndOffset = batchLastOffset(bytes, at) + 1),
          });
          const remaining = compacted ?? retainEpochStart(dependencies, bytes, at);
          if (remaining === null) isUnchanged = false;
          else {
            // An unchanged batch is a slice of the input. Compare the byte offset too, because
            // small buffers can share one pooled ArrayBuffer.
            const isSame =
              remaining.buffer === bytes.buffer && remaining.byteOffset === bytes.byteOffset + at;
            if (!isSame || remaining.length !== batchSizeBytes(bytes, at)) isUnchanged = false;
            target.add(remaining);
          }
          return "continue";
        },
        () => target.write(),
      );
    }
    await target.finish(directory, encodeTxnIndex(transactions.takeKept()));
    const { nextOffset, sizeBytes } = target;
    return { baseOffset, nextOffset, sizeBytes, oldSizeBytes, isUnchanged, purgedEndOffset };
  } catch (error) {
    await removeCleanedAfterShortage(disk, directory, baseOffset, error);
    throw error;
  } finally {
    await file.close();
  }
}

/**
 * Returns what must remain of a dropped batch: an empty batch if it starts a leader epoch, or else
 * null. A new replica, and a recovery without the epoch checkpoint, learn the epochs from the batches.
 * Without this one they would take the previous epoch to end later, and let a follower keep
 * uncommitted records of that epoch (invariant `replica-log-matching`). No epoch precedes epoch 0.
 */
function retainEpochStart(
  { epochAt }: SegmentCleanerDependencies,
  bytes: Buffer,
  at: number,
): Buffer | null {
  const epoch = batchLeaderEpoch(bytes, at);
  const startsEpoch = epoch > 0 && epoch > epochAt(batchBaseOffset(bytes, at) - 1);
  return startsEpoch ? epochStartBatch(bytes, at) : null;
}

/** A `.cleaned` segment that is being written, with its indexes. */
class CleanedFile {
  nextOffset: number;
  readonly #dependencies: SegmentCleanerDependencies;
  readonly #file: DiskFile;
  readonly #baseOffset: number;
  readonly #indexes: SegmentIndexes;
  readonly #indexIntervalBytes: number;
  #pending: Buffer[] = [];
  #writtenBytes = 0;
  #sizeBytes = 0;

  constructor(
    dependencies: SegmentCleanerDependencies,
    file: DiskFile,
    baseOffset: number,
    indexIntervalBytes: number,
  ) {
    this.#dependencies = dependencies;
    this.#file = file;
    this.#baseOffset = baseOffset;
    this.nextOffset = baseOffset;
    this.#indexes = SegmentIndexes.empty(baseOffset);
    this.#indexIntervalBytes = indexIntervalBytes;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  add(batch: Buffer): void {
    this.#indexes.addBatch(batch, 0, this.#sizeBytes, this.#indexIntervalBytes);
    this.#pending.push(batch);
    this.#sizeBytes += batch.length;
    this.nextOffset = batchLastOffset(batch) + 1;
  }

  async write(): Promise<void> {
    const pending = this.#pending;
    if (pending.length === 0) return;
    this.#pending = [];
    const position = this.#writtenBytes;
    this.#writtenBytes = this.#sizeBytes;
    await this.#file.writev(pending, position);
    await this.#dependencies.throttle.spend(this.#writtenBytes - position);
  }

  async finish(directory: string, txnIndex: Buffer): Promise<void> {
    const parts = { file: this.#file, indexes: this.#indexes, txnIndex };
    await finishSegment(this.#dependencies.disk, directory, this.#baseOffset, parts);
  }
}

/**
 * Fsyncs a `.log.cleaned` file, then writes and fsyncs its `.cleaned` indexes, so that the segment
 * can be swapped in. Throws DiskError.
 */
export async function finishSegment(
  disk: Disk,
  directory: string,
  baseOffset: number,
  {
    file: logFile,
    indexes,
    txnIndex,
  }: { readonly file: DiskFile; readonly indexes: SegmentIndexes; readonly txnIndex: Buffer },
): Promise<void> {
  await logFile.datasync();
  indexes.appendMaxTimestamp();
  const pathOf = (suffix: ".index" | ".timeindex" | ".txnindex"): string =>
    cleanedPath(directory, baseOffset, suffix);
  const paths = { offsets: pathOf(".index"), times: pathOf(".timeindex") };
  await indexes.store(disk, paths, true, true);
  // Create the file even if it is empty: to the swap, a missing file means that it has already been
  // renamed.
  const file = await disk.open(pathOf(".txnindex"), { create: true, truncate: true });
  try {
    if (txnIndex.length > 0) await file.writev([txnIndex], 0);
    await file.datasync();
  } finally {
    await file.close();
  }
}

type AsyncBatchVisitor = (
  bytes: Buffer,
  at: number,
  isLast: boolean,
) => Promise<"continue" | "stop">;

/**
 * Visits each batch of an inactive segment after validating it. A rewritten batch gets a new CRC,
 * which must never mask corruption (invariant `batch-checksum-valid`). The CRC does not cover the
 * base offset, by which a key's latest value is chosen, so the offsets must also be in order (rule
 * `verify-before-delete`). `afterChunk` is called before the read buffer is reused.
 */
async function visitBatches(
  dependencies: SegmentCleanerDependencies,
  directory: string,
  { baseOffset, endOffset, sizeBytes: endPosition }: SourceSegment,
  visit: AsyncBatchVisitor,
  afterChunk: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const { disk, throttle, epochAt } = dependencies;
  const checks = { minOffset: baseOffset, endOffset, epochAt, checksCrc: true };
  const before = { nextOffset: baseOffset, leaderEpoch: -1 };
  const path = `${directory}/${offsetFileName(baseOffset, ".log")}`;
  const file = await openSource(disk, path);
  try {
    let position = 0;
    let chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, endPosition));
    while (position < endPosition) {
      dependencies.checkAborted();
      const wantedBytes = Math.min(chunk.length, endPosition - position);
      const readBytes = await readSource(file, chunk.subarray(0, wantedBytes), position);
      await throttle.spend(readBytes);
      const bytes = chunk.subarray(0, readBytes);
      let at = 0;
      for (; isBatchWhole(bytes, at); at += batchSizeBytes(bytes, at)) {
        await throttle.maybeYield();
        if (findBatchCorruption(bytes, at, before, checks) !== null)
          throw corruptBatchError(path, position + at);
        before.nextOffset = batchLastOffset(bytes, at) + 1;
        const isLast = position + at + batchSizeBytes(bytes, at) === endPosition;
        if ((await visit(bytes, at, isLast)) === "stop") return;
      }
      await afterChunk();
      if (at === 0) chunk = Buffer.allocUnsafe(largerChunk(bytes, endPosition, position, path));
      position += at;
    }
  } finally {
    await file.close();
  }
}

async function openSource(disk: Disk, path: string): Promise<DiskFile> {
  try {
    return await disk.open(path);
  } catch (error) {
    if (!isNotFound(error)) throw error;
    throw new CleaningAbortedError(`${path} was removed during cleaning`, { cause: error });
  }
}

/**
 * Reads from the segment being cleaned. A read error is reported as corruption, so that it stops
 * the cleaning without failing the log.
 */
async function readSource(file: DiskFile, target: Buffer, position: number): Promise<number> {
  try {
    return await file.read(target, position);
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    throw new KafkaError("CORRUPT_MESSAGE", error.message, { cause: error });
  }
}

function isBatchWhole(bytes: Buffer, at: number): boolean {
  if (bytes.length - at < BATCH_OVERHEAD) return false;
  const sizeBytes = batchSizeBytes(bytes, at);
  return sizeBytes >= BATCH_OVERHEAD && sizeBytes <= bytes.length - at;
}

/**
 * Returns the chunk size needed for a batch that did not fit in the current chunk. Throws
 * KafkaError CORRUPT_MESSAGE if its header is invalid.
 */
function largerChunk(bytes: Buffer, endPosition: number, position: number, path: string): number {
  const sizeBytes = bytes.length < BATCH_OVERHEAD ? 0 : batchSizeBytes(bytes);
  const isPossible = sizeBytes > bytes.length && sizeBytes <= endPosition - position;
  if (!isPossible || batchMagic(bytes) !== MAGIC_V2) throw corruptBatchError(path, position);
  return sizeBytes;
}

function corruptBatchError(path: string, position: number): KafkaError {
  return new KafkaError("CORRUPT_MESSAGE", `${path}: corrupt batch at position ${position}`);
}

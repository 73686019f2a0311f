import { must } from "../../base/assert.ts";
import type { DiskFile } from "../../base/disk.ts";
import {
  BATCH_OVERHEAD,
  batchBaseOffset,
  batchLeaderEpoch,
  batchSizeBytes,
} from "../../protocol/records/batch.ts";
import { CHUNK_BYTES, isBatchStart } from "../segment/batch-source.ts";
import type { RecoveryTruncation, ScannedSegment } from "./corruption.ts";
import type { ScanOptions } from "../segment/batch-scanner.ts";
import { parentDirectory } from "../format/file-names.ts";
import type { LeaderEpochs } from "../format/leader-epochs.ts";
import { includesGap, loadCompactionGaps } from "./compaction-gaps.ts";
import type { LogOptions } from "./types.ts";
import type { StoredProducers } from "../format/log-files.ts";
import type { SegmentDependencies } from "../segment/segment.ts";
import { scanIndexes } from "../segment/indexes.ts";
import { TxnIndex } from "../format/txn-index.ts";

/**
 * How far the search for lost pages runs ahead of the scan. If it read a whole segment first, the
 * kernel could evict the pages before the scan reaches them, and read them from the device again.
 */
const COMPARISON_BYTES = 16 * 1024 * 1024;

/** The segment at which a recovery scan starts, and the state known up to that point. */
export interface ScanStart {
  /**
   * Opens a segment's `.log` file. The caller of the scan is responsible for closing it. Throws
   * DiskError.
   */
  readonly open: (baseOffset: number) => Promise<DiskFile>;
  /** Makes a segment durable and closes its file, once the log is known to continue after it. */
  readonly finish: (segment: ScannedSegment) => Promise<void>;
  readonly segmentBases: readonly number[];
  readonly firstIndex: number;
  /** The leader epoch cache so far. The scan updates it in place, and `producers` too. */
  readonly epochs: LeaderEpochs;
  /** Whether the leader epoch checkpoint passed its checksum. */
  readonly areEpochsVerified: boolean;
  /** The whole leader epoch checkpoint. It may list epochs whose batches were never written. */
  readonly checkpointedEpochs: LeaderEpochs;
  readonly producers: StoredProducers;
}

/** The result of a recovery scan. */
export interface LogScan {
  readonly segments: readonly ScannedSegment[];
  /** The point at which to truncate the log, or null if the files are valid to their end. */
  readonly truncation: RecoveryTruncation | null;
}

/**
 * Validates all batches from a given segment to the end of the log. Below the recovery point,
 * corrupt or missing data is recorded and skipped (invariant `corruption-is-not-torn-tail`). Above
 * it, the first invalid batch ends the log even if valid ones follow, because a power loss can
 * leave such holes (invariant `recovery-yields-prefix`).
 *
 * Invalid bytes at the end of a segment are not a hole if the next segment starts at the expected
 * offset. No record is missing then, and the later segments may hold acknowledged records
 * (invariant `recovery-keeps-fsynced`), so the scan continues and the caller removes those bytes.
 *
 * Leaves only the last file open, because a log can have more segments than the limit on open files.
 * Throws DiskError.
 */
export async function scanSegments(
  dependencies: SegmentDependencies,
  options: LogOptions,
  start: ScanStart,
): Promise<LogScan> {
  const { segmentBases } = start;
  const durableOffset = options.recoveryPoint ?? 0;
  const segments: ScannedSegment[] = [];
  for (let index = start.firstIndex; index < segmentBases.length; index += 1) {
    const baseOffset = must(segmentBases[index], "the segment index must be in range");
    const before = segments.at(-1);
    if (before !== undefined && before.nextOffset !== baseOffset) {
      const truncation = await handleSegmentGap(
        dependencies,
        before,
        { baseOffset, index },
        options,
      );
      if (truncation !== null) return { segments, truncation };
    }
    if (before !== undefined) await start.finish(before);
    const { segment, corruption } = await scanSegment(dependencies, options, start, index);
    segments.push(segment);
    if (corruption !== null && segment.nextOffset !== segmentBases[index + 1]) {
      const truncation = {
        offset: segment.nextOffset,
        reason: corruption,
        segment,
        nextIndex: index + 1,
      };
      return { segments, truncation };
    }
  }
  const last = must(segments.at(-1), "at least one segment must have been scanned");
  if (last.nextOffset < durableOffset) addMissing(last, durableOffset, "the end of the log");
  return { segments, truncation: null };
}

/**
 * Whether the unflushed tail of a partition without a flush policy can stay unflushed, as it does
 * in Kafka. A test of a power loss after a restart would otherwise pass here and fail on Kafka.
 * That is safe only if the disk rules out a pending truncation, which only an emulated page cache
 * can.
 */
export function mayStayUnflushed(options: LogOptions, file: DiskFile): boolean {
  const { allowsUnflushedRecovery = false, config } = options;
  const hasFlushPolicy = config.flushMessages !== Infinity || config.flushMs !== Infinity;
  return allowsUnflushedRecovery && !hasFlushPolicy && file.hasUnsyncedTruncation?.() === false;
}

/**
 * Rewrites the batches above the recovery point in place, so that the next fsync really persists
 * them. After a failed fsync, Linux keeps the lost pages in the page cache but marks them clean, so
 * a later fsync would succeed without writing them (rule `fsync-failure-is-final`). It writes the
 * exact bytes that were validated, in large chunks, because a second read could return different
 * data.
 */
class TailRewriter {
  readonly #file: DiskFile;
  #chunk = Buffer.alloc(0);
  #byteCount = 0;
  #position = 0;
  /** The position up to which `writeLostPages` has compared the page cache with the device. */
  #comparedPosition = 0;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  /**
   * Buffers the batch at index `at` of `bytes`. Returns a promise if the buffer is full and is
   * being written.
   */
  add(bytes: Buffer, at: number, position: number): "continue" | Promise<void> {
    const sizeBytes = batchSizeBytes(bytes, at);
    const endBytes = this.#byteCount + sizeBytes;
    if (endBytes > this.#chunk.length) {
      const larger = Buffer.allocUnsafe(CHUNK_BYTES + sizeBytes);
      this.#chunk.copy(larger, 0, 0, this.#byteCount);
      this.#chunk = larger;
    }
    if (this.#byteCount === 0) this.#position = position;
    bytes.copy(this.#chunk, this.#byteCount, at, at + sizeBytes);
    this.#byteCount = endBytes;
    return endBytes < CHUNK_BYTES ? "continue" : this.write();
  }

  /** Writes the buffered batches. Do not call `add` until it resolves. Throws DiskError. */
  async write(): Promise<void> {
    const bytes = this.#chunk.subarray(0, this.#byteCount);
    this.#byteCount = 0;
    if (bytes.length === 0) return;
    const endPosition = this.#position + bytes.length;
    if (endPosition > this.#comparedPosition) {
      const position = Math.max(this.#position, this.#comparedPosition);
      this.#comparedPosition = Math.ceil(endPosition / COMPARISON_BYTES) * COMPARISON_BYTES;
      await this.#file.writeLostPages?.(position, this.#comparedPosition);
    }
    await this.#file.writev([bytes], this.#position);
  }
}

/**
 * Handles an offset gap between two segments. Gaps left by compaction are accepted, and missing
 * offsets below the recovery point are recorded as corrupt. Returns a truncation if the gap extends
 * above the recovery point.
 */
async function handleSegmentGap(
  { disk }: SegmentDependencies,
  before: ScannedSegment,
  { baseOffset, index }: { readonly baseOffset: number; readonly index: number },
  { directory, config, recoveryPoint = 0, cleanedOffset = 0 }: LogOptions,
): Promise<RecoveryTruncation | null> {
  // The list of gaps outlasts a change of cleanup.policy.
  const gap = { offset: before.nextOffset, endOffset: baseOffset };
  const mayBeCompacted =
    config.cleanupPolicy.compacts || includesGap(await loadCompactionGaps(disk, directory), gap);
  if (baseOffset <= cleanedOffset || (mayBeCompacted && baseOffset <= recoveryPoint)) return null;
  const missingEnd = Math.min(baseOffset, recoveryPoint);
  if (before.nextOffset < missingEnd) addMissing(before, missingEnd, "a segment");
  if (baseOffset <= recoveryPoint) return null;
  const reason = "the next segment does not start at the expected offset";
  return { offset: before.nextOffset, reason, segment: null, nextIndex: index };
}

/**
 * Records offsets whose bytes are missing as a corrupt range, so that they are neither silently
 * skipped nor reused.
 */
function addMissing(segment: ScannedSegment, endOffset: number, what: string): void {
  const { sizeBytes: position, nextOffset: offset } = segment;
  const reason = `${what} is missing`;
  segment.corruptRanges.push({ position, endPosition: position, offset, endOffset, reason });
  segment.nextOffset = endOffset;
}

/**
 * Returns the offset below which invalid data in a segment is corruption instead of a torn tail.
 * This is the recovery point, or the end of the segment if it has been compacted. Compaction may
 * have removed the segment's last offsets, so a gap before the next segment does not show that the
 * log ends here.
 */
function corruptionBoundary(
  { recoveryPoint = 0, cleanedOffset = 0 }: LogOptions,
  nextBase = Infinity,
): number {
  return nextBase <= cleanedOffset ? Math.max(recoveryPoint, nextBase) : recoveryPoint;
}

/**
 * Returns the check for a batch above the recovery point that starts an epoch which the checkpoint
 * lacks. The CRC does not cover the epoch, so the next batch must not contradict it. Truncating only
 * that next batch would leave a short log with a high last epoch, which wins a best-log election.
 */
function epochStartCheck(
  { checkpointedEpochs, open }: ScanStart,
  { recoveryPoint = 0 }: LogOptions,
  file: DiskFile,
  nextBase: number | undefined,
): NonNullable<ScanOptions["checkEpochStart"]> {
  return async ({ epoch, startOffset }, endPosition) => {
    if (startOffset < recoveryPoint || checkpointedEpochs.epochAt(startOffset) === epoch)
      return null;
    const next = Buffer.alloc(BATCH_OVERHEAD);
    if ((await file.read(next, endPosition)) === 0 && nextBase !== undefined) {
      const nextFile = await open(nextBase);
      await nextFile.read(next, 0);
      await nextFile.close();
    }
    if (!isBatchStart(next) || batchBaseOffset(next) <= startOffset) return null;
    return batchLeaderEpoch(next) < epoch ? "batch leader epoch is higher than the next one" : null;
  };
}

async function scanSegment(
  { clock, report }: SegmentDependencies,
  options: LogOptions,
  start: ScanStart,
  index: number,
): Promise<{ readonly segment: ScannedSegment; readonly corruption: string | null }> {
  const { directory, config, recoveryPoint: durableOffset = 0 } = options;
  const { epochs, checkpointedEpochs, areEpochsVerified, producers } = start;
  const logDirectory = parentDirectory(directory);
  const baseOffset = must(start.segmentBases[index], "the segment index must be in range");
  const nextBase = start.segmentBases[index + 1];
  const file = await start.open(baseOffset);
  const fileBytes = await file.size();
  const nowMs = clock.nowMs();
  const txns = new TxnIndex([]);
  const rewriter = new TailRewriter(file);
  const staysUnflushed = mayStayUnflushed(options, file);
  // An epoch is checkpointed before its first batch is written, so a batch that disagrees is corrupt.
  // A sole replica does not truncate for that, because it has no other copy and no election to win.
  const checkedEndOffset = (options.replicaRole ?? "sole") === "sole" ? durableOffset : Infinity;
  const { indexes, scan } = await scanIndexes(
    { file, clock },
    {
      baseOffset,
      endPosition: fileBytes,
      intervalBytes: config.indexIntervalBytes,
      minLeaderEpoch: areEpochsVerified && baseOffset < durableOffset ? -1 : epochs.latestEpoch,
      epochAt: (offset) =>
        areEpochsVerified && offset < checkedEndOffset ? checkpointedEpochs.epochAt(offset) : -1,
      checkEpochStart: epochStartCheck(start, options, file, nextBase),
      // The active segment is never compacted. Older ones may be, even if the cleaner checkpoint
      // does not show it yet.
      gaplessFrom:
        config.cleanupPolicy.compacts && nextBase !== undefined ? Infinity : durableOffset,
      boundaryOffset: durableOffset,
      durableOffset: corruptionBoundary(options, nextBase),
      checksCrc: true,
      ...(nextBase === undefined ? {} : { endOffset: nextBase }),
    },
    (bytes, at, position) => {
      report?.scanned(logDirectory, batchSizeBytes(bytes, at));
      const offset = batchBaseOffset(bytes, at);
      epochs.assign(Math.max(batchLeaderEpoch(bytes, at), epochs.latestEpoch), offset);
      const completed = offset < producers.offset ? null : producers.state.update(bytes, at, nowMs);
      if (completed?.isAborted === true) txns.add(completed);
      if (offset < durableOffset || staysUnflushed) return "continue";
      return rewriter.add(bytes, at, position);
    },
  );
  await rewriter.write();
  const segment = {
    baseOffset,
    file,
    fileBytes,
    indexes,
    txns,
    producers: producers.state.encode(),
    sizeBytes: scan.endPosition,
    nextOffset: scan.nextOffset,
    corruptRanges: [...scan.corruptRanges],
  };
  return { segment, corruption: scan.corruption };
}

import { must } from "../../base/assert.ts";
import type { DiskFile } from "../../base/disk.ts";
import { batchBaseOffset, batchLeaderEpoch, batchSizeBytes } from "../../protocol/records/batch.ts";
import { CHUNK_BYTES } from "../segment/batch-source.ts";
import type { Cut, ScannedSegment } from "./corruption.ts";
import { parentDirectory } from "../format/file-names.ts";
import type { LeaderEpochs } from "../format/leader-epochs.ts";
import type { LogConfig, LogOptions } from "../segment/log-config.ts";
import type { StoredProducers } from "../format/log-files.ts";
import { encodeProducerSnapshot } from "../format/producer-snapshot.ts";
import type { SegmentDependencies } from "../segment/segment.ts";
import { scanIndexes } from "../segment/indexes.ts";
import { TxnIndex } from "../format/txn-index.ts";

export interface ScanStart {
  /** Opens a segment's file, for who has to close it. Throws DiskError. */
  readonly open: (baseOffset: number) => Promise<DiskFile>;
  readonly segmentBases: readonly number[];
  readonly firstIndex: number;
  /** Completed by the scan, as are the producers. */
  readonly epochs: LeaderEpochs;
  /** A batch below the durable point that says otherwise than the epochs is damaged. */
  readonly areEpochsCertain: boolean;
  readonly producers: StoredProducers;
}

export interface LogScan {
  readonly segments: readonly ScannedSegment[];
  /** null: the files end where the log ends. */
  readonly cut: Cut | null;
}

/**
 * Checks all batches from a segment on. Below the durable point nothing ends the log: what is damaged
 * there, or missing, is noted and gone over (R10, S16). Above it the first batch that is not whole does,
 * even if good ones follow: a power cut leaves such holes (S3). The files stay open. Throws DiskError.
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
    const baseOffset = must(segmentBases[index], "the index is in range");
    const before = segments.at(-1);
    if (before !== undefined && before.nextOffset !== baseOffset) {
      const cut = goOverGap(before, baseOffset, index, options);
      if (cut !== null) return { segments, cut };
    }
    const { segment, damage } = await scanSegment(dependencies, options, start, index);
    segments.push(segment);
    if (damage !== null) {
      const cut = { offset: segment.nextOffset, reason: damage, segment, nextIndex: index + 1 };
      return { segments, cut };
    }
  }
  const last = must(segments.at(-1), "one segment at least was scanned");
  if (last.nextOffset < durableOffset) addMissing(last, durableOffset, "the end of the log");
  return { segments, cut: null };
}

function promisesSyncs({ flushMessages, flushMs }: LogConfig): boolean {
  return flushMessages !== Infinity || flushMs !== Infinity;
}

/**
 * What a failed sync has lost is still shown by Linux, and counts as written: the next sync would succeed
 * and keep nothing of it (R9). So all that may not be durable is written once more, in large portions: the
 * very bytes that were checked, as a second read could bring others.
 */
class Rewriting {
  readonly #file: DiskFile;
  #portion = Buffer.alloc(0);
  #byteCount = 0;
  #position = 0;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  /** Takes the next batch, which begins at `at` in `bytes`. */
  add(bytes: Buffer, at: number, position: number): "go on" | Promise<void> {
    const sizeBytes = batchSizeBytes(bytes, at);
    const endBytes = this.#byteCount + sizeBytes;
    if (endBytes > this.#portion.length) {
      const larger = Buffer.allocUnsafe(CHUNK_BYTES + sizeBytes);
      this.#portion.copy(larger, 0, 0, this.#byteCount);
      this.#portion = larger;
    }
    if (this.#byteCount === 0) this.#position = position;
    bytes.copy(this.#portion, this.#byteCount, at, at + sizeBytes);
    this.#byteCount = endBytes;
    return endBytes < CHUNK_BYTES ? "go on" : this.write();
  }

  /** Writes what was taken; nothing is taken meanwhile. Throws DiskError. */
  async write(): Promise<void> {
    const bytes = this.#portion.subarray(0, this.#byteCount);
    this.#byteCount = 0;
    if (bytes.length > 0) await this.#file.writev([bytes], this.#position);
  }
}

/** A segment does not begin where the one before ends: because of compaction, or something is missing. */
function goOverGap(
  before: ScannedSegment,
  baseOffset: number,
  index: number,
  { config, recoveryPoint = 0, cleanedOffset = 0 }: LogOptions,
): Cut | null {
  const isCompacted =
    baseOffset <= cleanedOffset || (config.cleanupPolicy.compacts && baseOffset <= recoveryPoint);
  if (isCompacted) return null;
  const missingEnd = Math.min(baseOffset, recoveryPoint);
  if (before.nextOffset < missingEnd) addMissing(before, missingEnd, "a segment");
  if (baseOffset <= recoveryPoint) return null;
  const reason = "the next segment begins at another offset";
  return { offset: before.nextOffset, reason, segment: null, nextIndex: index };
}

/** No bytes are left of these offsets, but they must not be passed over in silence, or used again. */
function addMissing(segment: ScannedSegment, endOffset: number, what: string): void {
  const { sizeBytes: position, nextOffset: offset } = segment;
  const reason = `${what} is missing`;
  segment.stretches.push({ position, endPosition: position, offset, endOffset, reason });
  segment.nextOffset = endOffset;
}

async function scanSegment(
  { clock, report }: SegmentDependencies,
  options: LogOptions,
  start: ScanStart,
  index: number,
): Promise<{ readonly segment: ScannedSegment; readonly damage: string | null }> {
  const { directory, config, recoveryPoint: durableOffset = 0 } = options;
  const { epochs, areEpochsCertain, producers } = start;
  const logDirectory = parentDirectory(directory);
  const baseOffset = must(start.segmentBases[index], "the index is in range");
  const nextBase = start.segmentBases[index + 1];
  const file = await start.open(baseOffset);
  const fileBytes = await file.size();
  const nowMs = clock.nowMs();
  const txns = new TxnIndex([]);
  const rewriting = new Rewriting(file);
  const { indexes, scan } = await scanIndexes(
    { file, clock },
    {
      baseOffset,
      endPosition: fileBytes,
      intervalBytes: config.indexIntervalBytes,
      minLeaderEpoch: areEpochsCertain && baseOffset < durableOffset ? -1 : epochs.latestEpoch,
      epochAt: (offset) =>
        areEpochsCertain && offset < durableOffset ? epochs.epochAt(offset) : -1,
      // The active segment is never compacted; the others may be, before that is known here.
      gaplessFrom:
        config.cleanupPolicy.compacts && nextBase !== undefined ? Infinity : durableOffset,
      borderOffset: durableOffset,
      durableOffset,
      checksCrc: true,
      ...(nextBase === undefined ? {} : { endOffset: nextBase }),
    },
    (bytes, at, position) => {
      report?.scanned(logDirectory, batchSizeBytes(bytes, at));
      const offset = batchBaseOffset(bytes, at);
      const leaderEpoch = batchLeaderEpoch(bytes, at);
      if (leaderEpoch > epochs.latestEpoch) epochs.assign(leaderEpoch, offset);
      if (offset >= producers.offset) {
        const completed = producers.state.update(bytes, at, nowMs);
        if (completed?.isAborted === true) txns.add(completed);
      }
      if (offset < durableOffset || !promisesSyncs(config)) return "go on";
      return rewriting.add(bytes, at, position);
    },
  );
  await rewriting.write();
  const segment = {
    baseOffset,
    file,
    fileBytes,
    indexes,
    txns,
    producers: encodeProducerSnapshot(producers.state.snapshot()),
    sizeBytes: scan.endPosition,
    nextOffset: scan.nextOffset,
    stretches: [...scan.stretches],
  };
  return { segment, damage: scan.damage };
}

import type { Clock } from "../../base/clock.ts";
import { type Disk, type DiskFile, isNotFound } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import {
  CorruptFileError,
  decodeSegmentCheckpoint,
  encodeSegmentCheckpoint,
} from "../format/checkpoint.ts";
import { offsetFileName, SEGMENT_CHECKPOINT } from "../format/file-names.ts";
import {
  type LogFiles,
  readUnlessMissing,
  replaceLogFile,
  type StoredEpochs,
} from "../format/log-files.ts";
import { scanBatches } from "../segment/batch-scanner.ts";
import { MISSING_SEGMENT_PLACEHOLDER } from "../segment/corruption.ts";
import type { LogOptions } from "./types.ts";

export interface MissingSegmentsDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The files of a log that show which segments it should have. */
export interface SegmentEvidence {
  readonly files: LogFiles;
  readonly epochs: StoredEpochs | null;
  /** Whether a crash interrupted a segment swap, which can leave indexes without a segment. */
  readonly wasSwapInterrupted: boolean;
}

/** The offsets of one or more consecutive segments that are missing. */
interface Hole {
  readonly offset: number;
  readonly endOffset: number;
}

/** Size of an offset index entry: a relative offset and a file position, both int32. */
const INDEX_ENTRY_BYTES = 8;

/**
 * Finds the segments that have disappeared from the start or the middle of a log, logs them, and
 * writes a placeholder segment for each hole (rule `local-loss-stays-local`). A placeholder holds
 * no valid batch, so reads, compaction and repair treat its offsets as corrupt.
 *
 * Returns the end offset of the last hole, including holes that an earlier run found, or 0 if there
 * is none. Throws DiskError.
 */
export async function markMissingSegments(
  dependencies: MissingSegmentsDependencies,
  options: LogOptions,
  evidence: SegmentEvidence,
): Promise<number> {
  const { disk, logger } = dependencies;
  const { directory } = options;
  const holes = [
    ...findHoleAtStart(options, evidence),
    ...(await findHolesBetweenSegments(dependencies, options, evidence)),
  ];
  if (holes.length === 0) return 0;
  logger.error(
    { directory, missingOffsets: holes },
    "Log segments are missing. Their offsets will be fetched from another replica, and reading them " +
      "here fails until then. If no replica has them, restore the files from a backup, or give up " +
      "the records with kafka-delete-records",
  );
  for (const { offset } of holes) {
    await replaceLogFile(
      disk,
      directory,
      offsetFileName(offset, ".log"),
      MISSING_SEGMENT_PLACEHOLDER,
    );
  }
  return Math.max(...holes.map(({ endOffset }) => endOffset));
}

/**
 * Writes `segment-checkpoint`. An offset gap between two neighbors in this list is not a hole. The
 * next fsync of the directory makes the file durable. Throws DiskError.
 */
export function checkpointSegments(
  disk: Disk,
  directory: string,
  baseOffsets: readonly number[],
): Promise<void> {
  return replaceLogFile(disk, directory, SEGMENT_CHECKPOINT, encodeSegmentCheckpoint(baseOffsets));
}

/**
 * Compares the first segment with the checkpointed log start offset, which a replicated log
 * advances before it deletes segments. The first leader epoch must agree, because a log that was
 * copied into the log directory has no checkpointed start offset.
 */
function findHoleAtStart(
  { logStartOffset = 0, replicaRole }: LogOptions,
  { files, epochs }: SegmentEvidence,
): Hole[] {
  const [endOffset = 0] = files.segmentBases;
  const firstEpoch = epochs?.isVerified === true ? epochs.epochs.entries[0] : undefined;
  if (replicaRole === "sole" || firstEpoch === undefined) return [];
  const offset = Math.max(logStartOffset, firstEpoch.startOffset);
  return offset < endOffset ? [{ offset, endOffset }] : [];
}

/**
 * Checks that each segment ends where the next one starts. Above the recovery point, a gap can be
 * the result of a power loss and is left to the recovery scan. Compaction leaves gaps too, so a gap
 * among compacted segments counts only if a segment is known to have started inside it.
 */
async function findHolesBetweenSegments(
  dependencies: MissingSegmentsDependencies,
  options: LogOptions,
  evidence: SegmentEvidence,
): Promise<Hole[]> {
  const { directory, recoveryPoint = 0, logStartOffset = 0 } = options;
  const { files, wasSwapInterrupted } = evidence;
  if (files.segmentBases.length < 2) return [];
  const compacted = await loadCompactedSegments(dependencies.disk, options, evidence);
  const compactedEndOffset = compacted.at(-1) ?? 0;
  const known = [...compacted, ...(wasSwapInterrupted ? [] : files.strayIndexBases)];
  const holes: Hole[] = [];
  for (const [index, baseOffset] of files.segmentBases.entries()) {
    const endOffset = files.segmentBases[index + 1];
    if (endOffset === undefined || endOffset <= logStartOffset) continue;
    const segment = { directory, baseOffset, endOffset };
    const mustBeGapless =
      endOffset <= recoveryPoint &&
      (endOffset > compactedEndOffset ||
        known.some((base) => baseOffset < base && base < endOffset));
    const offset = await findEndOffset(dependencies, segment, mustBeGapless);
    if (offset < endOffset) holes.push({ offset, endOffset });
  }
  return holes;
}

/**
 * Returns the base offsets of the segments as of the last compaction, or none if the log was never
 * compacted. If the log may have been compacted without a valid `segment-checkpoint`, for example by
 * Kafka, its present segments are checkpointed instead.
 */
async function loadCompactedSegments(
  disk: Disk,
  { directory, config, cleanedOffset = 0 }: LogOptions,
  { files, epochs }: SegmentEvidence,
): Promise<readonly number[]> {
  // Kafka writes its leader epoch checkpoint without a checksum.
  const mayBeImported = epochs === null ? config.cleanupPolicy.compacts : !epochs.isVerified;
  const stored = mayBeImported ? null : await readSegmentCheckpoint(disk, directory);
  if (stored !== null && cleanedOffset <= (stored.at(-1) ?? 0)) return stored;
  await checkpointSegments(disk, directory, files.segmentBases);
  return files.segmentBases;
}

/** Reads `segment-checkpoint`. Returns an empty list if there is no such file, and null if it is corrupt. */
async function readSegmentCheckpoint(disk: Disk, directory: string): Promise<number[] | null> {
  const bytes = await readUnlessMissing(disk, `${directory}/${SEGMENT_CHECKPOINT}`);
  try {
    return bytes === null ? [] : decodeSegmentCheckpoint(bytes);
  } catch (error) {
    if (error instanceof CorruptFileError) return null;
    throw error;
  }
}

interface SegmentRange {
  readonly directory: string;
  readonly baseOffset: number;
  /** The next segment's base offset. */
  readonly endOffset: number;
}

/**
 * Returns the offset from which records are missing between a segment and the next one, or the next
 * one's base offset if none are. Corrupt batches do not count, since reads detect those.
 */
async function findEndOffset(
  { disk, clock }: MissingSegmentsDependencies,
  { directory, baseOffset, endOffset }: SegmentRange,
  mustBeGapless: boolean,
): Promise<number> {
  const file = await disk.open(`${directory}/${offsetFileName(baseOffset, ".log")}`);
  try {
    const endPosition = await file.size();
    if (await isPlaceholder(file, endPosition)) return baseOffset;
    if (!mustBeGapless) return endOffset;
    const range = { endPosition, minOffset: baseOffset, endOffset, checksCrc: true };
    const scanFrom = (startPosition: number) =>
      scanBatches({ file, clock }, { startPosition, ...range }, () => "continue");
    const indexPath = `${directory}/${offsetFileName(baseOffset, ".index")}`;
    const position = await readLastIndexedPosition(disk, indexPath);
    const isUsable = position > 0 && position < endPosition;
    if (isUsable && (await scanFrom(position)).nextOffset === endOffset) return endOffset;
    // The index may be wrong, so only a scan of the whole segment proves a gap.
    const { corruption, nextOffset } = await scanFrom(0);
    return corruption === null ? nextOffset : endOffset;
  } finally {
    await file.close();
  }
}

async function isPlaceholder(file: DiskFile, sizeBytes: number): Promise<boolean> {
  if (sizeBytes !== MISSING_SEGMENT_PLACEHOLDER.length) return false;
  const bytes = Buffer.alloc(sizeBytes);
  await file.read(bytes, 0);
  return bytes.equals(MISSING_SEGMENT_PLACEHOLDER);
}

/** Returns the unvalidated file position in the last entry of an offset index, or 0 if it has none. */
async function readLastIndexedPosition(disk: Disk, path: string): Promise<number> {
  let file: DiskFile;
  try {
    file = await disk.open(path);
  } catch (error) {
    if (isNotFound(error)) return 0;
    throw error;
  }
  try {
    const entry = Buffer.alloc(INDEX_ENTRY_BYTES);
    await file.read(entry, Math.max(0, (await file.size()) - INDEX_ENTRY_BYTES));
    return entry.readInt32BE(4);
  } finally {
    await file.close();
  }
}

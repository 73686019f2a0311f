import type { Clock } from "../../base/clock.ts";
import type { Disk } from "../../base/disk.ts";
import { TimeSlice } from "../../base/time-slice.ts";
import { KafkaError, ProtocolError } from "../../protocol/errors/kafka-error.ts";
import {
  batchBaseOffset,
  batchLeaderEpoch,
  batchNextOffset,
  batchSizeBytes,
  isControl,
} from "../../protocol/records/batch.ts";
import { buildBatch } from "../../protocol/records/batch-builder.ts";
import { scanBatches } from "../../storage/segment/batch-scanner.ts";
import { valuesOf } from "./committed-batches.ts";
import {
  isSnapshotFooter,
  snapshotFooterBatch,
  type SnapshotHeader,
  snapshotHeaderBatch,
  snapshotHeaderIn,
} from "./control-records.ts";
import type { SnapshotId } from "../core/messages.ts";

/** A snapshot file is incomplete, is corrupt or does not match the id in its name. */
export class SnapshotError extends Error {
  override readonly name = "SnapshotError";
}

export interface SnapshotPorts {
  readonly disk: Disk;
  readonly clock: Clock;
}

/** Target size of a snapshot's batches. Only the last one can be smaller. */
const BATCH_BYTES = 64 * 1024;

const NAME = /^(\d{20})-(\d{10})\.checkpoint$/;
export const SNAPSHOT_SUFFIX = ".checkpoint";

/** Returns Kafka's file name for the snapshot: `<end offset>-<epoch>.checkpoint`. */
export function snapshotFileName({ endOffset, epoch }: SnapshotId): string {
  return `${String(endOffset).padStart(20, "0")}-${String(epoch).padStart(10, "0")}${SNAPSHOT_SUFFIX}`;
}

/** Parses the id from a snapshot's file name. Returns null for any other file. */
export function snapshotIdOf(fileName: string): SnapshotId | null {
  const [, endOffset, epoch] = NAME.exec(fileName) ?? [];
  if (endOffset === undefined || epoch === undefined) return null;
  return { endOffset: Number(endOffset), epoch: Number(epoch) };
}

/**
 * Writes and fsyncs a snapshot file in Kafka's format (KIP-630), yielding to the event loop between
 * time slices. The caller must fsync the directory. Throws DiskError.
 */
export async function writeSnapshotFile(
  { disk, clock }: SnapshotPorts,
  path: string,
  { id, head }: { readonly id: SnapshotId; readonly head: SnapshotHeader },
  records: Iterable<Buffer>,
): Promise<void> {
  const { epoch: leaderEpoch } = id;
  const { timestampMs } = head;
  const timeSlice = new TimeSlice(clock);
  const file = await disk.open(path, { create: true, truncate: true });
  try {
    let position = 0;
    const write = async (batch: Buffer): Promise<void> => {
      await file.writev([batch], position);
      position += batch.length;
      if (timeSlice.isOver) await timeSlice.next();
    };
    const first = snapshotHeaderBatch(head, leaderEpoch);
    await write(first);
    let baseOffset = batchNextOffset(first);
    for (const values of batched(records)) {
      const newRecords = values.map((value) => ({ key: null, value }));
      await write(buildBatch({ records: newRecords, baseOffset, leaderEpoch, timestampMs }));
      baseOffset += values.length;
    }
    await write(snapshotFooterBatch(baseOffset, leaderEpoch, timestampMs));
    await file.datasync();
  } finally {
    await file.close();
  }
}

function* batched(records: Iterable<Buffer>): Generator<Buffer[]> {
  let values: Buffer[] = [];
  let sizeBytes = 0;
  for (const value of records) {
    values.push(value);
    sizeBytes += value.length;
    if (sizeBytes < BATCH_BYTES) continue;
    yield values;
    values = [];
    sizeBytes = 0;
  }
  if (values.length > 0) yield values;
}

/**
 * Reads a snapshot file from header to footer, passing each batch's record values to `visit`.
 * Throws SnapshotError if the file is incomplete or corrupt, possibly after some values were
 * visited, or DiskError.
 */
export async function readSnapshotFile(
  { disk, clock }: SnapshotPorts,
  path: string,
  id: SnapshotId,
  visit: (head: SnapshotHeader, values: Buffer[]) => void,
): Promise<SnapshotHeader> {
  const file = await disk.open(path);
  const read: { head: SnapshotHeader | null; nextOffset: number; hasFooter: boolean } = {
    head: null,
    nextOffset: 0,
    hasFooter: false,
  };
  const onBatch = (bytes: Buffer, at: number): void => {
    const batch = bytes.subarray(at, at + batchSizeBytes(bytes, at));
    const isNext = batchBaseOffset(batch) === read.nextOffset && !read.hasFooter;
    if (!isNext || batchLeaderEpoch(batch) !== id.epoch)
      throw corruptSnapshotError(path, "a batch has an unexpected offset or epoch");
    if (read.head === null) {
      read.head = snapshotHeaderIn(batch);
      if (read.head === null)
        throw corruptSnapshotError(path, "the header or the voters record is missing");
    } else if (isControl(batch)) read.hasFooter = isSnapshotFooter(batch);
    else visit(read.head, valuesOf(batch, 0));
  };
  try {
    const sizeBytes = await file.size();
    const scan = await scanBatches(
      { file, clock },
      { startPosition: 0, endPosition: sizeBytes, minOffset: 0, checksCrc: true },
      (bytes, at) => {
        onBatch(bytes, at);
        read.nextOffset = batchNextOffset(bytes, at);
        return "continue";
      },
    );
    if (scan.corruption !== null) throw corruptSnapshotError(path, scan.corruption);
    if (read.head === null || !read.hasFooter)
      throw corruptSnapshotError(path, "the footer is missing");
    return read.head;
  } catch (error) {
    if (error instanceof KafkaError || error instanceof ProtocolError) {
      throw corruptSnapshotError(path, error.message);
    }
    throw error;
  } finally {
    await file.close();
  }
}

function corruptSnapshotError(path: string, reason: string): SnapshotError {
  return new SnapshotError(`Snapshot ${path} is corrupt: ${reason}`);
}

import { assert, must } from "../../../../src/base/assert.ts";
import type { CheckedRecord } from "../data/committed-log.ts";

/** What one record of `__share_group_state` says about the group's progress. */
export interface StoredProgress {
  readonly isSnapshot: boolean;
  readonly partitionIndex: number;
  /** -1 before the group has a start offset. */
  readonly startOffset: number;
  /** The offsets that are stored as acknowledged, archiving or archived. */
  readonly finishedOffsets: readonly number[];
}

/** Positions in Kafka's ShareSnapshotValue and ShareUpdateValue, which follow a version of two bytes. */
const SNAPSHOT = { startOffset: 14, batches: 38 };
const UPDATE = { startOffset: 10, batches: 18 };
/** Two offsets, the state, the delivery count, and an empty list of tagged fields. */
const BATCH_BYTES = 20;
const AVAILABLE = 0;

/**
 * Decodes a record by Kafka's format, without the broker's schemas, so that an error in those cannot
 * cancel out. A run has one group and one topic, and deletes no state.
 */
export function decodeProgress(record: CheckedRecord): StoredProgress {
  const key = Buffer.from(must(record.key, "a state record has a key"), "latin1");
  const value = must(record.value, "the state of the group is never deleted");
  const isSnapshot = key.readInt16BE() === 0;
  const layout = isSnapshot ? SNAPSHOT : UPDATE;
  const offsetAt = (position: number): number => Number(value.readBigInt64BE(position));
  const finishedOffsets: number[] = [];
  for (const at of batchPositions(value, layout.batches)) {
    if (value.readInt8(at + 16) === AVAILABLE) continue;
    for (let offset = offsetAt(at); offset <= offsetAt(at + 8); offset += 1)
      finishedOffsets.push(offset);
  }
  const partitionIndex = key.readInt32BE(key.length - 4);
  return { isSnapshot, partitionIndex, startOffset: offsetAt(layout.startOffset), finishedOffsets };
}

/** The array starts with its length plus one, as a varint of one or two bytes. */
function batchPositions(value: Buffer, at: number): number[] {
  const low = value.readUInt8(at);
  const isLong = low >= 0x80;
  const length = (isLong ? low - 0x80 + 0x80 * value.readUInt8(at + 1) : low) - 1;
  const first = at + (isLong ? 2 : 1);
  assert(first + length * BATCH_BYTES < value.length, "a state record has Kafka's format");
  return Array.from({ length }, (_, index) => first + index * BATCH_BYTES);
}

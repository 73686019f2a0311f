import { assert } from "../../base/assert.ts";
import { int32At, int64At, setInt64 } from "../../base/big-endian.ts";
import { CorruptFileError } from "./checkpoint.ts";
import { IndexBytes } from "./index-bytes.ts";
import { SparseIndex } from "./sparse-index.ts";

const ENTRY_BYTES = 12;

/** A time index entry: a timestamp and the offset at which it was reached. */
export interface TimestampOffset {
  readonly timestampMs: number;
  readonly offset: number;
}

/**
 * A segment's sparse time index (`.timeindex`). An entry holds the max timestamp so far and the
 * last offset of the batch that contains it: int64 timestamp, int32 relative offset.
 */
export class TimeIndex extends SparseIndex<TimestampOffset> {
  static empty(baseOffset: number): TimeIndex {
    return new TimeIndex(baseOffset, IndexBytes.empty(ENTRY_BYTES));
  }

  /**
   * Decodes a time index file. Throws CorruptFileError unless timestamps and offsets increase. This
   * also rejects the zeros that a power loss or Kafka's index preallocation can leave.
   */
  static decode(baseOffset: number, content: Buffer): TimeIndex {
    const bytes = IndexBytes.decode(ENTRY_BYTES, content);
    const index = new TimeIndex(baseOffset, bytes);
    let last: TimestampOffset = { timestampMs: -1, offset: baseOffset - 1 };
    for (let i = 0; i < bytes.entryCount; i += 1) {
      const entry = index.entry(i);
      const isZero = entry.timestampMs === 0 && entry.offset === baseOffset;
      if (isZero || entry.timestampMs <= last.timestampMs || entry.offset <= last.offset) {
        throw new CorruptFileError("the time index entries are not increasing");
      }
      last = entry;
    }
    return index;
  }

  entry(index: number): TimestampOffset {
    const { content } = this.bytes;
    const at = index * ENTRY_BYTES;
    return {
      timestampMs: int64At(content, at),
      offset: this.baseOffset + int32At(content, at + 8),
    };
  }

  /**
   * Appends the entry if its timestamp is greater than the last one. Returns whether it was
   * appended.
   */
  maybeAppend({ timestampMs, offset }: TimestampOffset): boolean {
    const last = this.last();
    if (timestampMs <= (last?.timestampMs ?? -1)) return false;
    assert(last === null || offset > last.offset, "time index offsets must increase");
    const at = this.bytes.grow();
    setInt64(this.bytes.content, at, timestampMs);
    this.bytes.content.writeInt32BE(offset - this.baseOffset, at + 8);
    return true;
  }

  /**
   * Whether the index has reached `maxBytes`. One slot is reserved for the entry written when the
   * segment rolls.
   */
  isFull(maxBytes: number): boolean {
    return this.entryCount >= Math.max(1, Math.floor(maxBytes / ENTRY_BYTES) - 1);
  }

  /** Returns the last entry with a timestamp below `timestampMs`, or null if there is none. */
  lastBefore(timestampMs: number): TimestampOffset | null {
    return this.lastWhere((index) => this.entry(index).timestampMs < timestampMs);
  }

  /** Returns the last entry with an offset below `endOffset`, or null if there is none. */
  lastBelowOffset(endOffset: number): TimestampOffset | null {
    return this.lastWhere((index) => this.entry(index).offset < endOffset);
  }
}

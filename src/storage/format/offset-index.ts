import { assert } from "../../base/assert.ts";
import { CorruptFileError } from "./checkpoint.ts";
import { IndexBytes } from "./index-bytes.ts";
import { SparseIndex } from "./sparse-index.ts";

const ENTRY_BYTES = 8;

/**
 * An offset index entry: the last offset of a batch and the file position at which the batch
 * starts.
 */
export interface OffsetPosition {
  readonly offset: number;
  readonly position: number;
}

/**
 * A segment's sparse offset index (`.index`), which maps offsets to file positions. As in Kafka, an
 * entry holds the last offset of a batch and the position at which that batch starts: int32
 * relative offset, int32 position.
 */
export class OffsetIndex extends SparseIndex<OffsetPosition> {
  static empty(baseOffset: number): OffsetIndex {
    return new OffsetIndex(baseOffset, IndexBytes.empty(ENTRY_BYTES));
  }

  /**
   * Decodes an index file. Throws CorruptFileError unless the entries increase and point below
   * `endPosition`. This also rejects the zero-padded index that Kafka leaves when it is killed.
   */
  static decode(baseOffset: number, content: Buffer, endPosition: number): OffsetIndex {
    const bytes = IndexBytes.decode(ENTRY_BYTES, content);
    const index = new OffsetIndex(baseOffset, bytes);
    // The first batch of a segment has no entry.
    let last: OffsetPosition = { offset: baseOffset - 1, position: 0 };
    for (let i = 0; i < bytes.entryCount; i += 1) {
      const entry = index.entry(i);
      if (entry.offset <= last.offset || entry.position <= last.position) {
        throw new CorruptFileError("the offset index entries are not increasing");
      }
      last = entry;
    }
    if (last.position >= endPosition) {
      throw new CorruptFileError("the offset index points past the end of its segment");
    }
    return index;
  }

  entry(index: number): OffsetPosition {
    const { content } = this.bytes;
    const at = index * ENTRY_BYTES;
    return {
      offset: this.baseOffset + content.readInt32BE(at),
      position: content.readInt32BE(at + 4),
    };
  }

  append(lastOffset: number, position: number): void {
    const relativeOffset = lastOffset - this.baseOffset;
    assert(
      relativeOffset <= 0x7fffffff,
      "the relative offset of an index entry must fit in an int32",
    );
    const at = this.bytes.grow();
    this.bytes.content.writeInt32BE(relativeOffset, at);
    this.bytes.content.writeInt32BE(position, at + 4);
  }

  isFull(maxBytes: number): boolean {
    return this.entryCount >= Math.max(1, Math.floor(maxBytes / ENTRY_BYTES));
  }

  /**
   * Returns the last entry at or below `offset`, or null if the search must start at the beginning
   * of the segment.
   */
  floor(offset: number): OffsetPosition | null {
    const relativeOffset = offset - this.baseOffset;
    const { content } = this.bytes;
    return this.lastWhere((index) => content.readInt32BE(index * ENTRY_BYTES) <= relativeOffset);
  }
}

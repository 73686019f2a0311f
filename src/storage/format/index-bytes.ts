import { CorruptFileError } from "./checkpoint.ts";

const FIRST_ENTRY_COUNT = 64;
const NO_BYTES = Buffer.alloc(0);

/**
 * A growable buffer of fixed-size index entries in their on-disk format. It tracks how many entries
 * have been written to the index file.
 */
export class IndexBytes {
  readonly entryBytes: number;
  /**
   * The entries (`sizeBytes` bytes), followed by spare capacity. Replaced when the buffer grows.
   */
  content: Buffer;
  #entryCount: number;
  #storedCount: number;

  private constructor(entryBytes: number, content: Buffer, entryCount: number) {
    this.entryBytes = entryBytes;
    this.content = content;
    this.#entryCount = entryCount;
    this.#storedCount = entryCount;
  }

  static empty(entryBytes: number): IndexBytes {
    return new IndexBytes(entryBytes, NO_BYTES, 0);
  }

  /**
   * Wraps the content of an index file. Throws CorruptFileError if the last entry is incomplete.
   */
  static decode(entryBytes: number, content: Buffer): IndexBytes {
    if (content.length % entryBytes !== 0) {
      throw new CorruptFileError("the last index entry is truncated");
    }
    return new IndexBytes(entryBytes, content, content.length / entryBytes);
  }

  get entryCount(): number {
    return this.#entryCount;
  }

  get sizeBytes(): number {
    return this.#entryCount * this.entryBytes;
  }

  /** Size of the entries that have not been written to the file yet. */
  get unstoredBytes(): number {
    return (this.#entryCount - this.#storedCount) * this.entryBytes;
  }

  /** Adds space for one entry and returns its position in `content`. */
  grow(): number {
    const at = this.sizeBytes;
    if (at + this.entryBytes > this.content.length) {
      const grown = Buffer.alloc(Math.max(FIRST_ENTRY_COUNT * this.entryBytes, 2 * at));
      this.content.copy(grown, 0, 0, at);
      this.content = grown;
    }
    this.#entryCount += 1;
    return at;
  }

  /** Returns the unwritten entries and their file position, and marks them as written. */
  takeUnstored(): { readonly bytes: Buffer; readonly position: number } {
    const position = this.#storedCount * this.entryBytes;
    this.#storedCount = this.#entryCount;
    return { bytes: this.content.subarray(position, this.sizeBytes), position };
  }

  /** Marks all entries as unwritten, so that the next store rewrites the whole file. */
  markAllUnstored(): void {
    this.#storedCount = 0;
  }
}

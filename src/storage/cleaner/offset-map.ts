import { hash } from "node:crypto";

/** Size of a slot: a 16-byte key digest and an 8-byte offset. */
const SLOT_BYTES = 24;
const DIGEST_WORDS = 4;
/**
 * Max fill ratio of the table, above which probe sequences get long
 * (log.cleaner.io.buffer.load.factor).
 */
const LOAD_FACTOR = 0.9;
const MIN_SLOT_COUNT = 16;

/**
 * Maps record keys to their latest offset, for compaction. It is an open-addressing hash table that
 * stores only 128 bits of each key's SHA-256, so its memory does not depend on key size. Keys with
 * equal digests would be confused, but finding such a pair is impractical.
 */
export class OffsetMap {
  readonly #slotCount: number;
  readonly #maxKeyCount: number;
  readonly #digests: Uint32Array;
  /**
   * The offset plus 1 for each slot, so that 0 means empty. A double holds any safe integer offset
   * exactly.
   */
  readonly #offsets: Float64Array;
  #keyCount = 0;

  /** Sizes the table for `keyCount` keys, but to at most `maxBytes`. */
  constructor(options: { readonly keyCount: number; readonly maxBytes: number }) {
    const wantedSlots = Math.max(MIN_SLOT_COUNT, Math.ceil(options.keyCount / LOAD_FACTOR) + 1);
    const maxSlots = Math.max(MIN_SLOT_COUNT, Math.floor(options.maxBytes / SLOT_BYTES));
    this.#slotCount = Math.min(wantedSlots, maxSlots);
    this.#maxKeyCount = Math.floor(this.#slotCount * LOAD_FACTOR);
    this.#digests = new Uint32Array(this.#slotCount * DIGEST_WORDS);
    this.#offsets = new Float64Array(this.#slotCount);
  }

  get keyCount(): number {
    return this.#keyCount;
  }

  /**
   * Sets the latest offset of a key. Offsets must be put in ascending order. Returns false if the
   * key is new and the map is full.
   */
  put(key: Buffer, offset: number): boolean {
    const slot = this.#find(key);
    if (this.#offsets[slot] === 0) {
      if (this.#keyCount >= this.#maxKeyCount) return false;
      this.#digests.set(digest, slot * DIGEST_WORDS);
      this.#keyCount += 1;
    }
    this.#offsets[slot] = offset + 1;
    return true;
  }

  /** Returns the latest offset of the key, or null if it is not in the map. */
  get(key: Buffer): number | null {
    const found = this.#offsets[this.#find(key)] ?? 0;
    return found === 0 ? null : found - 1;
  }

  /**
   * Returns the key's slot, or the empty slot where it belongs. Leaves the key's digest in
   * `digest`.
   */
  #find(key: Buffer): number {
    const bytes = hash("sha256", key, "buffer");
    for (let word = 0; word < DIGEST_WORDS; word += 1) digest[word] = bytes.readUInt32LE(4 * word);
    const [first = 0, second = 0, third = 0, fourth = 0] = digest;
    // Use bits from two words, because 32 bits would be distributed unevenly over a large table.
    let slot = (first + (second % 2 ** 20) * 2 ** 32) % this.#slotCount;
    while (this.#offsets[slot] !== 0) {
      const at = slot * DIGEST_WORDS;
      const isSame =
        this.#digests[at] === first &&
        this.#digests[at + 1] === second &&
        this.#digests[at + 2] === third &&
        this.#digests[at + 3] === fourth;
      if (isSame) return slot;
      slot = slot + 1 === this.#slotCount ? 0 : slot + 1;
    }
    return slot;
  }
}

/** Scratch space for the digest of the last key looked up, to avoid an allocation per key. */
const digest = new Uint32Array(DIGEST_WORDS);

import { assert, must } from "./assert.ts";

/** Buffers smaller than this are not pooled, because allocating them is just as cheap. */
export const MIN_POOLED_BYTES = 8 * 1024;
const SMALLEST_CLASS_BYTES = 16 * 1024;
const CLASS_COUNT = 8;
/**
 * Extra bytes per size class, so that a power-of-two payload plus its headers still fits that
 * class.
 */
const HEADROOM_BYTES = 4 * 1024;

interface Pooled {
  readonly whole: Buffer;
  isLent: boolean;
}

/**
 * A pool of reusable buffers in power-of-two size classes.
 *
 * Allocating off-heap memory for every request triggers garbage collections by itself ("external
 * memory pressure"), which took a quarter of the CPU time of a broker receiving large batches. A
 * buffer that is never released is garbage collected as usual.
 */
export class BufferPool {
  readonly #maxFreeBytes: number;
  readonly #free: Pooled[][] = Array.from({ length: CLASS_COUNT }, () => []);
  #freeBytes = 0;
  /**
   * For each size class, the value of `#takeCount` when it was last requested. Drives LRU eviction.
   */
  readonly #lastTaken: number[] = Array.from({ length: CLASS_COUNT }, () => 0);
  #takeCount = 0;
  /**
   * Every pooled buffer, keyed by its backing memory. Detects double releases and foreign buffers.
   */
  readonly #all = new WeakMap<ArrayBufferLike, Pooled>();

  /** `maxFreeBytes` caps the total size of the idle buffers that the pool retains. */
  constructor(options: { readonly maxFreeBytes: number }) {
    this.#maxFreeBytes = options.maxFreeBytes;
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** Returns how much memory a buffer of `byteCount` bytes from `take` occupies. */
  static footprintOf(byteCount: number): number {
    const index = classFor(byteCount);
    return byteCount < MIN_POOLED_BYTES || index >= CLASS_COUNT ? byteCount : classBytes(index);
  }

  /**
   * Returns an uninitialized buffer of `byteCount` bytes. Very small and very large ones are not
   * pooled.
   */
  take(byteCount: number): Buffer {
    const index = classFor(byteCount);
    if (byteCount < MIN_POOLED_BYTES || index >= CLASS_COUNT) return Buffer.allocUnsafe(byteCount);
    this.#takeCount += 1;
    this.#lastTaken[index] = this.#takeCount;
    let pooled = this.#free[index]?.pop();
    if (pooled === undefined) {
      pooled = { whole: Buffer.allocUnsafeSlow(classBytes(index)), isLent: true };
      this.#all.set(pooled.whole.buffer, pooled);
    } else {
      pooled.isLent = true;
      this.#freeBytes -= pooled.whole.length;
    }
    return pooled.whole.subarray(0, byteCount);
  }

  /**
   * Returns a buffer from `take`, or any slice of it, to the pool. The caller must not use it
   * afterwards.
   */
  release(buffer: Buffer): void {
    const memory = buffer.buffer;
    const { byteLength } = memory;
    const index = classFor(byteLength);
    // Not pooled: either an exact-size allocation, or a slice of Node's shared slab for small
    // buffers.
    if (index >= CLASS_COUNT || byteLength !== classBytes(index)) return;
    const pooled = this.#all.get(memory);
    assert(pooled?.isLent === true, "Buffer was released twice, or to the wrong pool");
    pooled.isLent = false;
    this.#free[index]?.push(pooled);
    this.#freeBytes += byteLength;
    while (this.#freeBytes > this.#maxFreeBytes) this.#evictOne();
  }

  /**
   * Evicts one idle buffer of the least recently used size class, since request sizes change over
   * time.
   */
  #evictOne(): void {
    let oldest = -1;
    for (const [index, { length }] of this.#free.entries()) {
      if (length === 0) continue;
      if (oldest === -1 || this.#takenAt(index) < this.#takenAt(oldest)) oldest = index;
    }
    const evicted = must(
      this.#free[oldest]?.pop(),
      "Pool counts free bytes but has no free buffer",
    );
    this.#freeBytes -= evicted.whole.length;
  }

  #takenAt(index: number): number {
    return this.#lastTaken[index] ?? 0;
  }
}

function classBytes(index: number): number {
  return (SMALLEST_CLASS_BYTES << index) + HEADROOM_BYTES;
}

function classFor(byteCount: number): number {
  const powers = Math.max(1, Math.ceil((byteCount - HEADROOM_BYTES) / SMALLEST_CLASS_BYTES));
  return 32 - Math.clz32(powers - 1);
}

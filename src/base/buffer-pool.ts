import { assert, must } from "./assert.ts";

/** Below this a buffer of its own is as cheap. */
export const MIN_POOLED_BYTES = 8 * 1024;
const SMALLEST_CLASS_BYTES = 16 * 1024;
const CLASS_COUNT = 8;
/** A power of two of records and what goes around it shall fit in the class of that power. */
const HEADROOM_BYTES = 4 * 1024;

interface Pooled {
  readonly whole: Buffer;
  isLent: boolean;
}

/**
 * Buffers that are used again. Memory outside the heap that comes and goes with every request makes the
 * garbage collector run for it alone ("external memory pressure": a quarter of the time of a broker
 * that is sent large batches). What is never released is collected as any other buffer is.
 */
export class BufferPool {
  readonly #maxFreeBytes: number;
  readonly #free: Pooled[][] = Array.from({ length: CLASS_COUNT }, () => []);
  #freeBytes = 0;
  /** When, counted in takes, a buffer of each class was last asked for. */
  readonly #lastTaken: number[] = Array.from({ length: CLASS_COUNT }, () => 0);
  #takeCount = 0;
  /** By their memory, so that nothing comes back twice, and nothing that was not ours. */
  readonly #all = new WeakMap<ArrayBufferLike, Pooled>();

  /** `maxFreeBytes`: of the buffers that wait to be used again. */
  constructor(options: { readonly maxFreeBytes: number }) {
    this.#maxFreeBytes = options.maxFreeBytes;
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** So many bytes, with anything in them. Those of tiny and of huge buffers are not used again. */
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

  /** What `take` gave, or any slice of it: nothing reads or writes it from now on. */
  release(buffer: Buffer): void {
    const memory = buffer.buffer;
    const { byteLength } = memory;
    const index = classFor(byteLength);
    // Of its own size, or a slice of the slab that Node makes small buffers from, whose size is Node's affair.
    if (index >= CLASS_COUNT || byteLength !== classBytes(index)) return;
    const pooled = this.#all.get(memory);
    assert(pooled?.isLent === true, "a buffer comes back once, to the pool it is from");
    pooled.isLent = false;
    this.#free[index]?.push(pooled);
    this.#freeBytes += byteLength;
    while (this.#freeBytes > this.#maxFreeBytes) this.#forgetOne();
  }

  /** Of the class that was not asked for the longest: what clients send now may be of another size. */
  #forgetOne(): void {
    let oldest = -1;
    for (const [index, { length }] of this.#free.entries()) {
      if (length === 0) continue;
      if (oldest === -1 || this.#takenAt(index) < this.#takenAt(oldest)) oldest = index;
    }
    const forgotten = must(this.#free[oldest]?.pop(), "bytes that are free are in some buffer");
    this.#freeBytes -= forgotten.whole.length;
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

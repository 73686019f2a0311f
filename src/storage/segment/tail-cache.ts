import { assert } from "../../base/assert.ts";
import { BufferPool } from "../../base/buffer-pool.ts";
import { batchBaseOffset } from "../../protocol/records/batch.ts";
import type { LogReadResult } from "./batch-reader.ts";
import type { SegmentReadOptions } from "./reader.ts";

/**
 * Size of a slab, the unit in which the tail cache allocates memory to logs. A larger batch gets a
 * slab of its own size.
 */
export const SLAB_BYTES = 1024 * 1024;

/** Max size of the idle read buffers kept for reuse. */
const MAX_FREE_READ_BYTES = 16 * 1024 * 1024;

/** Reads smaller than this are copied rather than lent, because lending would pin a whole slab. */
const MIN_LENT_BYTES = 16 * 1024;

/** Max number of eviction attempts before a batch is left uncached. */
const MAX_EVICTION_ATTEMPTS = 8;

/** Options of a read from the tail cache. For `mayLend`, see LogReadOptions. */
export type TailReadOptions = SegmentReadOptions & { readonly mayLend: boolean };

/** A block of cache memory that holds consecutive batches of one log, with no offset gaps. */
interface Slab {
  readonly bytes: Buffer;
  readonly baseOffset: number;
  /** The offset after each batch, ascending. `endPositions` holds the matching byte positions. */
  readonly endOffsets: number[];
  readonly endPositions: number[];
  /**
   * Number of responses in flight that point into the slab. Its bytes must not change until this is
   * zero.
   */
  readerCount: number;
  /** Whether the slab has been removed from its log's tail. */
  isEvicted: boolean;
  /** Whether the memory can be reused once the slab has no readers. */
  isReusable: boolean;
}

/**
 * A broker-wide cache of the newest batches of each log, which serves caught-up consumers and
 * followers without disk reads.
 *
 * Batches are copied into slabs, because a slice would pin the whole produce request. File writes
 * and fetch responses both use the slab's memory. Eviction takes the oldest slab without readers
 * from the least recently used log. Responses in flight may pin up to half of the capacity. Beyond
 * that, reads return copies.
 */
export class TailCache {
  /** Buffers for reads that miss the cache or are copied out of it. */
  readonly readPool = new BufferPool({ maxFreeBytes: MAX_FREE_READ_BYTES });
  readonly #capacityBytes: number;
  /** Total size of all slabs: in use, free, or evicted but still being read. */
  #heldBytes = 0;
  /** Total size of the slabs that have readers. */
  #lentBytes = 0;
  readonly #free: Buffer[] = [];
  /** The tails that own slabs, least recently used first. */
  readonly #tails = new Set<LogTail>();
  /** The most recently used tail, or null if unknown. */
  #newest: LogTail | null = null;

  /** A capacity of 0 disables caching. */
  constructor(options: { readonly capacityBytes: number }) {
    this.#capacityBytes = options.capacityBytes;
  }

  /** Memory currently allocated to slabs. Never exceeds the capacity. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /**
   * Creates the cache handle for one log. Pending file writes read from the cache's buffers, so a
   * buffer is reused only once its batches are below `writtenEndOffset`.
   */
  open(writtenEndOffset: () => number): LogTail {
    return new LogTail(this, writtenEndOffset);
  }

  /** Marks a tail as most recently used. Only LogTail calls this and the methods below. */
  touch(tail: LogTail): void {
    if (tail === this.#newest) return;
    this.#newest = tail;
    this.#tails.delete(tail);
    this.#tails.add(tail);
  }

  remove(tail: LogTail): void {
    this.#newest = null;
    this.#tails.delete(tail);
  }

  /**
   * Allocates memory for a slab, evicting others if necessary. Returns null if none can be freed.
   */
  take(byteCount: number): Buffer | null {
    const slabBytes = Math.max(SLAB_BYTES, byteCount);
    if (slabBytes > this.#capacityBytes) return null;
    if (slabBytes === SLAB_BYTES) {
      const free = this.#free.pop();
      if (free !== undefined) return free;
    }
    for (let attempts = 0; this.#heldBytes + slabBytes > this.#capacityBytes; attempts += 1) {
      if (attempts === MAX_EVICTION_ATTEMPTS || !this.#evictOne()) return null;
      const free = slabBytes === SLAB_BYTES ? this.#free.pop() : undefined;
      if (free !== undefined) return free;
    }
    this.#heldBytes += slabBytes;
    return Buffer.allocUnsafeSlow(slabBytes);
  }

  /** Takes back a slab that a tail has dropped. Its memory is reclaimed once it has no readers. */
  evict(slab: Slab, isReusable: boolean): void {
    slab.isEvicted = true;
    slab.isReusable = isReusable && slab.bytes.length === SLAB_BYTES;
    this.#maybeReclaim(slab);
  }

  /**
   * Returns `records` as a read result that pins the slab until it is released. Returns a copy
   * instead if the records are small or half of the cache is already pinned.
   */
  lend(slab: Slab, records: Buffer, nextOffset: number): LogReadResult {
    if (records.length < MIN_LENT_BYTES || 2 * this.#lentBytes >= this.#capacityBytes) {
      const copy = this.readPool.take(records.length);
      records.copy(copy);
      return { records: copy, nextOffset, release: () => this.readPool.release(copy) };
    }
    if (slab.readerCount === 0) this.#lentBytes += slab.bytes.length;
    slab.readerCount += 1;
    let isLent = true;
    const release = () => {
      assert(isLent, "a read result must be released only once");
      isLent = false;
      slab.readerCount -= 1;
      if (slab.readerCount > 0) return;
      this.#lentBytes -= slab.bytes.length;
      this.#maybeReclaim(slab);
    };
    return { records, nextOffset, release };
  }

  /** Reuses or frees the slab's memory if it has been evicted and has no readers. */
  #maybeReclaim(slab: Slab): void {
    if (!slab.isEvicted || slab.readerCount > 0) return;
    if (slab.isReusable) this.#free.push(slab.bytes);
    else this.#heldBytes -= slab.bytes.length;
  }

  #evictOne(): boolean {
    if (this.#free.pop() !== undefined) {
      this.#heldBytes -= SLAB_BYTES;
      return true;
    }
    let left = Math.min(MAX_EVICTION_ATTEMPTS, this.#tails.size);
    for (const tail of this.#tails) {
      if (left === 0) break;
      if (tail.tryEvict()) return true;
      // This tail has nothing to evict. Move it to the back, so that it does not block the others.
      this.touch(tail);
      left -= 1;
    }
    return false;
  }
}

/**
 * One log's share of the TailCache: some of its recent batches, not necessarily including the very
 * last ones.
 */
export class LogTail {
  readonly #cache: TailCache;
  readonly #writtenEndOffset: () => number;
  /**
   * Slabs in ascending offset order, possibly with uncached gaps between them. New batches go to
   * the last one.
   */
  #slabs: Slab[] = [];
  /** Cached batches below this offset are stale and are not served. */
  #validFrom = 0;

  constructor(cache: TailCache, writtenEndOffset: () => number) {
    this.#cache = cache;
    this.#writtenEndOffset = writtenEndOffset;
  }

  /**
   * Copies a batch, with its offsets already assigned, into the cache and returns the copy.
   * `endOffset` is the offset after the batch. The copy stays unchanged until `writtenEndOffset`
   * has passed it, and the caller may reuse `batch`.
   */
  add(batch: Buffer, endOffset: number): Buffer {
    const slab = this.#slabFor(batch);
    if (slab === null) return Buffer.from(batch);
    const position = slab.endPositions.at(-1) ?? 0;
    const end = position + batch.length;
    slab.bytes.set(batch, position);
    slab.endOffsets.push(endOffset);
    slab.endPositions.push(end);
    this.#cache.touch(this);
    return slab.bytes.subarray(position, end);
  }

  /**
   * Reads batches from one slab, starting with the one that contains `offset` and ending below
   * `limitOffset`. Returns null on a cache miss. A lent result pins the slab until `release` is
   * called.
   */
  read(options: TailReadOptions): LogReadResult | null {
    const { offset, limitOffset, maxBytes, minOneBatch, mayLend } = options;
    if (offset < this.#validFrom) return null;
    const slab = this.#slabs.findLast(({ baseOffset }) => baseOffset <= offset);
    if (slab === undefined || endOffsetOf(slab) <= offset) return null;
    const first = countUpTo(slab.endOffsets, offset);
    const start = slab.endPositions[first - 1] ?? 0;
    let count = Math.min(
      countUpTo(slab.endOffsets, limitOffset),
      countUpTo(slab.endPositions, start + maxBytes),
    );
    const isFirstBelowLimit = (slab.endOffsets[first] ?? Infinity) <= limitOffset;
    if (count <= first && minOneBatch && isFirstBelowLimit) count = first + 1;
    if (count <= first) return { records: slab.bytes.subarray(0, 0), nextOffset: offset };
    this.#cache.touch(this);
    const records = slab.bytes.subarray(start, slab.endPositions[count - 1]);
    const nextOffset = slab.endOffsets[count - 1] ?? offset;
    if (!mayLend) return { records: Buffer.from(records), nextOffset };
    return this.#cache.lend(slab, records, nextOffset);
  }

  get readPool(): BufferPool {
    return this.#cache.readPool;
  }

  /** Drops all cached batches, for example after a truncation or when the log is closed. */
  clear(): void {
    this.#validFrom = 0;
    while (this.#slabs.length > 0) this.#evict(0);
  }

  /** Stops serving batches below `offset`, because compaction or repair has rewritten them. */
  invalidateBelow(offset: number): void {
    this.#validFrom = Math.max(this.#validFrom, offset);
    while ((this.#slabs[0]?.endOffsets.at(-1) ?? Infinity) <= offset) this.#evict(0);
  }

  /**
   * Evicts the oldest slab without readers, unless it is still being written to the file. Returns
   * whether it did.
   */
  tryEvict(): boolean {
    const index = this.#slabs.findIndex(({ readerCount }) => readerCount === 0);
    const slab = this.#slabs[index];
    if (slab === undefined || endOffsetOf(slab) > this.#writtenEndOffset()) return false;
    this.#evict(index);
    return true;
  }

  #evict(index: number): void {
    const [slab] = this.#slabs.splice(index, 1);
    if (slab === undefined) return;
    this.#cache.evict(slab, endOffsetOf(slab) <= this.#writtenEndOffset());
    if (this.#slabs.length === 0) this.#cache.remove(this);
  }

  /** Returns the slab to which the batch should be added, or null if the cache has no space. */
  #slabFor(batch: Buffer): Slab | null {
    const baseOffset = batchBaseOffset(batch);
    const last = this.#slabs.at(-1);
    if (last !== undefined && endOffsetOf(last) === baseOffset) {
      const position = last.endPositions.at(-1) ?? 0;
      if (last.bytes.length - position >= batch.length) return last;
    }
    const bytes = this.#cache.take(batch.length);
    if (bytes === null) return null;
    const slab = {
      bytes,
      baseOffset,
      endOffsets: [],
      endPositions: [],
      readerCount: 0,
      isEvicted: false,
      isReusable: false,
    };
    this.#slabs.push(slab);
    return slab;
  }
}

function endOffsetOf(slab: Slab): number {
  return slab.endOffsets.at(-1) ?? slab.baseOffset;
}

/** Counts the values in a sorted array that are at or below `limit`. */
function countUpTo(ascending: readonly number[], limit: number): number {
  let low = 0;
  let high = ascending.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ascending[middle] ?? Infinity) <= limit) low = middle + 1;
    else high = middle;
  }
  return low;
}

import { assert, must } from "../../base/assert.ts";
import { bisect } from "../../base/binary-search.ts";
import { BufferPool } from "../../base/buffer-pool.ts";
import { batchBaseOffset } from "../../protocol/records/batch.ts";
import type { LogReadResult } from "./batch-reader.ts";
import { MAX_READ_BYTES, type SegmentReadOptions } from "./reader.ts";

/**
 * Full size of a slab, the unit in which the tail cache allocates memory to logs. A larger batch gets
 * a slab of its own size.
 */
export const SLAB_BYTES = 1024 * 1024;

/** The sizes of reusable slabs, ascending. */
const SLAB_SIZES = [4 * 1024, 16 * 1024, 64 * 1024, 256 * 1024, SLAB_BYTES];

/** Min size of a log's next slab, as a share of the memory that the log already has in the cache. */
const SLAB_GROWTH = 1 / 8;

/** The share of the capacity that may wait in free slabs for a log that needs their size. */
const MAX_FREE_SHARE = 1 / 16;

const RECENT_BATCH_COUNT = 4;

const NO_BYTES = Buffer.alloc(0);

/** Max size of the idle read buffers kept for reuse. */
const MAX_FREE_READ_BYTES = 16 * 1024 * 1024;

/** Reads smaller than this are copied rather than lent, if lending would pin a full-size slab. */
const MIN_LENT_BYTES = 16 * 1024;

/** Max number of slabs in use that an eviction skips before a batch is left uncached. */
const MAX_EVICTION_ATTEMPTS = 8;

/** Options of a read from the tail cache. For `mayLend`, see LogReadOptions. */
export type TailReadOptions = SegmentReadOptions & { readonly mayLend: boolean };

/** A block of cache memory that holds consecutive batches of one log, with no offset gaps. */
interface Slab {
  readonly tail: LogTail;
  readonly bytes: Buffer;
  readonly baseOffset: number;
  /** The last entries of `endOffsets` and `endPositions`, which every append needs. */
  endOffset: number;
  usedBytes: number;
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
  /** The neighbors in the cache's eviction order. */
  older: Slab | null;
  newer: Slab | null;
}

/**
 * A broker-wide cache of the newest batches of each log, which serves caught-up consumers and
 * followers without disk reads.
 *
 * Batches are copied into slabs, because a slice would pin the whole produce request. File writes
 * and fetch responses both use the slab's memory. Responses in flight may pin up to half of the
 * capacity. Beyond that, reads return copies.
 *
 * Slabs are evicted in the order of their allocation, so a log's share of the cache follows its share
 * of the traffic. The size of its slabs follows too: thousands of slow logs fit next to a busy one.
 */
export class TailCache {
  /** Buffers for reads that miss the cache or are copied out of it. */
  readonly readPool = new BufferPool({ maxFreeBytes: MAX_FREE_READ_BYTES });
  readonly #capacityBytes: number;
  /** Total size of all slabs: in use, free, or evicted but still being read. */
  #heldBytes = 0;
  /** Total size of the slabs that have readers. */
  #lentBytes = 0;
  /** The memory of evicted slabs, by size. */
  readonly #free = new Map<number, Buffer[]>(SLAB_SIZES.map((size) => [size, []]));
  #freeBytes = 0;
  #oldest: Slab | null = null;
  #newest: Slab | null = null;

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

  /**
   * Allocates a slab of at least `minBytes`, evicting others if necessary. Returns null if too few
   * can be freed. Only LogTail calls this and the methods below.
   */
  allocate(tail: LogTail, baseOffset: number, minBytes: number): Slab | null {
    const bytes = this.#take(SLAB_SIZES.find((size) => size >= minBytes) ?? minBytes);
    if (bytes === null) return null;
    const slab: Slab = {
      tail,
      bytes,
      baseOffset,
      endOffset: baseOffset,
      usedBytes: 0,
      endOffsets: [],
      endPositions: [],
      readerCount: 0,
      isEvicted: false,
      isReusable: false,
      older: null,
      newer: null,
    };
    this.#link(slab);
    return slab;
  }

  /** Takes back a slab that a tail has dropped. Its memory is reclaimed once it has no readers. */
  evict(slab: Slab, isReusable: boolean): void {
    slab.isEvicted = true;
    slab.isReusable = isReusable;
    this.#unlink(slab);
    this.#maybeReclaim(slab);
  }

  /**
   * Returns `records` as a read result that pins the slab until it is released. Returns a copy
   * instead if the records are small or half of the cache is already pinned.
   */
  lend(slab: Slab, records: Buffer, nextOffset: number): LogReadResult {
    const isWasteful = records.length < MIN_LENT_BYTES && slab.bytes.length >= SLAB_BYTES;
    if (isWasteful || 2 * this.#lentBytes >= this.#capacityBytes) {
      return this.lendCopy([records], nextOffset);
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

  /** Returns the concatenation of `parts` as a read result in a pooled buffer. */
  lendCopy(parts: readonly Buffer[], nextOffset: number): LogReadResult {
    const records = this.readPool.take(parts.reduce((sum, { length }) => sum + length, 0));
    let position = 0;
    for (const part of parts) position += part.copy(records, position);
    return { records, nextOffset, release: () => this.readPool.release(records) };
  }

  #take(sizeBytes: number): Buffer | null {
    if (sizeBytes > this.#capacityBytes) return null;
    for (;;) {
      const free = this.#free.get(sizeBytes)?.pop();
      if (free !== undefined) {
        this.#freeBytes -= sizeBytes;
        return free;
      }
      if (this.#heldBytes + sizeBytes <= this.#capacityBytes) break;
      if (this.#freeBytes <= this.#capacityBytes * MAX_FREE_SHARE && this.#maybeEvict()) continue;
      if (this.#freeBytes === 0) return null;
      this.#dropFreeSlab();
    }
    this.#heldBytes += sizeBytes;
    return Buffer.allocUnsafeSlow(sizeBytes);
  }

  /** Reuses or frees the slab's memory if it has been evicted and has no readers. */
  #maybeReclaim(slab: Slab): void {
    if (!slab.isEvicted || slab.readerCount > 0) return;
    const free = this.#free.get(slab.bytes.length);
    if (slab.isReusable && free !== undefined) {
      free.push(slab.bytes);
      this.#freeBytes += slab.bytes.length;
    } else this.#heldBytes -= slab.bytes.length;
  }

  /** Leaves one free slab to the garbage collector, of the size that has the most memory to spare. */
  #dropFreeSlab(): void {
    const [sizeBytes, free] = [...this.#free].reduce((a, b) =>
      a[0] * a[1].length >= b[0] * b[1].length ? a : b,
    );
    free.pop();
    this.#freeBytes -= sizeBytes;
    this.#heldBytes -= sizeBytes;
  }

  #maybeEvict(): boolean {
    let slab = this.#oldest;
    const newest = this.#newest;
    for (let attempts = 0; slab !== null && attempts < MAX_EVICTION_ATTEMPTS; attempts += 1) {
      if (slab.tail.maybeEvict(slab)) return true;
      // The slab is in use. Move it to the back, so that it does not block the others.
      this.#unlink(slab);
      this.#link(slab);
      slab = slab === newest ? null : this.#oldest;
    }
    return false;
  }

  #link(slab: Slab): void {
    slab.older = this.#newest;
    if (this.#newest === null) this.#oldest = slab;
    else this.#newest.newer = slab;
    this.#newest = slab;
  }

  #unlink(slab: Slab): void {
    const { older, newer } = slab;
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
    slab.older = null;
    slab.newer = null;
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
  readonly #slabs: Slab[] = [];
  /** Total size of `#slabs`. */
  #heldBytes = 0;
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
    const position = slab.usedBytes;
    const end = position + batch.length;
    slab.bytes.set(batch, position);
    slab.endOffset = endOffset;
    slab.usedBytes = end;
    slab.endOffsets.push(endOffset);
    slab.endPositions.push(end);
    return slab.bytes.subarray(position, end);
  }

  /**
   * Reads batches, starting with the one that contains `offset` and ending below `limitOffset`.
   * Returns null on a cache miss. A lent result may pin a slab until `release` is called.
   *
   * A read ends with a full-size slab, which saves a copy. It continues past the end of a smaller one.
   * A read that wants a partial batch always continues, or it would never reach the clients' default
   * limit, which is the size of a slab.
   */
  read(options: TailReadOptions): LogReadResult | null {
    const { offset, limitOffset, maxBytes, mayLend } = options;
    if (offset < this.#validFrom) return null;
    let index = this.#slabs.findLastIndex(({ baseOffset }) => baseOffset <= offset);
    const first = this.#slabs[index];
    if (first === undefined || first.endOffset <= offset) return null;
    const found = readSlab(first, options);
    if (found.records.length === 0) return found;
    if (options.wantsPartialBatch && found.nextOffset < limitOffset) {
      return this.#fillToLimit(found, index, options);
    }
    const parts = [found.records];
    let { nextOffset } = found;
    let leftBytes = maxBytes - found.records.length;
    for (let slab = this.#continuation(index, nextOffset); slab !== null;) {
      const next = readSlab(slab, {
        offset: nextOffset,
        limitOffset,
        maxBytes: leftBytes,
        minOneBatch: false,
      });
      if (next.records.length > 0) parts.push(next.records);
      leftBytes -= next.records.length;
      nextOffset = next.nextOffset;
      index += 1;
      slab = this.#continuation(index, nextOffset);
    }
    if (!mayLend) return { records: Buffer.concat(parts), nextOffset };
    if (parts.length > 1) return this.#cache.lendCopy(parts, nextOffset);
    return this.#cache.lend(first, found.records, nextOffset);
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
    while ((this.#slabs[0]?.endOffset ?? Infinity) <= offset) this.#evict(0);
  }

  /** Evicts one of this tail's slabs, unless it has readers or is still being written to the file. */
  maybeEvict(slab: Slab): boolean {
    if (slab.readerCount > 0 || slab.endOffset > this.#writtenEndOffset()) return false;
    this.#evict(this.#slabs.indexOf(slab));
    return true;
  }

  /** Returns a copy of `found`, a read from the slab at `index`, with what follows it up to the size limit. */
  #fillToLimit(
    found: LogReadResult,
    index: number,
    { limitOffset, maxBytes }: SegmentReadOptions,
  ): LogReadResult {
    const parts = [found.records];
    let { nextOffset } = found;
    let leftBytes = Math.min(maxBytes, MAX_READ_BYTES) - found.records.length;
    let partialBatch: Buffer = NO_BYTES;
    for (const slab of this.#slabs.slice(index)) {
      if (leftBytes <= 0 || slab.baseOffset > nextOffset) break;
      const fitting = readSlab(slab, {
        offset: nextOffset,
        limitOffset,
        maxBytes: leftBytes,
        minOneBatch: false,
      });
      parts.push(fitting.records);
      leftBytes -= fitting.records.length;
      nextOffset = fitting.nextOffset;
      const next = readSlab(slab, {
        offset: nextOffset,
        limitOffset,
        maxBytes: 0,
        minOneBatch: true,
      });
      partialBatch = next.records.subarray(0, leftBytes);
    }
    const copy = this.#cache.lendCopy([...parts, partialBatch], nextOffset);
    if (partialBatch.length === 0) return copy;
    return {
      withPartialBatch: copy.records,
      ...copy,
      records: copy.records.subarray(0, -partialBatch.length),
    };
  }

  /** Returns the slab in which a read continues that has reached `offset` in the slab at `index`. */
  #continuation(index: number, offset: number): Slab | null {
    const next = this.#slabs[index + 1];
    if (next?.baseOffset !== offset) return null;
    return must(this.#slabs[index], "the slab exists").bytes.length < SLAB_BYTES ? next : null;
  }

  #evict(index: number): void {
    const [slab] = this.#slabs.splice(index, 1);
    if (slab === undefined) return;
    this.#cache.evict(slab, slab.endOffset <= this.#writtenEndOffset());
    this.#heldBytes -= slab.bytes.length;
  }

  /** Returns the slab to which the batch should be added, or null if the cache has no space. */
  #slabFor(batch: Buffer): Slab | null {
    const baseOffset = batchBaseOffset(batch);
    const last = this.#slabs.at(-1);
    if (last?.endOffset === baseOffset && last.usedBytes + batch.length <= last.bytes.length)
      return last;
    const minBytes = Math.max(batch.length, Math.min(this.#heldBytes * SLAB_GROWTH, SLAB_BYTES));
    const slab = this.#cache.allocate(this, baseOffset, minBytes);
    if (slab === null) return null;
    this.#heldBytes += slab.bytes.length;
    this.#slabs.push(slab);
    return slab;
  }
}

/** Returns a view of the requested batches in a slab that contains `offset`. */
function readSlab(
  { bytes, endOffsets, endPositions }: Slab,
  { offset, limitOffset, maxBytes, minOneBatch }: SegmentReadOptions,
): LogReadResult {
  const first = countUpTo(endOffsets, offset);
  const start = first === 0 ? 0 : (endPositions[first - 1] ?? 0);
  const fitCount = Math.max(countUpTo(endPositions, start + maxBytes), minOneBatch ? first + 1 : 0);
  const count = Math.min(countUpTo(endOffsets, limitOffset), fitCount);
  if (count <= first) return { records: NO_BYTES, nextOffset: offset };
  return {
    records: bytes.subarray(start, endPositions[count - 1]),
    nextOffset: endOffsets[count - 1] ?? offset,
  };
}

/** Counts the values in a sorted array that are at or below `limit`. */
function countUpTo(ascending: readonly number[], limit: number): number {
  const isWithin = (index: number): boolean => (ascending[index] ?? Infinity) <= limit;
  // Most reads are for the newest batches, so look there first.
  const recent = Math.max(0, ascending.length - RECENT_BATCH_COUNT);
  return bisect(isWithin(recent) ? recent : 0, ascending.length, isWithin);
}

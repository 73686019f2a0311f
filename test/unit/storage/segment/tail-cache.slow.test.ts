import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { InvariantError } from "../../../../src/base/assert.ts";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import { batchNextOffset, stampBatch } from "../../../../src/protocol/records/batch.ts";
import { Log } from "../../../../src/storage/log/log.ts";
import { SLAB_BYTES, TailCache } from "../../../../src/storage/segment/tail-cache.ts";
import { volume } from "../../../support/volume.ts";
import {
  batchOf,
  CLIENT,
  CONFIG,
  DIRECTORY,
  logWorld,
  readAll,
  split,
} from "../support/log-world.ts";

const KIB = 1024;

/**
 * Creates a cache of `capacitySlabs` slabs. `state.written` is the written end offset of all its
 * logs.
 */
function setUp(capacitySlabs: number) {
  const cache = new TailCache({ capacityBytes: capacitySlabs * SLAB_BYTES });
  const state = { written: Infinity };
  const open = () => {
    const tail = cache.open(() => state.written);
    let endOffset = 0;
    const add = (sizeBytes: number) => {
      const batch = batchOf(1, sizeBytes);
      stampBatch(batch, 0, endOffset, 0);
      endOffset += 1;
      return tail.add(batch, endOffset);
    };
    const read = (offset: number, options: object = {}) =>
      tail.read({
        offset,
        limitOffset: Infinity,
        maxBytes: 1e9,
        minOneBatch: true,
        mayLend: true,
        ...options,
      });
    return { tail, add, read };
  };
  return { cache, state, open };
}

describe("TailCache", () => {
  test("returns the added bytes, starting with the batch that contains the offset", () => {
    const { tail, read } = setUp(1).open();
    const batches: Buffer[] = [];
    let next = 0;
    for (const count of [3, 1, 5]) {
      const batch = batchOf(count);
      stampBatch(batch, 0, next, 0);
      next = batchNextOffset(batch);
      tail.add(batch, next);
      batches.push(batch);
    }
    expect(read(4)).toMatchObject({ records: batches[2], nextOffset: 9 });
    expect(read(2)).toMatchObject({ records: Buffer.concat(batches), nextOffset: 9 });
    expect(read(9)).toBeNull();
  });

  test("respects the limit offset and maxBytes", () => {
    const { add, read } = setUp(1).open();
    const sizes = [add(200), add(200), add(200)].map(({ length }) => length);
    expect(read(0, { limitOffset: 2 })).toMatchObject({ nextOffset: 2 });
    expect(read(0, { limitOffset: 0 })!.records).toHaveLength(0);
    expect(read(0, { maxBytes: sizes[0]! + sizes[1]! })).toMatchObject({ nextOffset: 2 });
    expect(read(0, { maxBytes: sizes[0]! + sizes[1]! - 1 })).toMatchObject({ nextOffset: 1 });
    expect(read(1, { maxBytes: 1 })).toMatchObject({ nextOffset: 2 });
    expect(read(1, { maxBytes: 1, minOneBatch: false })!.records).toHaveLength(0);
  });

  test("stays within its capacity by evicting the oldest batches first", () => {
    const { cache, open } = setUp(3);
    const { add, read } = open();
    for (let i = 0; i < 102; i += 1) {
      add(300 * KIB);
      expect(cache.heldBytes).toBeLessThanOrEqual(3 * SLAB_BYTES);
    }
    expect(read(101)).not.toBeNull();
    expect(read(93)).not.toBeNull();
    expect(read(92)).toBeNull();
  });

  test("evicts the oldest slab of any partition", () => {
    const { open } = setUp(3);
    const tails = Array.from({ length: 4 }, open);
    for (const { add } of tails) add(900 * KIB);
    expect(tails.map(({ read }) => read(0) !== null)).toEqual([false, true, true, true]);
  });

  test("holds the newest batches of 500 slow partitions next to a busy one", () => {
    const { cache, open } = setUp(8);
    const slow = Array.from({ length: 500 }, open);
    const busy = open();
    let missCount = 0;
    for (let offset = 0; offset < 25; offset += 1) {
      for (const { add } of slow) add(900);
      busy.add(200 * KIB);
      missCount += slow.filter(({ read }) => read(offset, { mayLend: false }) === null).length;
    }
    expect(missCount).toBe(0);
    expect(cache.heldBytes).toBeLessThanOrEqual(8 * SLAB_BYTES);
  });

  test.each([true, false])(
    "reads across small slabs within its limits (mayLend: %s)",
    (mayLend) => {
      const { add, read } = setUp(1).open();
      const batches = Array.from({ length: 100 }, () => add(1000));
      const expected = Buffer.concat(batches.slice(2, 90));
      for (const limit of [{ limitOffset: 90 }, { maxBytes: expected.length + 1 }]) {
        const { records, nextOffset } = read(2, { mayLend, ...limit })!;
        expect([records.equals(expected), nextOffset]).toEqual([true, 90]);
      }
    },
  );

  test("never evicts batches that are not written yet", () => {
    const { cache, state, open } = setUp(2);
    const { add, read } = open();
    state.written = 0;
    const copies = Array.from({ length: 6 }, () => add(600 * KIB));
    const before = copies.map((copy) => Buffer.from(copy));
    // Only two batches fit. The others are separate copies.
    expect([0, 1, 2].map((offset) => read(offset) !== null)).toEqual([true, true, false]);
    expect(cache.heldBytes).toBe(2 * SLAB_BYTES);
    state.written = 2;
    for (let i = 0; i < 4; i += 1) add(600 * KIB);
    expect(copies.slice(2).every((copy, i) => copy.equals(before[i + 2]!))).toBe(true);
  });

  test("does not overwrite bytes that are lent to a response", () => {
    const { add, read } = setUp(1).open();
    add(900 * KIB);
    const lent = read(0)!;
    const before = Buffer.from(lent.records);
    for (let i = 0; i < 10; i += 1) add(900 * KIB);
    expect(lent.records.equals(before)).toBe(true);
    lent.release!();
    expect(() => lent.release!()).toThrow(InvariantError);
  });

  test("reuses a slab once it is written and released", () => {
    const { add, read } = setUp(2).open();
    const buffers = new Set<ArrayBufferLike>();
    for (let i = 0; i < 50; i += 1) {
      buffers.add(add(900 * KIB).buffer);
      read(i)!.release!();
    }
    expect(buffers.size).toBeLessThanOrEqual(2);
  });

  test.each([
    ["little", 100],
    ["much", 900 * KIB],
  ])("keeps caching while clients hold %s of each partition", (_name, sizeBytes) => {
    const { open } = setUp(4);
    for (let i = 0; i < 4; i += 1) {
      const { add, read } = open();
      add(sizeBytes);
      expect(read(0)).not.toBeNull();
    }
    const { add, read } = open();
    add(100);
    expect(read(0)).not.toBeNull();
  });

  test("stays within its capacity while clients hold their reads", () => {
    const { cache, open } = setUp(12);
    const slow = Array.from({ length: 12 }, open);
    const slabs = new Set(slow.map(({ add }) => add(900 * KIB).buffer));
    const lent = slow.map(({ read }) => read(0)!);
    const { add, read } = open();
    for (let i = 0; i < 120; i += 1) {
      const { buffer } = add(900 * KIB);
      if (buffer.byteLength === SLAB_BYTES) slabs.add(buffer);
    }
    expect(slabs.size).toBe(12);
    expect(cache.heldBytes).toBe(12 * SLAB_BYTES);
    for (const { release } of lent) release!();
    add(900 * KIB);
    expect(read(120)).not.toBeNull();
  });

  test("evicts slabs without readers first", () => {
    const { add, read } = setUp(3).open();
    add(900 * KIB);
    read(0);
    for (let i = 0; i < 10; i += 1) add(900 * KIB);
    expect([0, 8, 9, 10].map((offset) => read(offset) !== null)).toEqual([true, false, true, true]);
  });

  test("finds an evictable slab behind many pinned partitions", () => {
    const { open } = setUp(24);
    for (let i = 0; i < 24; i += 1) {
      const { add, read } = open();
      add(900 * KIB);
      if (i < 12) read(0);
    }
    const { add, read } = open();
    for (let i = 0; i < 2; i += 1) add(900 * KIB);
    expect(read(1)).not.toBeNull();
  });

  test("returns a copy unless mayLend is set", () => {
    const { add, read } = setUp(1).open();
    const before = Buffer.from(add(900 * KIB));
    const { records, release } = read(0, { mayLend: false })!;
    add(900 * KIB);
    expect(read(1)).not.toBeNull();
    expect(records.equals(before)).toBe(true);
    expect(release).toBeUndefined();
  });

  test("caches a batch larger than a slab if the capacity allows", () => {
    const { cache, open } = setUp(3);
    const { add, read } = open();
    for (let i = 0; i < 10; i += 1) add(SLAB_BYTES + 100 * KIB);
    expect(read(9)!.records.length).toBeGreaterThan(SLAB_BYTES);
    expect(cache.heldBytes).toBeLessThanOrEqual(3 * SLAB_BYTES);
    const small = setUp(1).open();
    expect(small.add(2 * SLAB_BYTES).length).toBeGreaterThan(2 * SLAB_BYTES);
    expect(small.read(0)).toBeNull();
  });

  test("returns copies and holds no memory with a capacity of 0", () => {
    const { cache, open } = setUp(0);
    const { add, read } = open();
    expect(add(1000).length).toBeGreaterThan(1000);
    expect(read(0)).toBeNull();
    expect(cache.heldBytes).toBe(0);
  });
});

/** Opens a log with a tail cache. */
async function logWithTail(capacityBytes = 4 * SLAB_BYTES) {
  const world = logWorld();
  const tailCache = new TailCache({ capacityBytes });
  const log = await Log.open(
    { ...world.dependencies, tailCache },
    { directory: DIRECTORY, config: { ...CONFIG, segmentBytes: 4000, indexIntervalBytes: 200 } },
  );
  return { ...world, log, tailCache };
}

async function settle(): Promise<void> {
  for (let i = 0; i < 20; i += 1) await eventLoopTick();
}

describe("a log with a tail cache", () => {
  test("serves recent batches without reading the file", async () => {
    const { disk, log } = await logWithTail();
    log.append(batchOf(3), CLIENT);
    await settle();
    disk.fail("read", ".log", "EIO");
    const batches = await readAll(log);
    expect(batches).toHaveLength(1);
  });

  test("serves a read synchronously unless it would fail", async () => {
    const { log } = await logWithTail();
    log.append(batchOf(3), CLIENT);
    await log.flush();
    await log.advanceLogStartOffset(1);
    const read = (offset: number) =>
      log.readCached({ offset, endOffset: 3, maxBytes: 1000, minOneBatch: true })?.nextOffset;
    expect([0, 1, 3, 4].map(read)).toEqual([undefined, 3, 3, undefined]);
    await log.close();
    expect(read(3)).toBeUndefined();
  });

  test("does not serve batches that are not written yet", async () => {
    const { log } = await logWithTail();
    log.append(batchOf(3), CLIENT);
    const options = { offset: 0, endOffset: 3, maxBytes: 1000, minOneBatch: true };
    expect((await log.read(options)).records).toHaveLength(0);
  });

  test("lets the caller reuse the batch buffer after append", async () => {
    const { log } = await logWithTail();
    const batch = batchOf(3);
    log.append(batch, CLIENT);
    const stamped = Buffer.from(batch);
    batch.fill(0);
    await settle();
    expect((await readAll(log))[0]!.equals(stamped)).toBe(true);
    await log.close();
  });

  test("returns the same bytes as its files for any sequence of appends and reads", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ count: fc.integer({ min: 1, max: 5 }), size: fc.nat(3000) }), {
          minLength: 1,
          maxLength: 40,
        }),
        fc.constantFrom(0, 1, 3),
        async (appends, slabs) => {
          const { log, dependencies } = await logWithTail(slabs * SLAB_BYTES);
          const seen: Buffer[] = [];
          for (const { count, size } of appends) {
            log.append(batchOf(count, Math.min(size, 600)), CLIENT);
            if (size % 3 === 0) await settle();
            if (size % 5 === 0 && log.writtenEndOffset > 0) {
              const offset = size % log.writtenEndOffset;
              const options = { offset, endOffset: log.logEndOffset, maxBytes: 900 };
              const { records } = await log.read({ ...options, minOneBatch: true });
              seen.push(...split(records));
            }
          }
          await settle();
          const cached = await readAll(log);
          await log.close();
          const reopened = await Log.open(dependencies, { directory: DIRECTORY, config: CONFIG });
          const stored = await readAll(reopened);
          expect(cached.map(String)).toEqual(stored.map(String));
          for (const batch of seen) expect(stored.some((one) => one.equals(batch))).toBe(true);
          await reopened.close();
        },
      ),
      { numRuns: volume(40) },
    );
  });

  test("returns its cache memory when closed", async () => {
    const { log, tailCache } = await logWithTail();
    log.append(batchOf(3), CLIENT);
    await settle();
    const { heldBytes } = tailCache;
    await log.close();
    tailCache.open(() => Infinity).add(batchOf(3), 3);
    expect(tailCache.heldBytes).toBe(heldBytes);
  });
});

import { expect, test } from "vitest";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import { completeBatchesBytes } from "../../../../src/protocol/records/batch.ts";
import { Log } from "../../../../src/storage/log/log.ts";
import { SLAB_BYTES, TailCache } from "../../../../src/storage/segment/tail-cache.ts";
import { fc } from "../../../support/fast-check.ts";
import {
  batchOf,
  CLIENT,
  CONFIG,
  DIRECTORY,
  logWorld,
  readAll,
  split,
} from "../support/log-world.ts";

/** Batches that share a small slab, and others that need several full-size ones. */
const VALUE_BYTES = [20, 300, 20, 5_000, 400_000, 20, 400_000, 700_000, 30_000, 400_000, 20];

const index = fc.nat(VALUE_BYTES.length - 1);
/** A read whose size limit is `extraBytes` away from the end of a batch. */
const reads = fc.record({
  offset: index,
  readableCount: index,
  fittingCount: index,
  extraBytes: fc.constantFrom<number>(-1, 0, 1, 11, 61, 100_000),
  minOneBatch: fc.boolean(),
});

test.each([
  ["the tail cache", 8 * SLAB_BYTES],
  ["a segment file", 0],
])(
  "a read from %s with a partial batch is the log's bytes up to the size limit",
  async (_source, capacityBytes) => {
    const log = await Log.open(
      { ...logWorld().dependencies, tailCache: new TailCache({ capacityBytes }) },
      { directory: DIRECTORY, config: { ...CONFIG, segmentBytes: 8 * SLAB_BYTES } },
    );
    for (const valueBytes of VALUE_BYTES) log.append(batchOf(1, valueBytes), CLIENT);
    while (log.writtenEndOffset < log.logEndOffset) await eventLoopTick();
    const batches = await readAll(log);

    await fc.assert(
      fc.property(
        reads,
        async ({ offset, readableCount, fittingCount, extraBytes, minOneBatch }) => {
          const endOffset = offset + readableCount;
          const maxBytes = batches
            .slice(offset, offset + fittingCount)
            .reduce((sum, { length }) => sum + length, extraBytes);
          const options = { offset, endOffset, maxBytes, minOneBatch, wantsPartialBatch: true };
          const found = capacityBytes > 0 ? log.readCached(options)! : await log.read(options);

          // KIP-74: the first batch is whole or absent.
          const firstBytes = batches[offset]!.length;
          const sizeBytes =
            minOneBatch || firstBytes <= maxBytes ? Math.max(firstBytes, maxBytes) : 0;
          const expected = Buffer.concat(batches.slice(offset, endOffset)).subarray(0, sizeBytes);
          expect(expected.equals(found.withPartialBatch ?? found.records)).toBe(true);
          expect(found.records.length).toBe(completeBatchesBytes(expected));
          expect(found.nextOffset).toBe(offset + split(found.records).length);
          found.release?.();
        },
      ),
      { numRuns: 200 },
    );
    await log.close();
  },
);

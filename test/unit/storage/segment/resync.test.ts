import { expect, test } from "vitest";
import { batchBaseOffset } from "../../../../src/protocol/records/batch.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";
import { scanSkippingCorruption } from "../../../../src/storage/segment/resync.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { batchOf } from "../support/log-world.ts";

const BATCH_BYTES = batchOf(1).length;

/**
 * Scans a segment of one-record batches, which is zeroed from the middle of its first batch to
 * `zeroedBytes` bytes into its second. Returns the base offsets of the batches that the scan accepts.
 */
async function scan(baseOffsets: readonly number[], zeroedBytes: number): Promise<number[]> {
  const batches = baseOffsets.map((baseOffset) => {
    const batch = batchOf(1);
    batch.writeBigInt64BE(BigInt(baseOffset));
    return batch;
  });
  const content = Buffer.concat(batches).fill(0, BATCH_BYTES >> 1, BATCH_BYTES + zeroedBytes);
  const file = await new MemoryDisk().open("/segment", { create: true });
  await file.writev([content], 0);
  const accepted: number[] = [];
  await scanSkippingCorruption(
    { file, clock: new ManualClock({ startMs: 1_000 }) },
    {
      startPosition: 0,
      endPosition: content.length,
      minOffset: 0,
      checksCrc: true,
      durableOffset: Math.max(...baseOffsets) + 1,
    },
    (bytes, at) => {
      accepted.push(batchBaseOffset(bytes, at));
      return "continue";
    },
  );
  return accepted;
}

test.each([
  ["skips a batch whose base offset is zeroed", [0, 1, 2, 3], 8, [2, 3]],
  ["skips a batch whose base offset is partly zeroed", [0, 0x123, 0x124], 7, [0x124]],
  ["skips the last batch if its base offset is zeroed", [0, 1], 8, []],
  ["accepts a batch behind zeros if the next batch confirms its offset", [0, 1, 2], 7, [1, 2]],
  ["accepts the last batch behind zeros if it ends at the durable offset", [0, 1], 7, [1]],
])("%s", async (_name, baseOffsets, zeroedBytes, expected) => {
  expect(await scan(baseOffsets, zeroedBytes)).toEqual(expected);
});

import { expect, test } from "vitest";
import { findZeroTail } from "../../../../src/storage/segment/zero-tail.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

const MIB = 1024 * 1024;

async function zeroTail(content: Buffer, from: number): Promise<number> {
  const file = await new MemoryDisk().open("/x", { create: true });
  await file.writev([content], 0);
  return await findZeroTail(
    { file, clock: new ManualClock({ startMs: 1_000 }) },
    from,
    content.length,
  );
}

test.each([
  ["only zeros", Buffer.alloc(10), 3, 3],
  ["an empty search range", Buffer.alloc(10, 1), 10, 10],
  ["no zeros", Buffer.from([0, 0, 1]), 0, 3],
  ["a few zeros", Buffer.from([1, 0, 2, 0, 0]), 0, 3],
  ["zeros up to the start of the search range", Buffer.from([1, 2, 0, 0]), 1, 2],
  ["zeros that span several reads", Buffer.concat([Buffer.from([1]), Buffer.alloc(3 * MIB)]), 0, 1],
  [
    "zeros that start at a read boundary",
    Buffer.concat([Buffer.alloc(5, 1), Buffer.alloc(2 * MIB)]),
    0,
    5,
  ],
])("finds the zero tail of a file that ends in %s", async (_name, content, from, expected) => {
  expect(await zeroTail(content, from)).toBe(expected);
});

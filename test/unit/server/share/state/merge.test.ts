import { expect, test } from "vitest";
import type { StateBatch } from "../../../../../src/server/share/contract.ts";
import { mergeBatches } from "../../../../../src/server/share/state/merge.ts";
import { fc } from "../../../../support/fast-check.ts";

const END_OFFSET = 40;

const batches = fc.array(
  fc
    .tuple(fc.nat(30), fc.nat(8), fc.constantFrom(0, 2, 3, 4), fc.nat(2))
    .map(([firstOffset, length, deliveryState, deliveryCount]) => ({
      firstOffset,
      lastOffset: firstOffset + length,
      deliveryState,
      deliveryCount,
    })),
  { maxLength: 8 },
);
const startOffsets = fc.integer({ min: -1, max: 30 });

/** Decides each offset on its own, and then joins equal neighbors. */
function mergeEachOffset(all: readonly StateBatch[], startOffset: number): StateBatch[] {
  const merged: StateBatch[] = [];
  for (let offset = startOffset; offset < END_OFFSET; offset += 1) {
    const [winner] = all
      .filter(({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset)
      .sort((a, b) => b.deliveryCount - a.deliveryCount || b.deliveryState - a.deliveryState);
    if (winner === undefined) continue;
    const last = merged.at(-1);
    const continues =
      last?.lastOffset === offset - 1 &&
      last.deliveryState === winner.deliveryState &&
      last.deliveryCount === winner.deliveryCount;
    const firstOffset = continues ? merged.pop()!.firstOffset : offset;
    merged.push({ ...winner, firstOffset, lastOffset: offset });
  }
  return merged;
}

test("gives each offset the highest delivery count, and then the highest state", async () => {
  await fc.assert(
    fc.property(batches, batches, startOffsets, (earlier, changes, startOffset) => {
      const stored = mergeEachOffset(earlier, -1);
      expect(mergeBatches(stored, changes, startOffset)).toEqual(
        mergeEachOffset([...earlier, ...changes], startOffset),
      );
    }),
  );
});

test("has the same result if writes are reordered or repeated", async () => {
  const mergeAll = (...writes: StateBatch[][]) =>
    writes.reduce((stored, changes) => mergeBatches(stored, changes, 0), []);
  await fc.assert(
    fc.property(batches, batches, (a, b) => {
      expect(mergeAll(b, a, b)).toEqual(mergeAll(a, b));
    }),
  );
});

test("takes no time for each offset of a wide batch", () => {
  const wide = { firstOffset: 0, lastOffset: 2 ** 53 - 1, deliveryState: 4, deliveryCount: 0 };
  expect(mergeBatches([wide], [], 2 ** 50)).toEqual([{ ...wide, firstOffset: 2 ** 50 }]);
});

import { expect, test } from "vitest";
import { SizesByOffset } from "../../../../src/replica/stream/sizes-by-offset.ts";

test("merges entries only while the queue is full, also after a truncation", () => {
  const sizes = new SizesByOffset(3);
  for (const endOffset of [1, 2, 3, 4]) sizes.add(endOffset, 10);
  sizes.truncateTo(2);
  expect(sizes.totalBytes).toBe(20);
  for (const endOffset of [3, 4]) sizes.add(endOffset, 100);
  expect([1, 2, 3, 4].map((offset) => sizes.takeUpTo(offset))).toEqual([10, 10, 0, 200]);
  for (const endOffset of [5, 6]) sizes.add(endOffset, 1);
  expect([sizes.takeUpTo(5), sizes.totalBytes]).toEqual([1, 1]);
});

import { expect, test } from "vitest";
import { shrink } from "../../../../../src/run/engine/explore/shrink.ts";

const ITEMS = [1, 2, 3, 4, 5, 6, 7, 8];

test.for([[8], [7], [7, 8], [1, 8], [3, 8], [4]].map((needed) => ({ needed })))(
  "keeps only the items $needed",
  async ({ needed }) => {
    const fails = (subset: readonly number[]) =>
      Promise.resolve(needed.every((each) => subset.includes(each)));
    expect(await shrink(ITEMS, fails)).toEqual({ items: needed, isMinimal: true });
  },
);

test("needs one trial if the last item fails by itself", async () => {
  let count = 0;
  await shrink(ITEMS, () => Promise.resolve(++count > 0));
  expect(count).toBe(1);
});

test("makes no further trial once it is told to end", async () => {
  let count = 0;
  expect(await shrink(ITEMS, () => Promise.resolve(++count === 2 ? null : false))).toEqual({
    items: ITEMS,
    isMinimal: false,
  });
  expect(count).toBe(2);
});

test("does not call the items minimal if it has run out of trials", async () => {
  const items = Array.from({ length: 20 }, (_, index) => index);
  expect(await shrink(items, () => Promise.resolve(false))).toEqual({ items, isMinimal: false });
});

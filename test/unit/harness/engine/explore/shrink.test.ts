import { expect, test } from "vitest";
import { shrink } from "../../../../../src/harness/engine/explore/shrink.ts";

const ITEMS = [1, 2, 3, 4, 5, 6, 7, 8];

test.for([[8], [7], [7, 8], [1, 8], [3, 8], [4]].map((needed) => ({ needed })))(
  "keeps only the items $needed",
  async ({ needed }) => {
    const fails = (subset: readonly number[]) =>
      Promise.resolve(needed.every((each) => subset.includes(each)));
    expect(await shrink(ITEMS, fails)).toEqual(needed);
  },
);

test("needs one trial if the last item fails by itself", async () => {
  let count = 0;
  await shrink(ITEMS, () => Promise.resolve(++count > 0));
  expect(count).toBe(1);
});

test("makes no further trial once it is told to end", async () => {
  let count = 0;
  expect(await shrink(ITEMS, () => Promise.resolve(++count === 2 ? null : false))).toEqual(ITEMS);
  expect(count).toBe(2);
});

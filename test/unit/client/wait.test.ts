import { expect, test } from "vitest";
import { firstSuccess } from "../../../src/client/wait.ts";
import { ManualClock } from "../../support/manual-clock.ts";

test("firstSuccess makes the other attempts only if the first is slow", async () => {
  const clock = new ManualClock();
  let otherCount = 0;
  const other = () => Promise.resolve(`other ${++otherCount}`);
  expect(await firstSuccess(clock, [() => Promise.resolve("first"), other])).toBe("first");
  const result = firstSuccess(clock, [() => new Promise<string>(() => undefined), other]);
  await clock.advance(1_000);
  expect([await result, otherCount]).toEqual(["other 1", 1]);
});

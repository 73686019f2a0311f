import { expect, test } from "vitest";
import { startSeeds, uncoveredBy } from "../../sim/run-seeds.ts";

test.each([
  ["every seed while time is left", Infinity, [1, 2, 3, 4, 5, 6]],
  ["no further seed once the time is over", 4, [1, 2, 3, 4]],
  ["one seed per job even without any time", 0, [1, 2]],
])("the simulator starts %s", async (_name, affordableCount, expected) => {
  const started: number[] = [];
  const run = (seed: number) => {
    started.push(seed);
    return Promise.resolve(seed);
  };
  const hasTimeLeft = () => started.length < affordableCount;
  const runs = startSeeds([1, 2, 3, 4, 5, 6], run, { jobCount: 2, hasTimeLeft });
  expect(started).toEqual([1, 2]);

  const reported: number[] = [];
  for (const running of runs) reported.push(await running);
  expect({ started, reported }).toEqual({ started: expected, reported: expected });
});

test("a long run lacks the required coverage that no seed has reached, and a short one lacks none", () => {
  const requiredCoverage = { names: ["lost", "skipped", "reordered"], minSeeds: 2 };
  const outcomes = [{ coverage: { lost: 0, skipped: 0 } }, { coverage: { lost: 3, skipped: 0 } }];
  expect(uncoveredBy(outcomes, { requiredCoverage })).toEqual(["skipped", "reordered"]);
  expect(uncoveredBy(outcomes.slice(1), { requiredCoverage })).toEqual([]);
});

import { expect, test } from "vitest";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { DATA_RULES, RULES } from "../../../src/sim/cluster/verdict.ts";
import { runDataSeed } from "../../../src/sim/workloads/data/run.ts";

test("every R id of the invariants has a checker", () => {
  const ids = Array.from({ length: 20 }, (_, index) => `R-${index + 1}`);
  expect(Object.keys({ ...RULES, ...DATA_RULES })).toEqual(expect.arrayContaining(ids));
});

test.each([
  [206, "a leader that is cut off sends nobody back who has read from the next one (R-19)"],
  [913, "the time for R16 does not run while a controller's disk still stalls"],
  [918, "a JoinGroup that was sent before a failover may be answered by the next coordinator (G7)"],
  [969, "the late answer of a leader that was does not set a reader back"],
  [1711, "what is committed in the event that deletes its topic counts as committed (R-17)"],
])("seed %i: %s", { timeout: 120_000 }, async (seed) => {
  const { findings } = await runDataSeed({ seed, offload: await InlineOffload.open() });
  expect(findings).toEqual([]);
});

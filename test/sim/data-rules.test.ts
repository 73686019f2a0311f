import { expect, test } from "vitest";
import { InlineOffload } from "../../src/server/offload.ts";
import { DATA_RULES, RULES } from "../../src/sim/cluster/verdict.ts";
import { runDataSeed } from "../../src/sim/data/run.ts";

test("every R id of the invariants has a checker", () => {
  const ids = Array.from({ length: 20 }, (_, index) => `R-${index + 1}`);
  expect(Object.keys({ ...RULES, ...DATA_RULES })).toEqual(expect.arrayContaining(ids));
});

test("seed 206: a leader that is cut off sends nobody back who has read from the next one (R-19)", async () => {
  const { findings } = await runDataSeed({ seed: 206, offload: await InlineOffload.open() });
  expect(findings).toEqual([]);
}, 120_000);

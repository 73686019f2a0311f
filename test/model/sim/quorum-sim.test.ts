import { beforeAll, describe, expect, test } from "vitest";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { RULES } from "../../../src/sim/runtime/check-result.ts";
import { type QuorumRunResult, runQuorumSeed } from "../../sim/workloads/quorum/run.ts";

const offload = new InlineOffload();
beforeAll(async () => {
  // Warm-up run: loads the lazily imported modules, so that no later run waits for an import.
  await runQuorumSeed({ seed: 0, offload });
});

function run(seed: number): Promise<QuorumRunResult> {
  return runQuorumSeed({ seed, offload });
}

const results = new Map<number, Promise<QuorumRunResult>>();

/** Returns the result of a seed. A run takes seconds, so all tests share it. */
function resultOf(seed: number): Promise<QuorumRunResult> {
  const result = results.get(seed) ?? run(seed);
  results.set(seed, result);
  return result;
}

describe("the quorum workload", () => {
  test("checks each of its invariants within a few seeds", async () => {
    const exercised = new Set<string>();
    for (const seed of [1, 2, 9]) {
      const { checkCounts, findings } = await resultOf(seed);
      expect(findings).toEqual([]);
      for (const [rule, count] of checkCounts) if (count > 0) exercised.add(rule);
    }
    expect(Object.keys(RULES).filter((rule) => !exercised.has(rule))).toEqual([]);
  });

  test("runs at least 60 s of faults, 200 commands and 3 faults per seed", async () => {
    const { faultyMs, commandCount, faults } = await resultOf(1);
    expect(faultyMs).toBeGreaterThanOrEqual(60_000);
    expect(commandCount).toBeGreaterThanOrEqual(200);
    expect(Object.values(faults).reduce((sum, count) => sum + count, 0)).toBeGreaterThan(2);
  });

  test("has the same trace hash for the same seed, and a different one for another seed", async () => {
    const first = await resultOf(1);
    expect((await run(1)).hash).toBe(first.hash);
    expect((await resultOf(2)).hash).not.toBe(first.hash);
  });
});

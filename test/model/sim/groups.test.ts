import { expect, test } from "vitest";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { emptyCoverage } from "../../../src/sim/workloads/groups/coverage.ts";
import { runGroupSeed } from "../../../src/sim/workloads/groups/run.ts";

/** The first few seeds are normally enough. */
const MAX_SEED = 60;

test(
  "the groups workload reaches every situation that it aims for",
  { timeout: 600_000 },
  async () => {
    const offload = await InlineOffload.open();
    const missing = new Set(Object.keys(emptyCoverage()));
    for (let seed = 1; seed <= MAX_SEED && missing.size > 0; seed += 1) {
      const { findings, coverage } = await runGroupSeed({ seed, offload });
      expect(findings, `seed ${seed}`).toEqual([]);
      for (const [name, count] of Object.entries(coverage)) if (count > 0) missing.delete(name);
    }
    expect([...missing]).toEqual([]);
  },
);

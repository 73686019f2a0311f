import { describe, expect, test } from "vitest";
import type { DescriptionEvent } from "../../../../src/harness/timeline/run-events.ts";
import { PipelineRun } from "./support/pipeline-run.ts";

/** Returns a run with the default recovery timeout, whose input 101 has come through. */
function started(source: Partial<DescriptionEvent["source"]> = {}): PipelineRun {
  const run = new PipelineRun(undefined, source, { recoveryTimeoutMs: null });
  run.write(run.feed(0));
  run.endBaseline();
  return run;
}

/** Plays the last waits, during which the application takes two inputs and holds them. Returns those inputs. */
function holdLastBatch(run: PipelineRun): number[] {
  run.wait("catch-up");
  const batch = run.feed(0, 0);
  run.wait("end");
  return batch;
}

describe("the last lines of a feed", () => {
  test.for([
    ["stdin", "failed", { missing: 2 }],
    ["tcp:5140", "failed", { missing: 2 }],
    ["file:in", "passed", { unchecked: 2 }],
  ] as const)("of %s that the last stop does not flush: %s", async ([name, verdict, absent]) => {
    const run = started({ name, topic: null });
    holdLastBatch(run);
    expect(await run.stopAndAudit()).toMatchObject({ verdict, totals: { absent } });
  });

  test("may arrive at the last stop, and cost no recovery timeout", async () => {
    const run = started({ name: "stdin", topic: null });
    run.write(holdLastBatch(run));
    expect(run.waitedMs).toBe(6_000);
    expect(await run.stopAndAudit()).toMatchObject({ verdict: "passed", totals: { arrived: 3 } });
  });

  test("get the time for a retry if a later line has overtaken them", async () => {
    const run = started({ name: "stdin", topic: null });
    run.wait("catch-up");
    const retried = run.feed(0);
    run.write(run.feed(0));
    run.wait("end", (second) => run.write(second === 60 ? retried : []));
    expect(await run.stopAndAudit()).toMatchObject({ verdict: "passed", totals: { arrived: 3 } });
  });
});

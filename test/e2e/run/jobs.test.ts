import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect } from "vitest";
import type { Plan, RunOptions, Scenario } from "../../../src/index.ts";
import { isAlive } from "../../support/child-processes.ts";
import { auditSaved, kindsOf, PIPELINE_WORDS, run, test, verdictIn } from "./support.ts";

const PIPELINE = {
  nodes: 1,
  topics: { orders: { partitions: 1 }, invoices: { partitions: 1 } },
  config: { "group.initial.rebalance.delay.ms": 0 },
  feed: "topic:orders",
  expect: ["topic:invoices"],
  jobs: 2,
} satisfies RunOptions;

/** Returns a scenario that waits until it has begun in two jobs, and then drops the response to a write. */
function meeting(): Scenario {
  const waiting: (() => void)[] = [];
  return {
    apis: ["Produce"],
    needs: ["requests"],
    async play(scenario) {
      await scenario.allowTraffic();
      await new Promise<void>((resolve) => {
        if (waiting.push(resolve) > 1) for (const each of waiting) each();
      });
      const write = await scenario.next(["Produce"]);
      if (write === null) return;
      await scenario.failRequest(write, { action: "drop-response" });
      scenario.log("A write lost its response.");
    },
  };
}

describe.concurrent("a run in two jobs", () => {
  test("passes with one report, which the saved jobs yield again", async ({ folder }) => {
    const [directory, scenario] = [join(folder, "holdfast-report"), meeting()];
    const faults = ["first", "second", "lost-ack"];
    const scenarios = { first: scenario, second: scenario };
    const options = { command: PIPELINE_WORDS, scenarios, faults, report: directory };
    const report = await run({ ...PIPELINE, ...options });
    expect(report).toMatchObject({ verdict: "passed", jobs: [{ number: 1 }, { number: 2 }] });
    expect(report.coverage?.hit.toSorted()).toEqual(faults.toSorted());
    expect(await auditSaved(folder)).toEqual({ code: 0, ...verdictIn(report) });
    const { steps } = JSON.parse(readFileSync(join(directory, "plan.json"), "utf8")) as Plan;
    expect(steps).toHaveLength(faults.length);
  });

  test("confirms a loss in one job, and leaves nothing of the others", async ({ folder }) => {
    const [directory, pids] = [join(folder, "holdfast-report"), join(folder, "pids")];
    const wrapper = ["sh", "-c", 'echo $$ >> "$0"; exec "$@"', pids];
    const report = await run({
      ...PIPELINE,
      command: [...wrapper, ...PIPELINE_WORDS, "--fire-and-forget"],
      faults: ["application-crash", "lost-ack", "retriable-errors"],
      recoveryTimeoutMs: 3_000,
      report: directory,
    });
    expect([report.verdict, report.jobs]).toEqual(["failed", undefined]);
    expect(kindsOf(report)).toContain("missing");
    expect(readdirSync(directory)).not.toContain("jobs");
    expect(readFileSync(pids, "utf8").trim().split("\n").map(Number).filter(isAlive)).toEqual([]);
  });
});

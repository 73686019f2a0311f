import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect } from "vitest";
import type { Scenario } from "../../../src/faults/model/types.ts";
import type { RunOptions } from "../../../src/index.ts";
import { isAlive } from "../../support/child-processes.ts";
import { kindsOf, PIPELINE_WORDS, PRODUCER, reportIn, run, test } from "./support.ts";
import { holdfast } from "../../support/cli.ts";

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
  test("passes with one report, and saves each part as a run", async ({ folder }) => {
    const directory = join(folder, "holdfast-report");
    const scenario = meeting();
    const faults = ["first", "second", "lost-ack"];
    const scenarios = { first: scenario, second: scenario };
    const options = { command: PIPELINE_WORDS, scenarios, faults, report: directory };
    const report = await run({ ...PIPELINE, ...options });
    expect(report).toMatchObject({
      verdict: "passed",
      parts: [{ hit: ["first", "lost-ack"] }, { hit: ["second"] }],
    });
    expect(report.coverage?.hit.toSorted()).toEqual(faults.toSorted());
    const whole = await holdfast("audit --from holdfast-report", { folder });
    expect(whole.stderr).toContain("Pass one of them: holdfast-report/parts/1");
    expect((await holdfast("audit --from holdfast-report/parts/1", { folder })).code).toBe(0);
  });

  test("fails with the loss that one job has seen, and leaves no process", async ({ folder }) => {
    const directory = join(folder, "holdfast-report");
    const pids = join(folder, "pids");
    const wrapper = ["sh", "-c", 'echo $$ >> "$0"; exec "$@"', pids];
    const report = await run({
      ...PIPELINE,
      command: [...wrapper, ...PIPELINE_WORDS, "--fire-and-forget"],
      faults: ["application-crash", "lost-ack", "retriable-errors"],
      recoveryTimeoutMs: 3_000,
      report: directory,
    });
    expect([report.verdict, report.parts?.[0]?.verdict]).toEqual(["failed", "failed"]);
    expect(kindsOf(report)).toContain("missing");
    expect(readFileSync(pids, "utf8").trim().split("\n").map(Number).filter(isAlive)).toEqual([]);
  });
});

test("the shards of a run pass only together", async ({ folder }) => {
  const options = "--topic orders --service --faults lost-ack,retriable-errors";
  await Promise.all(
    [1, 2].map((index) =>
      holdfast(`run ${options} --shard ${index}/2 --report ${index} -- ${PRODUCER}`, { folder }),
    ),
  );
  expect(await holdfast("merge 1", { folder })).toMatchObject({ code: 4 });
  expect(await holdfast("merge 1 2", { folder })).toMatchObject({ code: 0 });
  const { coverage } = reportIn(join(folder, "holdfast-merged"));
  expect(coverage?.hit.toSorted()).toEqual(["lost-ack", "retriable-errors"]);
});

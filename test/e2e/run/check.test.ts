import { join, resolve } from "node:path";
import { describe, expect } from "vitest";
import type { RunOptions } from "../../../src/index.ts";
import { auditSaved, run, test, verdictIn } from "./support.ts";

const COUNTER = [process.execPath, resolve("test/e2e/run/sample-counter.mjs")];
const OPTIONS = {
  nodes: 1,
  topics: { orders: { partitions: 1 }, counts: { partitions: 1 } },
  config: { "group.initial.rebalance.delay.ms": 0 },
  feed: "topic:orders",
  check: `${COUNTER.join(" ")} check`,
  guarantee: ["exactly-once"],
  faults: ["application-crash"],
} satisfies RunOptions;

describe.concurrent("a count with --check", () => {
  test("passes if it restores its state after a kill", async () => {
    const report = await run({ ...OPTIONS, command: COUNTER });
    expect(report).toMatchObject({ doubts: [], verdict: "passed", scope: "aggregate" });
  });

  test("fails if it does not, and so does the audit of the saved run", async ({ folder }) => {
    const report = await run({
      ...OPTIONS,
      command: [...COUNTER, "forgetful"],
      recoveryTimeoutMs: 10_000,
      report: join(folder, "holdfast-report"),
    });
    expect(report.findings).toMatchObject([
      {
        kind: "wrong-output",
        causeCode: "wrong-after-restart",
        fault: { kind: "application-crash" },
      },
    ]);
    expect(report.findings[0]?.message).toMatch(/expected \d+, found \d+/);
    expect(await auditSaved(folder)).toEqual({ code: 3, ...verdictIn(report) });
  });
});

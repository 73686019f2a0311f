import { join } from "node:path";
import { describe, expect } from "vitest";
import type { RunOptions } from "../../../src/index.ts";
import { auditSaved, kindsOf, PIPELINE_WORDS, run, test, verdictIn } from "./support.ts";

const PIPELINE = {
  nodes: 1,
  topics: { orders: { partitions: 2 }, invoices: { partitions: 1 } },
  config: { "group.initial.rebalance.delay.ms": 0 },
  feed: "topic:orders",
  expect: ["topic:invoices"],
  faults: ["invalid-input-truncated"],
  recoveryTimeoutMs: 10_000,
} satisfies RunOptions;

describe.concurrent("an invalid record", () => {
  test("blocks a service that exits at it, until its group is moved", async ({ folder }) => {
    const command = [...PIPELINE_WORDS, "--on-invalid", "exit"];
    const options = { ...PIPELINE, recoveryTimeoutMs: undefined };
    const report = await run({ ...options, command, report: join(folder, "holdfast-report") });
    expect(report).toMatchObject({ verdict: "passed", doubts: [] });
    const blocked = report.findings.filter(({ kind }) => kind === "blocked");
    expect(blocked).toMatchObject([{ severity: "warning", topic: "orders", count: 1 }]);
    expect(blocked[0]?.message).toContain("It went on after");
    expect(blocked[0]?.quotes?.map(({ text }) => text).join()).toContain("SyntaxError");
    expect(await auditSaved(folder)).toEqual({ code: 0, ...verdictIn(report) });
  });

  test("costs its neighbours in a service that drops the whole batch", async () => {
    const command = [...PIPELINE_WORDS, "--on-invalid", "drop-batch"];
    const report = await run({ ...PIPELINE, command });
    expect([report.verdict, kindsOf(report)]).toEqual(["failed", ["missing"]]);
    expect(report.findings[0]?.causeCode).toBe("committed-beside-irregular-input");
  });
});

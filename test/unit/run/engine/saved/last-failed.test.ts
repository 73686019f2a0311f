import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { configOf, requestedStepsOf } from "../../../../../src/run/engine/config/config.ts";
import { emptyReportOf } from "../../../../../src/run/engine/jobs/empty-report.ts";
import {
  failedPlanOfParts,
  failedStepsOf,
} from "../../../../../src/run/engine/config/failed-steps.ts";
import { withLastFailed } from "../../../../../src/run/engine/saved/last-failed.ts";
import { writeReports } from "../../../../../src/audit/report/formats/files.ts";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
import type { Finding, Plan, RunOptions, RunReport, Verdict } from "../../../../../src/index.ts";

const OPTIONS = { command: ["app"], service: true, faults: ["all"], seed: 1, durationMs: 60_000 };
const SPANS = [
  { steps: [{ scenario: "a" }], startMs: 10, endMs: 15 },
  { steps: [{ scenario: "b" }], startMs: 20, endMs: 25 },
  { steps: [{ scenario: "c" }], startMs: 30, endMs: 35 },
];

function planOf(...names: string[]): Plan {
  return { version: 1, steps: names.map((scenario) => ({ scenario, topic: "orders", seed: 7 })) };
}

function reportOf(verdict: Verdict, run: Partial<RunReport["run"]> = {}): RunReport {
  const empty = emptyReportOf(configOf(OPTIONS));
  return { ...empty, verdict, run: { ...empty.run, ...run } };
}

async function configAfter(last: RunReport | null, changes: RunOptions = {}) {
  const report = mkdtempSync(join(tmpdir(), "holdfast-last-"));
  onTestFinished(() => rmSync(report, { recursive: true }));
  if (last !== null) await writeReports(report, last);
  return configOf(withLastFailed({ ...OPTIONS, ...changes, report, lastFailed: true }));
}

test.for<[string, number, { faultMs?: number; lastSeenMs?: number }, string[]]>([
  ["during a step, without a fault", 22, {}, ["b"]],
  ["between two steps, without a fault", 17, {}, ["a", "b"]],
  ["before the first step", 1, {}, ["a"]],
  ["after the last step", 99, {}, ["c"]],
  ["that is still seen in a later step", 22, { lastSeenMs: 31 }, ["b", "c"]],
  ["just before the fault that hits it", 17, { faultMs: 21 }, ["b"]],
  ["that a later step's fault hits", 12, { faultMs: 21 }, ["a", "b"]],
])("chooses the steps for a record %s", ([, timeMs, { faultMs, lastSeenMs = timeMs }, names]) => {
  const fault = faultMs === undefined ? null : { startMs: faultMs };
  const error = {
    startMs: timeMs,
    endMs: timeMs,
    fault,
    trace: { steps: [{ timeMs: lastSeenMs }] },
  };
  expect(failedStepsOf(SPANS, [error as unknown as Finding])).toEqual(
    names.map((scenario) => ({ scenario })),
  );
});

test("joins the steps of several jobs by stage, unless a failure has none", () => {
  const parts = [planOf("lost-ack", "invalid-input"), planOf("application-crash")].map(
    (failedPlan) => reportOf("failed", { failedPlan }),
  );
  expect(failedPlanOfParts([...parts, reportOf("passed")])).toEqual(
    planOf("application-crash", "lost-ack", "invalid-input"),
  );
  expect(failedPlanOfParts([...parts, reportOf("failed")])).toBeUndefined();
});

test("plays the failed steps with their aims, instead of the chosen faults", async () => {
  const plan = planOf("lost-ack");
  expect(await configAfter(reportOf("failed", { failedPlan: plan }))).toMatchObject({
    schedule: { kind: "plan", failedPlan: plan },
    durationMs: 0,
  });
});

async function stepsAfter(steps: Plan["steps"], changes?: RunOptions) {
  const last = reportOf("failed", { failedPlan: { version: 1, steps } });
  return requestedStepsOf(await configAfter(last, changes));
}

test("plays each step three times at its strength, and recovers between the plays", async () => {
  const crash = { scenario: "application-crash", durationMs: 60_000, pauseMs: 500 };
  const backlog = { scenario: "backlog", inputCount: 700 };
  const paused = { ...backlog, pauseMs: 0 };
  const changes = { feed: "topic:in", expect: ["topic:out"], outageMs: 1 };
  const steps = await stepsAfter([crash, backlog], changes);
  expect(steps).toEqual([crash, crash, crash, paused, paused, paused]);
  expect(new Set(steps).size).toBe(steps.length);
});

test.for<[string, Plan["steps"][number], RunOptions]>([
  ["that cannot be undone", { scenario: "added-input-partition" }, { feed: "topic:in" }],
  ["that is a single fault", { fault: { kind: "application-crash" } }, {}],
  ["of a command that ends by itself", { scenario: "lost-ack" }, { service: false }],
])("plays a step %s once", async ([, step, changes]) => {
  expect(await stepsAfter([step], changes)).toEqual([step]);
});

test.for<[Verdict | null, string]>([
  [null, "found no earlier run"],
  ["passed", "has passed"],
  ["inconclusive", "was inconclusive"],
  ["failed", "without a step"],
])("rejects a last run without a failed step: %s", async ([verdict, message]) => {
  await expect(configAfter(verdict && reportOf(verdict))).rejects.toThrow(message);
});

test.for(["passed", "failed"] as const)(
  "a run that has %s says that it is not a full run",
  (verdict) => {
    const play = { name: "lost-ack", metTraffic: true, steps: [] };
    const run = {
      isLastFailed: true,
      faults: ["lost-ack"],
      scenarios: [play, play, play],
    } as const;
    const summary = formatSummary(reportOf(verdict, run)).replaceAll(/\s+/g, " ");
    expect(summary).toContain(
      "This is not a full run. It has played only the steps that had failed: lost-ack (3 times).",
    );
    expect(summary.includes("PASSED: (last failed steps only)")).toBe(verdict === "passed");
  },
);

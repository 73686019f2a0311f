// An output that differs from the others is doubted only if a fault has harmed each input that has one like it.
import { describe, expect, test } from "vitest";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
import type { FaultKind } from "../../../../../src/faults/model/faults.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";

/** What becomes of the call for an input. */
type Call = "ok" | "failed" | "retried" | "none" | "without id";

/**
 * Plays one input a second. The inputs 2 and 3 are in progress during a fault, and those in `deviating` have an output in
 * another form. Returns the report.
 */
async function play(
  calls: readonly Call[],
  deviating: number[],
  { sinks, fault = "kill" }: { sinks?: string[]; fault?: FaultKind } = {},
) {
  const run = new PipelineRun(sinks, {}, { recoveryTimeoutMs: null });
  const script = new Script();
  for (const [index, call] of calls.entries()) {
    if (index === 2) {
      run.endBaseline();
      script.wait(run.nowMs - script.nowMs - 100);
      script.fault(fault, [1], { durationMs: 1_500 });
    }
    const inputs = run.feed(0);
    const statuses = { failed: ["503"], retried: ["503", "200"], none: [] }[call as string];
    for (const status of statuses ?? ["200"])
      run.append({
        kind: "dependency-call",
        ...{ endpoint: "payments", protocol: "http", operation: "POST /charges", clientPort: 1 },
        inputs: call === "without id" ? [] : inputs,
        startMs: run.nowMs,
        status,
        fault: null,
        effect: status === "200" ? "applied" : "none",
      });
    run.write(inputs);
    if (sinks && deviating.includes(index)) run.write(inputs, { sink: "file:dead" });
    run.tick();
  }
  const lines = { line: "failed 103", earlierLine: "billed 101" };
  return run.audit({}, script, { gaps: [{ kind: "new-form", inputs: deviating, ...lines }] });
}

const ok = (count: number): Call[] => Array.from({ length: count }, () => "ok");
const blind: Call[] = Array.from({ length: 7 }, () => "without id");

test("an input that lacks its call during a fault, and has such an output, is undecided", async () => {
  const report = await play([...ok(2), "failed", ...ok(3)], [2]);
  expect(report).toMatchObject({ verdict: "inconclusive", totals: { absent: { undecided: 1 } } });
  expect(report.doubts).toMatchObject([{ code: "new-output-form" }]);
  expect(formatSummary(report)).toMatch(/"failed\s+103".*"billed\s+101".*--id-at/s);
});

describe("an output in another form", () => {
  test.for<[string, Call[], number[]]>([
    ["its call was never made", [...ok(2), "none", ...ok(3)], [2]],
    ["a circuit breaker outlasts the fault", [...ok(3), "failed", "none", "none", "ok"], [3, 4, 5]],
    ["the calls show no id", blind, [3]],
    ["the calls show no id, and the failure outlasts the fault", blind, [3, 4, 5]],
    ["the calls show no id, and the failure never ends", blind, [3, 4, 5, 6, 7]],
  ])("is doubted if %s", async ([, calls, deviating]) => {
    expect((await play(calls, deviating)).doubts).toMatchObject([{ code: "new-output-form" }]);
  });

  test.for<[string, Call[], number[]]>([
    ["its input has every call", ok(6), [2]],
    ["a retry of its call has succeeded", [...ok(2), "retried", ...ok(3)], [2]],
    ["an unharmed input has one like it", [...ok(2), "none", ...ok(2), "none", "ok"], [2, 5]],
    ["the calls show no id, and its input met no fault", blind, [5]],
  ])("is an arrival if %s", async ([, calls, deviating]) => {
    expect(await play(calls, deviating)).toMatchObject({ verdict: "passed" });
  });

  test("is an arrival if a restart has changed it for good, as it does a pid", async () => {
    const report = await play(blind, [3, 4, 5, 6, 7], { fault: "application-crash" });
    expect(report.verdict).toBe("passed");
  });

  test("is no doubt about an id that an alternative sink has", async () => {
    const report = await play([...ok(2), "failed", ...ok(3)], [2], {
      sinks: ["file:out", "or file:dead"],
    });
    expect(report.verdict).toBe("passed");
  });
});

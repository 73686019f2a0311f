import { expect, test } from "vitest";
import { partOf, reportOfParts } from "../../../../../src/run/engine/jobs/parts.ts";
import { renderHtml } from "../../../../../src/audit/report/html/html.ts";
import type { Report, RunReport } from "../../../../../src/audit/report/model/reporter.ts";
import type { AuditReport, Step } from "../../../../../src/audit/report/model/types.ts";
import { auditReport, HOSTILE, KILL, LOST, RUN } from "../../../../support/audit-reports.ts";

function stepOf(name: string, result: Step["result"] = "passed"): Step {
  return { number: 1, name, aim: "", result, startMs: 0, durationMs: 0, title: name, note: "" };
}

function runOf(steps: readonly Step[], changes: Partial<AuditReport> = {}): RunReport {
  return { ...auditReport({ steps, ...changes }), run: RUN };
}

/** Returns the texts of the table's cells without the names of the steps, row by row. */
function tableOf(report: Report): string[][] {
  const table = /<div class="matrix".*?<\/table>/s.exec(renderHtml(report))![0];
  return Array.from(table.matchAll(/<tr>.*?<\/tr>/g), ([row]) =>
    Array.from(row.matchAll(/<t[hd].*?<\/t[hd]>/g), ([cell]) =>
      cell
        .replace(/<small>.*<\/small>/, "")
        .replaceAll(/(?:<.*?>)+/g, " ")
        .trim(),
    ),
  );
}

test("shows the result of each planned step under its state, and nothing else", () => {
  const steps = [
    stepOf("application-crash"),
    stepOf("retrying/sigterm", "failed"),
    stepOf("steady/sigterm", "undecided"),
    stepOf("lost-ack", "missed"),
    stepOf("schema-registry-error", "skipped"),
  ];
  const earlyEnd = { cause: "bail", unplayedSteps: ["throttling"] } as const;
  const missed = ["lost-ack"];
  const coverage = { hit: [], missed, untested: ["leader-move"], skipped: ["full-disk"] };
  expect(tableOf(runOf(steps, { coverage, earlyEnd }))).toEqual([
    ["Fault", "steady", "waiting", "retrying", "starting"],
    ["kill", "", "✓ passed", "", ""],
    ["sigterm", "? undecided", "", "✗ failed", ""],
    ["Other steps"],
    ["lost-ack", "- did not hit", "", "", ""],
    ["schema-registry-error", "", "", "", "- had nothing to test"],
    ["throttling", "not played", "", "", ""],
  ]);
});

test.for<[string, Partial<AuditReport>]>([
  ["harm without a fault", { findings: [{ ...LOST, fault: null }] }],
  ["a doubt", { doubts: [{ code: "run-broke", reason: "", remedy: "" }] }],
])("a step keeps its result in a run with %s", ([, changes]) => {
  expect(tableOf(runOf([stepOf("lost-ack")], changes))[1]).toEqual(["lost-ack", "✓ passed"]);
});

test("a cell and a finding name their step as the terminal does", () => {
  const name = "retrying/sigterm";
  const html = renderHtml(
    runOf([stepOf(name, "failed")], { findings: [{ ...LOST, steps: [name] }] }),
  );
  expect(html.split(`Stopped while output is retried <code>${name}</code>`)).toHaveLength(3);
});

test("a repeated step shows each of its results", () => {
  const steps = [stepOf("lost-ack"), stepOf("lost-ack", "failed"), stepOf("lost-ack")];
  expect(tableOf(runOf(steps))[1]).toEqual(["lost-ack", "✓ passed ×2 ✗ failed"]);
});

test("a plan's single fault does not count as the step of the same name", () => {
  const faults = [{ ...KILL, kind: "application-crash", scenario: null }] as const;
  const timeline = { ...auditReport().timeline, faults };
  expect(tableOf(runOf([stepOf("application-crash")], { timeline }))).toEqual([
    ["Fault", "steady"],
    ["application-crash", "✓ passed"],
  ]);
});

test("in a split run, the steps that show one mistake link to one finding", () => {
  const reports = ["throttling", "idle/sigterm"].map((name) =>
    runOf([stepOf(name, "failed")], { findings: [{ ...LOST, steps: [name] }] }),
  );
  const parts = reports.map((each, index) => partOf(index + 1, each.run.faults, each));
  const html = renderHtml(reportOfParts(reports, { run: RUN, parts, doubts: [] }));
  expect(html.match(/href="#finding-1">✗ failed/g)).toHaveLength(2);
  expect(html).not.toContain('id="finding-2"');
});

test("a split run counts the unplayed steps of all parts", () => {
  const earlyEnd = { cause: "interruption", unplayedSteps: ["throttling"] } as const;
  const reports = [runOf([stepOf("lost-ack")], { earlyEnd }), runOf([], { earlyEnd })];
  const whole = reportOfParts(reports, { run: RUN, parts: [], doubts: [] });
  expect(tableOf(whole)[2]).toEqual(["throttling", "not played ×2"]);
  expect(renderHtml(whole)).toContain("Steps: 1 passed, 2 not played");
});

test("escapes the name of a scenario, and an audit without a run has no table", () => {
  expect(renderHtml(runOf([stepOf(HOSTILE)]))).not.toContain("<img");
  expect(renderHtml(auditReport())).not.toContain("States and faults");
});

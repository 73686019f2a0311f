import { expect, test } from "vitest";
import { partOf, reportOfParts } from "../../../../src/harness/engine/parts.ts";
import { STATE_NAMES } from "../../../../src/harness/faults/combinations/table.ts";
import { renderHtml } from "../../../../src/harness/report/html.ts";
import type { Report, RunReport } from "../../../../src/harness/report/reporter.ts";
import type { AuditReport } from "../../../../src/harness/report/types.ts";
import {
  auditReport,
  DUPLICATED,
  HOSTILE,
  KILL,
  LOST,
  RUN,
} from "../../../support/audit-reports.ts";

const UNATTRIBUTED = { ...LOST, fault: null };
const blaming = (scenario: string) => ({ ...LOST, fault: { ...KILL, scenario } });

/** A run in which these steps have hit. `backlog` injects no fault. */
function runOf(hit: readonly string[], changes: Partial<AuditReport> = {}): RunReport {
  const faults = hit.flatMap((scenario) => (scenario === "backlog" ? [] : { ...KILL, scenario }));
  const report = auditReport({
    coverage: { hit, missed: [], untested: ["leader-move"], skipped: [] },
    timeline: { ...auditReport().timeline, faults },
    ...changes,
  });
  return { ...report, run: { ...RUN, faults: hit } };
}

/** Returns the text of a cell. Of two rows with one heading, it takes the last. */
function cellOf(report: Report, row: string, state = "steady"): string | undefined {
  const line = renderHtml(report)
    .split("\n")
    .findLast((each) => each.includes(`<th scope="row">${row}</th>`));
  const cells = line?.split("<td>").slice(1);
  return cells?.[STATE_NAMES.findIndex((each) => each === state)]?.replaceAll(/<.*?>/g, "");
}

test("says in words what became of each fault in each state", () => {
  const hit = ["application-crash", "retrying/sigterm", "lost-ack", "schema-registry-error"];
  const report = runOf(hit, { findings: [blaming("retrying/sigterm"), DUPLICATED] });
  expect(cellOf(report, "kill", "waiting")).toBe("✓ survived");
  expect(cellOf(report, "sigterm", "retrying")).toBe("✕ failed");
  expect(cellOf(report, "sigterm", "idle")).toBe("– not played");
  expect(cellOf(report, "sigterm", "stopping")).toBe("");
  expect(cellOf(report, "lost-ack")).toBe("✓ survived");
  expect(cellOf(report, "leader-move")).toBe("– not played");
  expect(cellOf(report, "schema-registry-error", "starting")).toBe("✓ survived");
  expect(cellOf(report, "dependency-error", "starting")).toBe("– not played");
  expect(renderHtml(report)).toContain('href="#finding-1">✕ failed');
});

test.for<[string, Partial<AuditReport>, string]>([
  ["harm without a fault", { findings: [UNATTRIBUTED] }, "? unclear"],
  ["a doubt", { doubts: [{ code: "run-broke", reason: "", remedy: "" }] }, "? unclear"],
  [
    "the miss of another step",
    { doubts: [{ code: "fault-missed", reason: "", remedy: "" }] },
    "✓ survived",
  ],
])("a step that hit in a run with %s", ([, changes, text]) => {
  expect(cellOf(runOf(["lost-ack"], changes), "lost-ack")).toBe(text);
});

test("a step that no finding could name has survived only a run without errors", () => {
  const hit = ["backlog", "lost-ack"];
  expect(cellOf(runOf(hit), "none", "backlogged")).toBe("✓ survived");
  expect(cellOf(runOf(hit, { findings: [blaming("lost-ack")] }), "none", "backlogged")).toBe(
    "? unclear",
  );
});

test("a plan's single fault does not count as the step of the same name", () => {
  const faults = [{ ...KILL, kind: "application-crash", scenario: null }] as const;
  const report = runOf(["application-crash"], { timeline: { ...auditReport().timeline, faults } });
  expect(cellOf(report, "kill", "waiting")).toBe("– not played");
  expect(cellOf(report, "application-crash")).toBe("✓ survived");
});

test("in a split run, the part that has played a step decides", () => {
  const reports = [
    runOf(["lost-ack"]),
    runOf(["throttling", "backlog"], { findings: [UNATTRIBUTED] }),
    runOf(["idle/sigterm"], { findings: [blaming("idle/sigterm")] }),
  ];
  const parts = reports.map((each, index) => partOf(index + 1, each.run.faults, each));
  const whole = reportOfParts(reports, { run: { ...RUN, faults: [] }, parts, doubts: [] });
  expect(cellOf(whole, "lost-ack")).toBe("✓ survived");
  expect(cellOf(whole, "throttling")).toBe("? unclear");
  // Both parts have found the same mistake, which is one finding.
  expect(renderHtml(whole)).toContain('href="#finding-1">✕ failed');
  expect(renderHtml(whole)).not.toContain('id="finding-2"');
});

test("escapes the name of a scenario, and an audit without a run has no table", () => {
  expect(renderHtml(runOf([HOSTILE]))).not.toContain("<img");
  expect(renderHtml(auditReport())).not.toContain("States and faults");
});

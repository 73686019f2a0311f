import { expect, test } from "vitest";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { auditReport, LOST } from "../../../../support/audit-reports.ts";

const DOUBT = { reason: "No fault has hit.", remedy: "Run it again." };

function summaryOf(leftOutByQuick: string[], changes: Partial<AuditReport>): string {
  const coverage = { hit: [], missed: [], untested: [], skipped: [], leftOutByQuick };
  return formatSummary(auditReport({ ...changes, coverage }));
}

test.for([
  { label: "PASSED", changes: {} },
  { label: "INCONCLUSIVE", changes: { doubts: [DOUBT] } },
])("a quick run names its set after $label", ({ label, changes }) => {
  expect(summaryOf(["backlog", "idle/sigterm"], changes)).toContain(
    `${label}: (quick set, 2 steps left out) `,
  );
});

test("a quick run that has seen no traffic does not claim to have left out 0 steps", () => {
  expect(summaryOf([], { doubts: [DOUBT] })).toContain("INCONCLUSIVE: (quick set) Data loss");
});

test("the headline of a failed quick run begins with the loss", () => {
  expect(summaryOf(["backlog", "idle/sigterm"], { findings: [LOST] })).toMatch(
    /^FAILED: \d+ acknowledged records lost \(quick set, 2 steps left out\)$/m,
  );
});

test("the totals of the steps have the headline's count, apart from the steps that were not played", () => {
  const earlyEnd = { cause: "bail", unplayedSteps: ["lost-ack"] } as const;
  expect(summaryOf(["backlog", "idle/sigterm"], { findings: [LOST], earlyEnd })).toContain(
    "Steps: 1 not played, 2 left out by the quick set",
  );
});

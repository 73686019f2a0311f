import { describe, expect, test } from "vitest";
import type { FaultCoverage } from "../../../../src/harness/checks/coverage.ts";
import type { FaultEvent } from "../../../../src/harness/checks/types.ts";
import { formatSummary } from "../../../../src/harness/report/summary.ts";
import { auditReport, KILL, LOST } from "../../../support/audit-reports.ts";

const CRASH: FaultEvent[] = [
  { ...KILL, kind: "blackhole", scenario: "application-crash" },
  { ...KILL, kind: "application-crash", scenario: "application-crash" },
];

function scopeOf(faults: FaultEvent[], changes: Partial<FaultCoverage> = {}): string | undefined {
  const hit = faults.map(({ scenario }) => scenario ?? "");
  const report = auditReport({
    scope: "end-to-end",
    coverage: { hit, missed: [], untested: [], skipped: [], ...changes },
    timeline: { ...auditReport().timeline, faults },
  });
  return formatSummary(report).split("\n")[1]?.trim();
}

describe("stated-scope", () => {
  test.each([
    ["Broken: Kafka and the process. Not broken: other services", [KILL, ...CRASH]],
    ["Broken: Kafka. Not broken: the process and other services", [KILL]],
    ["Broken: the process. Not broken: Kafka and other services", CRASH],
  ])("a pass says %s", (start, faults) => {
    expect(scopeOf(faults)).toBe(`${start}, such as a database.`);
  });

  test("a pass names the scenarios that were skipped or had nothing to test", () => {
    expect(scopeOf([KILL], { skipped: ["throttling"], untested: ["leader-move"] })).toMatch(
      /\. Left out with --skip: throttling\. Nothing to test: leader-move\.$/,
    );
  });

  test("a pass says that no fault was asked for", () => {
    expect(scopeOf([])).toBe("Nothing was broken: no fault was asked for.");
  });

  test("a failure has no scope", () => {
    expect(formatSummary(auditReport({ findings: [LOST] }))).not.toContain("Broken");
  });
});

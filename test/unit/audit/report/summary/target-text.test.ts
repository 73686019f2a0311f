import { expect, test } from "vitest";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { renderHtml } from "../../../../../src/audit/report/html/html.ts";
import { renderJunit } from "../../../../../src/audit/report/formats/junit.ts";
import type { Reproduction } from "../../../../../src/audit/report/model/reporter.ts";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
import { conclusionOf } from "../../../../../src/audit/report/summary/verdict.ts";
import { auditReport, DUPLICATED, LOST, RUN } from "../../../../support/audit-reports.ts";
import { PASSED_EXPLORATION } from "../../../../support/exploration-reports.ts";

const target = { kind: "kafka", name: "Apache Kafka 4.3.1" } as const;
const unsupportedScenarios = ["full-disk"];
const report = auditReport({ target });
const run = { ...RUN, unsupportedScenarios };
const exploration = { ...PASSED_EXPLORATION, target, run };

test.for(
  Object.entries({
    summary: () => formatSummary({ ...report, run }),
    HTML: () => renderHtml({ ...report, run }),
    JUnit: () => renderJunit({ ...report, run }),
    "exploration summary": () => formatSummary(exploration),
    "exploration HTML": () => renderHtml(exploration),
    "exploration JUnit": () => renderJunit(exploration),
  }),
)("the %s of a pass on Apache Kafka states its limits, and no profile", ([, render]) => {
  const text = render();
  expect(text).toContain("This pass covers the faults that are possible on Apache Kafka 4.3.1");
  expect(text).toMatch(/Scenarios that cannot be played on Apache Kafka 4\.3\.1.*full-disk/s);
  expect(text).not.toContain("durable");
});

test("a replay says with its verdict whether it has reproduced the failure", () => {
  const lineOf = (
    changes: Partial<AuditReport>,
    reproducedKinds: Reproduction["reproducedKinds"],
  ) =>
    conclusionOf({
      ...auditReport({ target, ...changes }),
      run: {
        ...RUN,
        reproduction: { savedKinds: ["lost", "stalled"], reproducedKinds },
      },
    }).notes[0];
  expect(lineOf({ findings: [LOST] }, ["lost"])).toBe(
    "The saved run's failure (lost) was reproduced on Apache Kafka 4.3.1. Not found again: stalled.",
  );
  expect(lineOf({}, [])).toMatch(/was not reproduced: .* has passed/);
  expect(lineOf({ findings: [{ ...DUPLICATED, severity: "error" }] }, [])).toMatch(
    /was not reproduced: .* has failed in another way/,
  );
  expect(lineOf({ doubts: [{ reason: "", remedy: "" }] }, [])).toMatch(
    /was not reproduced: .* does not rule that failure out/,
  );
});

// A run with several jobs drops the doubt `no-fault-hit` of one part if another part has hit.
import { expect, test, vi } from "vitest";
import { CHECKS } from "../../../../../src/audit/checks/verdict/all.ts";
import { partOf } from "../../../../../src/run/engine/jobs/parts.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { RUN } from "../../../../support/audit-reports.ts";
import { PipelineRun } from "../support/pipeline-run.ts";

function withoutHit(): PipelineRun {
  const run = new PipelineRun();
  run.append({ kind: "faults-chosen", named: [], fromSets: ["leader-move"], skipped: [] });
  run.write(run.feed(1));
  run.endBaseline();
  return run;
}

function resultOf(report: AuditReport) {
  const { verdict } = partOf(1, ["leader-move"], { ...report, run: RUN });
  return [verdict, ...report.doubts.map(({ code }) => code)];
}

test("a part without a hit passes if its input has arrived", async () => {
  expect(resultOf(await withoutHit().audit())).toEqual(["passed", "no-fault-hit"]);
});

test("a part without a hit keeps the doubt about input for which it has not waited", async () => {
  const run = withoutHit();
  run.feed(1);
  const report = await run.stopAndAudit();
  expect(resultOf(report)).toEqual(["inconclusive", "no-fault-hit", "ended-early"]);
});

test("a part without a hit keeps the doubt about an unchecked order", async () => {
  const report = await withoutHit().audit({ guarantee: ["ordered"] });
  expect(resultOf(report)).toEqual(["inconclusive", "no-fault-hit", "no-ordered-pair"]);
});

test("a part without a hit must keep the invariants of a pass", async () => {
  using findMissing = vi.spyOn(CHECKS.missing, "onRun");
  findMissing.mockReturnValue();
  const run = withoutHit();
  run.feed(0);
  expect(resultOf(await run.audit())).toEqual(["inconclusive", "run-broke", "no-fault-hit"]);
});

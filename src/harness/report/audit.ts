import { type AuditLimits, runChecks } from "../checks/audit.ts";
import type { CodedDoubt } from "../checks/doubt.ts";
import type { AuditOptions } from "../checks/types.ts";
import { verdictOf } from "../checks/verdict.ts";
import type { AuditReport } from "./types.ts";
import type { AuditSource } from "../timeline/source.ts";
import { describeDoubt } from "./doubts.ts";
import { describeFinding } from "./findings.ts";
import { knownBugOf } from "./known-bugs.ts";
import { describeWarning } from "./warnings.ts";
import { traceFindings } from "./trace/traces.ts";

/** Runs the checks on a timeline, and puts their results into words. It blocks the event loop while it reads. */
export async function auditCluster(
  source: AuditSource,
  request: AuditOptions = {},
  limits: AuditLimits = {},
): Promise<AuditReport> {
  const { evidence, arrivals, output, ...results } = await runChecks(source, request, limits);
  const traced = traceFindings(evidence, results.findings, arrivals, output);
  return {
    ...results,
    doubts: results.doubts.map(describeDoubt),
    findings: traced.map(({ finding, trace }) =>
      describeFinding(finding, trace, knownBugOf(evidence, finding)),
    ),
    warnings: results.warnings.map(describeWarning),
  };
}

/** Returns the report of a run that has no timeline, because a doubt has kept its cluster from being started. */
export function unstartedReportOf(
  doubt: CodedDoubt,
  cluster: Pick<AuditReport, "target" | "profile">,
  nowMs: number,
): AuditReport {
  const results = { findings: [], doubts: [describeDoubt(doubt)] };
  const verdict = verdictOf(results);
  return {
    verdict,
    ok: verdict === "passed",
    scope: "brokers",
    ...results,
    warnings: [{ code: "run", message: "Neither the cluster nor the application was started." }],
    ...cluster,
    totals: { clientIds: [], sent: 0, acknowledged: 0, stored: 0, delivered: 0 },
    timeline: {
      startMs: nowMs,
      endMs: nowMs,
      nodeIds: [],
      faults: [],
      partitionChanges: [],
      bucketMs: 1_000,
      acknowledged: [],
    },
  };
}

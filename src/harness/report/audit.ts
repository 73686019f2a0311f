import { type AuditLimits, runChecks } from "../checks/audit.ts";
import type { AuditOptions } from "../checks/types.ts";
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
    findings: traced.map(({ finding, trace }) => ({
      ...describeFinding(finding, trace, knownBugOf(evidence, finding)),
      originMs: results.timeline.startMs,
    })),
    warnings: results.warnings.map(describeWarning),
  };
}

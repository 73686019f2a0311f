import { type AuditLimits, type AuditRequest, runChecks } from "../checks/audit.ts";
import type { AuditReport } from "../checks/types.ts";
import type { AuditSource } from "../timeline/source.ts";
import { describeDoubt } from "./doubts.ts";

/** Runs the checks on a timeline, and puts their results into words. It blocks the event loop while it reads. */
export async function auditCluster(
  source: AuditSource,
  request: AuditRequest = {},
  limits: AuditLimits = {},
): Promise<AuditReport> {
  const results = await runChecks(source, request, limits);
  const doubts = results.doubts.map((doubt) => ("code" in doubt ? describeDoubt(doubt) : doubt));
  return { ...results, doubts };
}

import type { AuditOptions } from "../../../audit/checks/results/types.ts";
import { auditCluster } from "../../../audit/report/audit.ts";
import type { AuditReport } from "../../../audit/report/model/types.ts";
import { openSavedEvidence } from "./saved-run.ts";

/**
 * Reaches the verdict of a saved run again. The given options add to those of the run's own audit, so they cannot make
 * it pass. Throws INVALID_ARGUMENT if its evidence cannot be read.
 */
export async function auditSavedRun(directory: string, given: AuditOptions): Promise<AuditReport> {
  const { source, request } = openSavedEvidence(directory);
  const failOn = [...(request?.failOn ?? []), ...(given.failOn ?? [])];
  const guarantee = [...(request?.guarantee ?? []), ...(given.guarantee ?? [])];
  return await auditCluster(source, { failOn, guarantee });
}

import type { AuditOptions } from "../checks/types.ts";
import { auditCluster } from "../report/audit.ts";
import type { AuditReport } from "../report/types.ts";
import { openSavedEvidence } from "./saved-run.ts";

/**
 * Reaches the verdict of a saved run again. The options of the run's own audit apply, unless others
 * are given. Throws INVALID_ARGUMENT if its evidence cannot be read.
 */
export async function auditSavedRun(directory: string, given: AuditOptions): Promise<AuditReport> {
  const { source, request } = openSavedEvidence(directory);
  const { failOn = request?.failOn, guarantee = request?.guarantee } = given;
  return await auditCluster(source, { failOn, guarantee });
}

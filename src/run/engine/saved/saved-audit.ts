import { existsSync } from "node:fs";
import type { AuditOptions } from "../../../audit/checks/results/types.ts";
import { auditCluster } from "../../../audit/report/audit.ts";
import type { AuditReport } from "../../../audit/report/model/types.ts";
import { openTimeline, type SavedTimeline } from "../../../timeline/saved.ts";
import { filesOf, rejectSeveralRuns } from "./run-directory.ts";
import { readRunFile } from "./saved-options.ts";

/**
 * Reaches the verdict of a saved run again. The given options add to those of the run's own audit, so they cannot make
 * it pass. Throws INVALID_ARGUMENT if its evidence cannot be read.
 */
export async function auditSavedRun(directory: string, given: AuditOptions): Promise<AuditReport> {
  const { source, request } = openSavedEvidence(directory);
  const failOn = [...(request?.failOn ?? []), ...(given.failOn ?? [])];
  const guarantee = [...(request?.guarantee ?? []), ...(given.guarantee ?? [])];
  return await auditCluster(source, { failOn, guarantee, allow: request?.allow });
}

/**
 * Opens the timeline of a run as the input of `auditCluster`, with the request of the run's own audit. Throws
 * INVALID_ARGUMENT if it was not saved, is damaged or is of a newer version.
 */
export function openSavedEvidence(directory: string): SavedTimeline<AuditOptions> {
  rejectSeveralRuns(directory);
  const { run, evidence } = filesOf(directory);
  // This checks the version. A run that was killed has evidence, but no run.json.
  if (existsSync(run)) readRunFile(run);
  return openTimeline(evidence);
}

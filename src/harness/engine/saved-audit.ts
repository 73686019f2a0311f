import { Coverage } from "../checks/coverage.ts";
import type { AuditOptions } from "../checks/types.ts";
import { auditCluster } from "../report/audit.ts";
import { type AuditedJob, mergeJobs } from "../report/jobs.ts";
import type { AuditReport } from "../report/types.ts";
import type { SavedTimeline } from "../timeline/saved.ts";
import { jobPathOf, openSavedEvidence, savedJobsIn } from "./saved-run.ts";

/**
 * Reaches the verdict of a saved run again (rule `pure-verdict`). The options of the run's own audit apply, unless others
 * are given. Throws INVALID_ARGUMENT if its evidence cannot be read.
 */
export async function auditSavedRun(directory: string, given: AuditOptions): Promise<AuditReport> {
  const numbers = savedJobsIn(directory);
  if (numbers === undefined) return await audit(openSavedEvidence(directory), given);
  const jobs: AuditedJob[] = [];
  for (const number of numbers) {
    const [timeline, coverage] = [openSavedEvidence(jobPathOf(directory, number)), new Coverage()];
    for (const event of timeline.source.runEvents()) coverage.read(event);
    jobs.push({ number, coverage, report: await audit(timeline, given) });
  }
  return mergeJobs(jobs);
}

function audit({ source, request }: SavedTimeline<AuditOptions>, given: AuditOptions) {
  const { failOn = request?.failOn, guarantee = request?.guarantee } = given;
  return auditCluster(source, { failOn, guarantee });
}

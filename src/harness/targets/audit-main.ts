// The entry point of an audit process (dist/bin/audit.js). An audit computes for seconds without a
// pause, so it cannot run in the supervisor, on which requests with a fault wait.
import { auditCluster } from "../report/audit.ts";
import { withRunWarnings } from "../report/warnings.ts";
import { hideForeignRecords } from "../checks/evidence/foreign-records.ts";
import type { AuditJob } from "../timeline/job.ts";
import { openAuditSource } from "../timeline/open.ts";
import { saveEvidence } from "../timeline/saved.ts";

process.on("disconnect", () => process.exit(0));
// The supervisor is our own program, so its message needs no validation. If the audit fails, the
// unhandled rejection ends the process, and the supervisor reports its output.
process.once("message", (job) => void run(job as AuditJob));

async function run(job: AuditJob): Promise<void> {
  const { options, observations, evidence } = job;
  const source = await hideForeignRecords(await openAuditSource(job));
  const report = await auditCluster(source, { ...options, observations });
  const problem =
    evidence === undefined ? null : saveEvidence({ source, options, observations }, evidence);
  process.send?.(withRunWarnings(report, problem === null ? [] : [problem]), () => process.exit(0));
}

// The entry point of an audit process (dist/bin/audit.js). An audit computes for seconds without a
// pause, so it cannot run in the supervisor, on which requests with a fault wait.
import { auditCluster } from "./audit.ts";
import type { AuditJob } from "./source/job.ts";
import { openAuditSource } from "./source/open.ts";

process.on("disconnect", () => process.exit(0));
// The supervisor is our own program, so its message needs no validation. If the audit fails, the
// unhandled rejection ends the process, and the supervisor reports its output.
process.once("message", (job) => void run(job as AuditJob));

async function run(job: AuditJob): Promise<void> {
  const report = await auditCluster(await openAuditSource(job), job.options);
  process.send?.(report, () => process.exit(0));
}

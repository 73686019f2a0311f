// The entry point of an audit process (dist/bin/audit.js). An audit computes for seconds without a
// pause, so it cannot run in the supervisor, on which requests with a fault wait.
import { auditCluster } from "../report/audit.ts";
import { withRunWarnings } from "../report/warnings.ts";
import type { AuditRequest } from "../checks/types.ts";
import type { EvidenceDestination } from "../timeline/files.ts";
import type { AuditJob } from "../timeline/job.ts";
import { copyLogs, sourceOf } from "../timeline/open.ts";
import { TimelineReader } from "../timeline/reader.ts";
import { endTimeline } from "../timeline/saved.ts";

/** The message from the supervisor, to which this process responds with the AuditReport. */
export interface AuditMessage extends AuditJob {
  readonly request: AuditRequest;
  /** Set if the audit is to end the timeline and save it. */
  readonly evidence?: EvidenceDestination | undefined;
}

process.on("disconnect", () => process.exit(0));
// The supervisor is our own program, so its message needs no validation. If the audit fails, the
// unhandled rejection ends the process, and the supervisor reports its output.
process.once("message", (job) => void run(job as AuditMessage));

async function run({ request, evidence, ...job }: AuditMessage): Promise<void> {
  const copied = await copyLogs({ topics: request.topics, ...job });
  const timeline = new TimelineReader(job.timeline);
  const source = sourceOf(timeline, copied);
  const report = await auditCluster(source, request);
  const copies = { ...copied, logs: source.finalLogs };
  const reason = evidence && endTimeline(timeline, { copies, request }, evidence);
  const problem = `The evidence was not saved, so \`holdfast audit --from\` cannot repeat this audit: ${reason}.`;
  process.send?.(withRunWarnings(report, reason ? [problem] : []), () => process.exit(0));
}

// The entry point of an audit process (dist/bin/audit.js). An audit computes for seconds without a
// pause, so it cannot run in the supervisor, on which requests with a fault wait.
import { once } from "node:events";
import { flushCompileCache } from "node:module";
import { auditCluster } from "../../audit/report/audit.ts";
import { withRunWarnings } from "../../audit/report/findings/warnings.ts";
import { findTrafficTopics } from "../../audit/checks/evidence/traffic-ids.ts";
import type { AuditRequest, TrafficTopics } from "../../audit/checks/results/types.ts";
import { disableFastApiCalls } from "../../base/fast-api-calls.ts";
import type { EvidenceDestination } from "../../timeline/files.ts";
import type { AuditReport } from "../../audit/report/model/types.ts";
import type { AuditJob, FindObstacles } from "../../timeline/job.ts";
import { LedgerIndex } from "../../timeline/ledger-index.ts";
import { copyLogs, sourceOf } from "../../timeline/open.ts";
import { TimelineReader } from "../../timeline/reader.ts";
import { endTimeline } from "../../timeline/saved.ts";

/** A message from the supervisor, to which this process responds with the AuditReport. */
export interface AuditMessage extends Omit<AuditJob, "findObstacles"> {
  readonly request: AuditRequest;
  /** Set if the audit is to end the timeline and save it. */
  readonly evidence?: EvidenceDestination | undefined;
}

/** A message from the supervisor, to which this process responds with the topics of a traffic. */
export interface TopicSearch extends Pick<AuditJob, "timeline"> {
  readonly ids: readonly string[];
  readonly known: readonly string[];
  readonly startMs: number;
}

/** A message to the supervisor. It responds to `waiting` with an AuditUpdate. */
export type AuditOutput =
  | { readonly kind: "waiting"; readonly partitions: Parameters<FindObstacles>[0] }
  | { readonly kind: "result"; readonly result: AuditReport | TrafficTopics };

/** The state of the cluster while the audit waits. A broker may have lost power or started meanwhile. */
export interface AuditUpdate extends Pick<AuditJob, "brokers"> {
  readonly obstacles: readonly string[] | null;
}

const indexes = new Map<string, LedgerIndex>();
process.on("disconnect", () => process.exit(0));
// The supervisor ends this process with SIGKILL, so Node would never write the compile cache.
flushCompileCache();
disableFastApiCalls();
for (;;) {
  // The supervisor is our own program, so its message needs no validation. If the audit fails, the
  // rejection ends the process, and the supervisor reports its output.
  const [job] = (await once(process, "message")) as [AuditMessage | TopicSearch];
  const result = "request" in job ? await run(job) : findTopics(job);
  process.send?.({ kind: "result", result } satisfies AuditOutput);
}

function findTopics({ timeline, ids, known, startMs }: TopicSearch): TrafficTopics {
  const select = (path: string, sizeBytes: number): number[] =>
    indexes.getOrInsert(path, new LedgerIndex()).otherWritesOf(path, sizeBytes, known, startMs);
  return findTrafficTopics(sourceOf(new TimelineReader({ ...timeline, select }), null), ids, known);
}

async function run({ request, evidence, ...job }: AuditMessage): Promise<AuditReport> {
  const findObstacles: FindObstacles = async (partitions) => {
    process.send?.({ kind: "waiting", partitions } satisfies AuditOutput);
    const [update] = (await once(process, "message")) as [AuditUpdate];
    copyJob.brokers = update.brokers;
    return update.obstacles;
  };
  const topics = request.topics && [
    ...new Set([...request.topics, ...(request.otherTopics ?? [])]),
  ];
  const select = (path: string, sizeBytes: number): number[] =>
    topics ? indexes.getOrInsert(path, new LedgerIndex()).positionsOf(path, sizeBytes, topics) : [];
  const copyJob = { topics, findObstacles, ...job, timeline: { ...job.timeline, select } };
  const copied = await copyLogs(copyJob);
  const timeline = new TimelineReader(copyJob.timeline);
  const source = sourceOf(timeline, copied);
  const report = await auditCluster(source, request);
  const copies = { ...copied, logs: source.finalLogs };
  const reason = evidence && endTimeline(timeline, { copies, request }, evidence);
  const problem = `The evidence was not saved, so \`holdfast audit --from\` cannot repeat this audit: ${reason}.`;
  return withRunWarnings(report, reason ? [problem] : []);
}

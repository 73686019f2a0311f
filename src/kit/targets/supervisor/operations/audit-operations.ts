import type { AuditRequest, TrafficTopics } from "../../../../audit/checks/results/types.ts";
import type { InputOf, OutputOf } from "../../../control/api/operations.ts";
import type { WaitOptions } from "../../../control/api/types.ts";
import { isInternalTopic } from "../../../../protocol/topic-names.ts";
import { findObstacles } from "../admin/high-watermark.ts";
import type { Handlers, Supervisor } from "../supervisor.ts";

/** The audits of a test, and the record of what its traffics have counted. */
export const AUDIT_OPERATIONS = {
  async audit(supervisor, { faultIds, ...input }) {
    const faults = await supervisor.faults.ofTest(faultIds);
    // Without the ids, a fault on another topic than the audited ones is taken for that of another test.
    const topics = faultIds === undefined ? input.topics : undefined;
    const testFaults = faults.filter(
      ({ rule }) => !("topic" in rule) || topics?.includes(String(rule.topic)) !== false,
    );
    return audit(supervisor, { ...input, testFaults });
  },

  async auditTraffic(supervisor, input) {
    const { topic, sinkTopic, startMs, ids = [], faultIds = [], sends, ...options } = input;
    const found = await topicsOf(supervisor, input);
    return audit(supervisor, {
      ...options,
      topics: [...new Set([topic, sinkTopic ?? topic])],
      otherTopics: found.topics,
      trafficStartMs: startMs,
      trafficCount: sends && { topic, sinkTopic: sinkTopic ?? null, sends },
      trafficIds: sinkTopic === topic ? undefined : { ...found, ids },
      testFaults: await supervisor.faults.ofTest(faultIds),
    });
  },

  beginTraffic({ timeline, faults }) {
    return Promise.resolve({
      startMs: timeline.nowMs(),
      faultIds: faults.active.map(({ id }) => id),
    });
  },

  async recordTraffic(supervisor, input) {
    const { topic, sinkTopic = null, startMs, rowCount = 1, lacks = [] } = input;
    const { topics } = await topicsOf(supervisor, input);
    const traffic = { topic, sinkTopic, startMs, topics, rowCount, lacks };
    supervisor.timeline.writer.append({ kind: "traffic-end", ...traffic });
    return {};
  },
} satisfies Partial<Handlers>;

/** Finds the topics of a traffic. That takes an audit process only if the cluster has further topics. */
async function topicsOf(
  supervisor: Supervisor,
  { topic, sinkTopic = topic, startMs, ids = [] }: InputOf<"recordTraffic">,
): Promise<TrafficTopics> {
  const known = [topic, sinkTopic];
  const { partitions } = await supervisor.snapshot();
  if (partitions.every((each) => known.includes(each.topic) || isInternalTopic(each.topic)))
    return { topics: known, hasWritesWithoutId: false };
  await supervisor.backend.refreshLedger?.();
  const timeline = { ...(await supervisor.timeline.range()), omitsRun: true };
  return supervisor.auditor.findTopics({ timeline, ids, known, startMs });
}

/** Audits the cluster. With `endsRun` or `presumedMissing`, it reads the run's events too. `endsRun` also saves the timeline. */
export async function audit(
  supervisor: Supervisor,
  { timeoutMs, ...request }: AuditRequest & WaitOptions,
  { endsRun = false } = {},
): Promise<OutputOf<"audit">> {
  const deadline = supervisor.deadline({ timeoutMs });
  const quorumProblems = (await supervisor.snapshot()).quorumProblems();
  await supervisor.backend.refreshLedger?.();
  const job = {
    target: supervisor.currentInfo.target,
    timeline: {
      ...(await supervisor.timeline.range()),
      omitsRun: !endsRun && !request.presumedMissing,
    },
    timeoutMs: deadline.remainingMs,
    quorumProblems,
    request,
    evidence: endsRun ? supervisor.host.evidence : undefined,
  };
  const report = await supervisor.auditor.run(job, {
    dataDir: supervisor.host.dataDir,
    brokers: () =>
      supervisor.nodes.map(({ id, endpoint, state }) => ({
        nodeId: id,
        isPoweredOff: state === "powered-off",
        ...endpoint,
      })),
    findObstacles: (ids) => findObstacles(() => supervisor.snapshot(), deadline, ids),
  });
  if (endsRun) supervisor.timeline.writer.append({ kind: "timeline-end" });
  return report;
}

import type { AuditRequest } from "../../../../audit/checks/results/types.ts";
import type { OutputOf } from "../../../control/api/operations.ts";
import type { WaitOptions } from "../../../control/api/types.ts";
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

  async auditTraffic(supervisor, { topic, sinkTopic, startMs, faultIds = [], sends, ...options }) {
    const testFaults = await supervisor.faults.ofTest(faultIds);
    const topics = [...new Set([topic, sinkTopic ?? topic])];
    const trafficCount = sends && { topic, sinkTopic: sinkTopic ?? null, sends };
    return audit(supervisor, {
      ...options,
      topics,
      trafficStartMs: startMs,
      trafficCount,
      testFaults,
    });
  },

  beginTraffic({ timeline, faults }) {
    return Promise.resolve({
      startMs: timeline.nowMs(),
      faultIds: faults.active.map(({ id }) => id),
    });
  },

  recordTraffic({ timeline }, { sinkTopic = null, ...traffic }) {
    timeline.writer.append({ kind: "traffic-end", sinkTopic, ...traffic });
    return Promise.resolve({});
  },
} satisfies Partial<Handlers>;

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

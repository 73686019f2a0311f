import type { InputOf, OutputOf } from "../../control/api/operations.ts";
import { findObstacles } from "./high-watermark.ts";
import type { Supervisor } from "./supervisor.ts";

/** Audits the cluster. With `endsRun`, it reads the run's events too, and saves the timeline. */
export async function audit(
  supervisor: Supervisor,
  { timeoutMs, ...options }: InputOf<"audit">,
  {
    endsRun = false,
    presumedMissing,
  }: { endsRun?: boolean; presumedMissing?: readonly number[] } = {},
): Promise<OutputOf<"audit">> {
  const deadline = supervisor.deadline({ timeoutMs });
  const quorumProblems = (await supervisor.snapshot()).quorumProblems();
  await supervisor.backend.refreshLedger?.();
  const job = {
    target: supervisor.currentInfo.target,
    timeline: { ...(await supervisor.timeline.range()), omitsRun: !endsRun && !presumedMissing },
    timeoutMs: deadline.remainingMs,
    quorumProblems,
    request: { ...options, presumedMissing },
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

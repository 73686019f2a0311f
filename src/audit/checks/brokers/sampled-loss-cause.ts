import type { Evidence } from "../evidence/evidence.ts";
import type { RecordedFault } from "../../../timeline/source.ts";
import { TIMES } from "../common/times.ts";
import { clientFix, generalFix } from "../findings/fix.ts";
import type { TopicChange } from "../results/cause.ts";
import type { Explanation, Loss } from "../findings/findings.ts";

/**
 * Explains a loss in a cluster that the run observes through a proxy, such as Apache Kafka. Its partition states are only
 * polled, so it is unknown when a state began, which states came in between, and what the ISR was at a write.
 */
export function explainSampledLoss(evidence: Evidence, loss: Loss): Explanation {
  const { log, nodeId, timeMs, acks, clientId = null } = loss;
  const successor = evidence.cluster
    .statesOf(log)
    .find(
      (state, index, states) =>
        (states[index + 1]?.timeMs ?? Infinity) > timeMs &&
        state.leader !== null &&
        state.leader !== nodeId,
    );
  const fault = faultBehind(evidence, loss, successor?.timeMs);
  const configs = unsafeConfigs(evidence, loss);
  if (acks === -1) return { fault, cause: { code: "sampled-loss" }, fix: generalFix(...configs) };
  return {
    fault,
    cause: {
      code: "sampled-unreplicated-tail",
      acks,
      nodeId,
      successor: successor?.leader ?? null,
    },
    fix: clientFix(evidence, clientId, ["acks-all"], ...configs),
  };
}

/** Returns the fault on the node that had the record, from the write until its successor was seen. */
function faultBehind(
  { cluster }: Evidence,
  { nodeId, timeMs }: Loss,
  successorMs = Infinity,
): RecordedFault | null {
  const untilMs = Math.max(timeMs, successorMs) + TIMES.recordingLagMs;
  const candidates = cluster.faults.filter(
    ({ nodeIds, startMs, endMs }) =>
      nodeIds.includes(nodeId) && startMs <= untilMs && timeMs <= (endMs ?? Infinity),
  );
  const fault = candidates.findLast(({ id }) => id === null) ?? null;
  // If no leader change was seen and several faults hit the node, any may be the cause, so name none.
  return successorMs === Infinity && candidates.length > 1 ? null : fault;
}

/** Returns the fixes for the topic's unsafe configs. A config that could not be read gets none. */
function unsafeConfigs({ cluster }: Evidence, { log, timeMs }: Loss): TopicChange[] {
  const config = cluster.configAt(log.topicId, timeMs);
  const isSingleReplica = cluster.stateAt(log, timeMs)?.replicas.length === 1;
  return [
    ...(isSingleReplica || (config?.minInsyncReplicas ?? 2) < 2 ? (["min-isr-2"] as const) : []),
    ...(config?.isUncleanElectionEnabled === true ? (["no-unclean-election"] as const) : []),
  ];
}

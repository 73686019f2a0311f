import { FAULT_TIME_SLACK_MS } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { LedgerFault } from "../../timeline/source.ts";
import { advise } from "./advice.ts";
import type { Explanation, Loss } from "./findings.ts";
import {
  changeCode,
  type ConfigChange,
  MIN_ISR_2,
  NO_UNCLEAN_ELECTION,
  THREE_REPLICAS,
} from "./text.ts";

const NOT_KNOWN =
  "The cause is not known: the proxy only samples the leaders and the ISR, and cannot see an unclean election.";
const READ_BROKER_LOGS = changeCode(
  "Search the brokers' logs for the truncation of this partition, and for an unclean leader election.",
);

/**
 * Explains a loss behind a proxy. A sample shows that a state existed at some time before it. It does not show when
 * the state began, which states came in between, or the ISR at the time of a write.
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
  if (acks === -1) {
    const remark =
      "The topic's current configs allow such a loss, whether or not they caused this one.";
    const fix =
      configs.length === 0 ? READ_BROKER_LOGS : advise(evidence, clientId, [], configs, remark);
    return { fault, cause: NOT_KNOWN, fix };
  }
  const promise =
    acks === 0
      ? "With acks=0 the producer counts a record as sent at once."
      : `With acks=1 the leader does not wait for its followers. Node ${nodeId} acknowledged these records.`;
  const rest =
    successor === undefined
      ? NOT_KNOWN
      : `The leadership then moved, and node ${successor.leader} was seen as the leader. The final log does not have them.`;
  return {
    fault,
    cause: `${promise} ${rest}`,
    fix: advise(evidence, clientId, ["acks-all"], configs),
  };
}

/** Returns the fault on the node that had the record, from the write until its successor was seen. */
function faultBehind(
  { cluster }: Evidence,
  { nodeId, timeMs }: Loss,
  successorMs = Infinity,
): LedgerFault | null {
  const untilMs = Math.max(timeMs, successorMs) + FAULT_TIME_SLACK_MS;
  const candidates = cluster.faults.filter(
    ({ nodeIds, startMs, endMs }) =>
      nodeIds.includes(nodeId) && startMs <= untilMs && timeMs <= (endMs ?? Infinity),
  );
  const fault = candidates.findLast(({ id }) => id === null) ?? null;
  // Without a change of leader to tie it to, a later fault is only one of several.
  return successorMs === Infinity && candidates.length > 1 ? null : fault;
}

/** Returns the changes to those configs that are known, and unsafe. */
function unsafeConfigs({ cluster }: Evidence, { log, timeMs }: Loss): ConfigChange[] {
  const config = cluster.configAt(log.topicId, timeMs);
  return [
    ...(cluster.stateAt(log, timeMs)?.replicas.length === 1 ? [THREE_REPLICAS] : []),
    ...(config !== undefined && config.minInsyncReplicas < 2 ? [MIN_ISR_2] : []),
    ...(config?.isUncleanElectionEnabled === true ? [NO_UNCLEAN_ELECTION] : []),
  ];
}

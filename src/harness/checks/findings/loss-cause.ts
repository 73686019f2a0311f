import type { LedgerFault, PartitionState, TopicDurability } from "../../timeline/source.ts";
import {
  type ClusterHistory,
  destroysData,
  FAULT_TIME_SLACK_MS,
} from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Explanation, Loss } from "./findings.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { advise } from "./advice.ts";
import { explainSampledLoss } from "./sampled-loss-cause.ts";
import {
  acksConfig,
  changeCode,
  CLUSTERS_LOSS,
  type ConfigChange,
  FSYNC,
  list,
  MIN_ISR_2,
  NO_UNCLEAN_ELECTION,
  THREE_REPLICAS,
} from "./text.ts";
import type { Advice } from "../types.ts";

/** The partition at the time of a loss, and what happened to it until the offset was written again. */
interface Scene extends Loss {
  readonly evidence: Evidence;
  readonly cluster: ClusterHistory;
  readonly profile: Evidence["source"]["profile"];
  readonly state: PartitionState;
  readonly config: TopicDurability;
  readonly laterStates: readonly PartitionState[];
  readonly laterFaults: readonly LedgerFault[];
}

/** Finds the fault that destroyed a record, and the configs that allowed it. */
export function explainLoss(evidence: Evidence, loss: Loss): Explanation {
  const { cluster, overwrites, source } = evidence;
  if (cluster.isSampled) return explainSampledLoss(evidence, loss);
  const { log, offset, timeMs } = loss;
  const state = cluster.stateAt(log, timeMs);
  const config = cluster.configAt(log.topicId, timeMs);
  if (state === undefined || config === undefined) return unexplained(null);
  const sceneUntil = (endMs: number): Scene => ({
    evidence,
    cluster,
    profile: source.profile,
    state,
    config,
    laterStates: cluster
      .statesOf(log)
      .filter((each) => timeMs < each.timeMs && each.timeMs <= endMs),
    laterFaults: cluster.faults.filter(
      ({ startMs }) => timeMs - FAULT_TIME_SLACK_MS <= startMs && startMs <= endMs,
    ),
    ...loss,
  });
  const finalWriteMs = cluster.startOfEpoch(log, log.epochAt(offset))?.timeMs ?? Infinity;
  const endMs = finalWriteMs > timeMs ? finalWriteMs : Infinity;
  const firstOverwriteMs = Math.min(overwrites.firstAfter(log, offset, timeMs), endMs);
  // What looks like an overwrite may be the acknowledgement of a retry of the record itself.
  const scene = sceneUntil(endMs);
  const found = explainScene(sceneUntil(firstOverwriteMs)) ?? explainScene(scene);
  if (found === null) return unexplained(scene.laterFaults.at(-1) ?? null);
  return loss.acks === -1 ? { ...found, cause: `${found.cause} ${CLUSTERS_LOSS}` } : found;
}

/**
 * Returns the severity of the loss of a record that a partition had at `timeMs`. An unclean election that the test
 * itself has requested says nothing about the application or its configs, so that loss is only a warning.
 */
export function severityOfLoss(
  { cluster }: Evidence,
  log: LogIndex,
  timeMs: number,
): "error" | "warning" {
  if (cluster.isSampled)
    return cluster.lastFault(["elect-unclean"], timeMs, Infinity) === null ? "error" : "warning";
  const election = cluster.statesOf(log).find((state) => state.isUnclean && state.timeMs > timeMs);
  const isRequested =
    election !== undefined &&
    cluster.lastFault(["elect-unclean"], timeMs, election.timeMs + FAULT_TIME_SLACK_MS) !== null;
  return isRequested ? "warning" : "error";
}

function explainScene(scene: Scene): Explanation | null {
  return (
    deposedLeader(scene) ??
    uncleanElection(scene) ??
    lostOnAllReplicas(scene) ??
    unreplicatedTail(scene) ??
    lostOnLeader(scene)
  );
}

function deposedLeader(scene: Scene): Explanation | null {
  const { cluster, log, state, nodeId, timeMs, acks, profile } = scene;
  if (state.leader === nodeId || state.leader === null) return null;
  const states = cluster.statesOf(log);
  const deposal =
    states[states.findLastIndex((each) => each.leader === nodeId && each.timeMs <= timeMs) + 1];
  const limit =
    profile === "kafka"
      ? "A Kafka leader that is cut off from the controller goes on like this until it reconnects."
      : "Holdfast's leader lease limits this period; Kafka has no such limit.";
  return {
    fault: cluster.faultBehind(nodeId, deposal?.timeMs ?? timeMs),
    cause:
      `Node ${nodeId} had been replaced as the leader by node ${state.leader}, but did not know it yet. ` +
      `With ${acksConfig(acks)} it kept accepting records on its own, and truncated them when it ` +
      `rejoined as a follower. ${limit}`,
    fix: adviseFor(scene, acks === -1 ? [NO_UNCLEAN_ELECTION] : []),
  };
}

function uncleanElection(scene: Scene): Explanation | null {
  const { cluster, log, laterStates } = scene;
  const election = laterStates.find(({ isUnclean }) => isUnclean);
  if (election === undefined) return null;
  const isEnabled =
    cluster.configAt(log.topicId, election.timeMs)?.isUncleanElectionEnabled === true;
  // Without the config, a replica that restarted after a crash is elected as the last resort.
  if (!isEnabled && scene.laterFaults.some(destroysData)) return null;
  const fault = faultBehindElection(scene, election);
  const reason = isEnabled
    ? "unclean.leader.election.enable=true allowed"
    : "an unclean election made";
  const cause =
    `No in-sync replica was available, and ${reason} the out-of-sync node ${election.leader} ` +
    `${isEnabled ? "to " : ""}become the leader. It did not have these records, and the other ` +
    "replicas truncated their logs to match it.";
  if (!isEnabled) {
    const text = "Wait for an in-sync replica to return instead of forcing an unclean election.";
    return { fault, cause, fix: changeCode(text) };
  }
  const remark = "The partition then stays offline until a replica with all records returns.";
  return { fault, cause, fix: adviseFor(scene, [NO_UNCLEAN_ELECTION], remark) };
}

/** Explains a loss for which every in-sync replica lost its page cache or its disk. */
function lostOnAllReplicas(scene: Scene): Explanation | null {
  const { state, config } = scene;
  const faults = scene.laterFaults.filter(
    (fault) => destroysData(fault) && (fault.kind === "wipe-disk" || config.flushMessages !== 1),
  );
  const hits = state.isr.map((nodeId) =>
    faults.findLast(({ nodeIds }) => nodeIds.includes(nodeId)),
  );
  if (hits.includes(undefined)) return null;
  const fault = firstOutage(scene, faults) ?? faults.findLast((each) => hits.includes(each));
  if (fault === undefined) return null;
  if (state.isr.length === 1) return lostOnOnlyReplica(scene, fault);
  const replicas = `nodes ${list(state.isr.toSorted((a, b) => a - b))}`;
  if (fault.kind === "wipe-disk") {
    return {
      fault,
      cause: `All in-sync replicas (${replicas}) lost their data before another replica had copied it.`,
      fix: changeCode("Replace one disk at a time, and wait until its node is back in the ISR."),
    };
  }
  return {
    fault,
    cause:
      `All in-sync replicas (${replicas}) lost power before any of them had fsynced these records. ` +
      flushPolicy(scene),
    fix: adviseFor(scene, [FSYNC], "Or place the replicas where they cannot lose power together."),
  };
}

/**
 * Returns the first of `faults` with which all replicas that had the record were down at once. A
 * record that survives such an outage is on disk, so a later power loss cannot be the cause.
 */
function firstOutage(
  { cluster, log, state }: Scene,
  faults: readonly LedgerFault[],
): LedgerFault | undefined {
  return faults.find(({ startMs: nowMs }) => {
    const downNodeIds = faults
      .filter(({ startMs, endMs }) => startMs <= nowMs && nowMs <= (endMs ?? Infinity))
      .flatMap(({ nodeIds }) => nodeIds);
    const holders = [...state.isr, ...(cluster.stateAt(log, nowMs)?.isr ?? [])];
    return holders.every((nodeId) => downNodeIds.includes(nodeId));
  });
}

function lostOnOnlyReplica(scene: Scene, fault: LedgerFault): Explanation {
  const { state, nodeId, acks } = scene;
  const permission = acks === -1 ? "min.insync.replicas=1" : acksConfig(acks);
  const alone =
    state.replicas.length === 1
      ? `Node ${nodeId} is the partition's only replica.`
      : `Node ${nodeId} was the only in-sync replica, and ${permission} let it accept records alone.`;
  if (fault.kind === "wipe-disk") {
    return { fault, cause: `${alone} It then lost its disk.`, fix: adviseFor(scene, []) };
  }
  return {
    fault,
    cause: `${alone} It lost power before it had fsynced them. ${flushPolicy(scene)}`,
    fix: adviseFor(scene, state.replicas.length === 1 ? [FSYNC] : []),
  };
}

function unreplicatedTail(scene: Scene): Explanation | null {
  const { nodeId, acks, laterStates } = scene;
  const successor = laterStates.find(({ leader }) => leader !== null && leader !== nodeId);
  if (acks === -1 || successor === undefined) return null;
  const promise =
    acks === 0
      ? `With acks=0 the producer counts a record as sent at once. Node ${nodeId} received these records`
      : `With acks=1 the leader does not wait for its followers. Node ${nodeId} acknowledged these records`;
  return {
    fault: faultBehindElection(scene, successor),
    cause: `${promise}, but node ${successor.leader} became the leader before it had replicated them.`,
    fix: adviseFor(scene, []),
  };
}

/** Explains a loss on a leader that stayed the leader, or whose followers did not have the record. */
function lostOnLeader(scene: Scene): Explanation | null {
  const { nodeId, config, laterFaults, profile, acks } = scene;
  const onLeader = laterFaults.filter(({ nodeIds }) => nodeIds.includes(nodeId));
  const powerLoss = (onLeader.some(destroysData) ? onLeader : laterFaults).findLast(destroysData);
  if (powerLoss?.kind === "power-off" && config.flushMessages !== 1) {
    const election =
      profile === "kafka" && acks === -1
        ? " Like Kafka, the kafka profile does not compare the replicas' logs before an election."
        : "";
    return {
      fault: powerLoss,
      cause:
        "A replica lost power before it had fsynced these records, and then became the leader " +
        `without them. ${flushPolicy(scene)}${election}`,
      fix: adviseFor(scene, [FSYNC]),
    };
  }
  const fault = powerLoss ?? onLeader.at(-1);
  if (fault === undefined || isReplicated(scene)) return null;
  return {
    fault,
    cause: `Node ${nodeId} had the only copy of these records, and failed before they were safe on its disk.`,
    fix: adviseFor(scene, fault.kind === "disk-fault" && config.flushMessages !== 1 ? [FSYNC] : []),
  };
}

function unexplained(fault: LedgerFault | null): Explanation {
  return {
    fault,
    cause: "The audit found no combination of a fault and a config that explains this loss.",
    fix: changeCode(
      "Check whether the test corrupted or removed the data of several replicas. If it did not, " +
        "this is a bug in Holdfast: please report it with this report attached.",
    ),
  };
}

/** Returns the fault that removed the leader before `election`. */
function faultBehindElection(
  { cluster, log }: Scene,
  election: PartitionState,
): LedgerFault | null {
  const states = cluster.statesOf(log);
  const lastLed = states.findLastIndex(
    ({ leader, timeMs }) => leader !== null && timeMs < election.timeMs,
  );
  const vacancy = states[lastLed + 1] ?? election;
  return cluster.faultBehind(states[lastLed]?.leader ?? null, vacancy.timeMs);
}

function flushPolicy({ config: { flushMessages, flushMs } }: Scene): string {
  if (flushMs !== null) {
    return `With flush.ms=${flushMs}, a record can be only in the page cache for ${flushMs} ms after its acknowledgement.`;
  }
  if (flushMessages !== null) {
    return `With flush.messages=${flushMessages}, up to ${flushMessages - 1} acknowledged records are only in the page cache.`;
  }
  return "Without flush.messages, which is Kafka's default, an acknowledged record is only in the page cache.";
}

/** Returns advice to make the `specific` changes, and those that the record lacked to be replicated. */
function adviseFor(scene: Scene, specific: readonly ConfigChange[], remark = ""): Advice {
  const configs = [...specific, ...replicationFixes(scene)];
  if (scene.acks === -1 && configs.length === 0) return unexplained(null).fix;
  const changes = scene.acks === -1 ? [] : (["acks-all"] as const);
  return advise(scene.evidence, scene.clientId ?? null, changes, configs, remark);
}

function isReplicated(scene: Scene): boolean {
  return scene.acks === -1 && replicationFixes(scene).length === 0;
}

/** Returns the topic configs with which every record that is acknowledged under acks=all is on at least two replicas. */
function replicationFixes({ state, config }: Scene): ConfigChange[] {
  const isSingleReplica = state.replicas.length === 1;
  return [
    ...(isSingleReplica ? [THREE_REPLICAS] : []),
    ...(config.minInsyncReplicas < 2 ? [MIN_ISR_2] : []),
  ];
}

import type { FlushConfig } from "../../../base/flush-config.ts";
import type { RecordedFault, PartitionState, TopicDurability } from "../../../timeline/source.ts";
import { type ClusterHistory, destroysData } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { TIMES } from "../common/times.ts";
import type { Explanation, Loss } from "../findings/findings.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { clientFix, generalFix } from "../findings/fix.ts";
import type { Fix, GeneralChange } from "../results/cause.ts";
import { explainSampledLoss } from "./sampled-loss-cause.ts";

/** The partition at the time of a loss, and what happened to it until the offset was written again. */
interface LossContext extends Loss {
  readonly evidence: Evidence;
  readonly cluster: ClusterHistory;
  readonly profile: Evidence["source"]["profile"];
  readonly state: PartitionState;
  readonly config: TopicDurability;
  readonly laterStates: readonly PartitionState[];
  readonly laterFaults: readonly RecordedFault[];
}

/** Finds the fault that destroyed a record, and the configs that allowed it. */
export function explainLoss(evidence: Evidence, loss: Loss): Explanation {
  const { cluster, overwrites, source } = evidence;
  if (cluster.isSampled) return explainSampledLoss(evidence, loss);
  const { log, offset, timeMs } = loss;
  const state = cluster.stateAt(log, timeMs);
  const config = cluster.configAt(log.topicId, timeMs);
  if (state === undefined || config === undefined) return unexplained(null);
  const contextUntil = (endMs: number): LossContext => ({
    evidence,
    cluster,
    profile: source.profile,
    state,
    config,
    laterStates: cluster
      .statesOf(log)
      .filter((each) => timeMs < each.timeMs && each.timeMs <= endMs),
    laterFaults: cluster.faults.filter(
      ({ startMs }) => timeMs - TIMES.recordingLagMs <= startMs && startMs <= endMs,
    ),
    ...loss,
  });
  const finalWriteMs = cluster.startOfEpoch(log, log.epochAt(offset))?.timeMs ?? Infinity;
  const endMs = finalWriteMs > timeMs ? finalWriteMs : Infinity;
  const firstOverwriteMs = Math.min(overwrites.firstAfter(log, offset, timeMs), endMs);
  // Look for the cause up to the first overwrite of the offset, and then up to its final write. The apparent overwrite may
  // have been only the acknowledgement of this record's retry.
  const context = contextUntil(endMs);
  const found = explainInContext(contextUntil(firstOverwriteMs)) ?? explainInContext(context);
  return found ?? unexplained(context.laterFaults.at(-1) ?? null);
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
    cluster.lastFault(["elect-unclean"], timeMs, election.timeMs + TIMES.recordingLagMs) !== null;
  return isRequested ? "warning" : "error";
}

function explainInContext(context: LossContext): Explanation | null {
  return (
    deposedLeader(context) ??
    uncleanElection(context) ??
    lostOnAllReplicas(context) ??
    unreplicatedTail(context) ??
    lostOnLeader(context)
  );
}

function deposedLeader(context: LossContext): Explanation | null {
  const { cluster, log, state, nodeId, timeMs, acks, profile } = context;
  if (state.leader === nodeId || state.leader === null) return null;
  const states = cluster.statesOf(log);
  const deposal =
    states[states.findLastIndex((each) => each.leader === nodeId && each.timeMs <= timeMs) + 1];
  return {
    fault: cluster.faultBehind(nodeId, deposal?.timeMs ?? timeMs),
    cause: {
      code: "deposed-leader",
      acks,
      nodeId,
      successor: state.leader,
      isKafkaProfile: profile === "kafka",
    },
    fix: fixFor(context, acks === -1 ? ["no-unclean-election"] : []),
  };
}

function uncleanElection(context: LossContext): Explanation | null {
  const { cluster, log, laterStates, acks } = context;
  const election = laterStates.find(({ isUnclean }) => isUnclean);
  if (election === undefined) return null;
  const isEnabled =
    cluster.configAt(log.topicId, election.timeMs)?.isUncleanElectionEnabled === true;
  // With unclean elections disabled, this is the last-resort election of a crashed replica. The fault that destroyed its
  // data is the cause.
  if (!isEnabled && context.laterFaults.some(destroysData)) return null;
  const fault = faultBehindElection(context, election);
  return {
    fault,
    cause: { code: "unclean-election", acks, successor: election.leader, isEnabled },
    fix: isEnabled ? fixFor(context, ["no-unclean-election"]) : generalFix(),
  };
}

/** Explains a loss for which every in-sync replica lost its page cache or its disk. */
function lostOnAllReplicas(context: LossContext): Explanation | null {
  const { state, config, acks } = context;
  const faults = context.laterFaults.filter(
    (fault) => destroysData(fault) && (fault.kind === "wipe-disk" || config.flushMessages !== 1),
  );
  const hits = state.isr.map((nodeId) =>
    faults.findLast(({ nodeIds }) => nodeIds.includes(nodeId)),
  );
  if (hits.includes(undefined)) return null;
  const fault = firstOutage(context, faults) ?? faults.findLast((each) => hits.includes(each));
  if (fault === undefined) return null;
  if (state.isr.length === 1) return lostOnOnlyReplica(context, fault);
  const nodeIds = state.isr.toSorted((a, b) => a - b);
  if (fault.kind === "wipe-disk") {
    return { fault, cause: { code: "all-disks-lost", acks, nodeIds }, fix: generalFix() };
  }
  return {
    fault,
    cause: { code: "all-replicas-lost-power", acks, nodeIds, flush: flushPolicy(context) },
    fix: fixFor(context, ["fsync"]),
  };
}

/**
 * Returns the first of `faults` with which all replicas that had the record were down at once. A
 * record that survives such an outage is on disk, so a later power loss cannot be the cause.
 */
function firstOutage(
  { cluster, log, state }: LossContext,
  faults: readonly RecordedFault[],
): RecordedFault | undefined {
  return faults.find(({ startMs: nowMs }) => {
    const downNodeIds = faults
      .filter(({ startMs, endMs }) => startMs <= nowMs && nowMs <= (endMs ?? Infinity))
      .flatMap(({ nodeIds }) => nodeIds);
    const holders = [...state.isr, ...(cluster.stateAt(log, nowMs)?.isr ?? [])];
    return holders.every((nodeId) => downNodeIds.includes(nodeId));
  });
}

function lostOnOnlyReplica(context: LossContext, fault: RecordedFault): Explanation {
  const { state, nodeId, acks } = context;
  const isOnlyReplica = state.replicas.length === 1;
  const flush = fault.kind === "wipe-disk" ? null : flushPolicy(context);
  return {
    fault,
    cause: { code: "only-in-sync-replica-failed", acks, nodeId, isOnlyReplica, flush },
    fix: fixFor(context, isOnlyReplica && flush !== null ? ["fsync"] : []),
  };
}

function unreplicatedTail(context: LossContext): Explanation | null {
  const { nodeId, acks, laterStates } = context;
  const successor = laterStates.find(({ leader }) => leader !== null && leader !== nodeId);
  if (acks === -1 || successor === undefined) return null;
  return {
    fault: faultBehindElection(context, successor),
    cause: { code: "unreplicated-tail", acks, nodeId, successor: successor.leader },
    fix: fixFor(context, []),
  };
}

/** Explains a loss on a leader that stayed the leader, or whose followers did not have the record. */
function lostOnLeader(context: LossContext): Explanation | null {
  const { nodeId, config, laterFaults, profile, acks } = context;
  const onLeader = laterFaults.filter(({ nodeIds }) => nodeIds.includes(nodeId));
  const powerLoss = (onLeader.some(destroysData) ? onLeader : laterFaults).findLast(destroysData);
  if (powerLoss?.kind === "power-off" && config.flushMessages !== 1) {
    return {
      fault: powerLoss,
      cause: {
        code: "leader-lost-power",
        acks,
        flush: flushPolicy(context),
        isKafkaProfile: profile === "kafka",
      },
      fix: fixFor(context, ["fsync"]),
    };
  }
  const fault = powerLoss ?? onLeader.at(-1);
  if (fault === undefined || isReplicated(context)) return null;
  return {
    fault,
    cause: { code: "only-copy-failed", acks, nodeId },
    fix: fixFor(
      context,
      fault.kind === "disk-fault" && config.flushMessages !== 1 ? ["fsync"] : [],
    ),
  };
}

function unexplained(fault: RecordedFault | null): Explanation {
  return { fault, cause: { code: "unexplained-loss" }, fix: generalFix() };
}

/** Returns the fault that removed the leader before `election`. */
function faultBehindElection(
  { cluster, log }: LossContext,
  election: PartitionState,
): RecordedFault | null {
  const states = cluster.statesOf(log);
  const lastLed = states.findLastIndex(
    ({ leader, timeMs }) => leader !== null && timeMs < election.timeMs,
  );
  const vacancy = states[lastLed + 1] ?? election;
  return cluster.faultBehind(states[lastLed]?.leader ?? null, vacancy.timeMs);
}

function flushPolicy({
  config: { flushMessages, flushMs, flushScheduler },
}: LossContext): FlushConfig {
  return { flushMessages, flushMs, flushScheduler };
}

/** Returns the `specific` changes, plus acks=all and min.insync.replicas=2 if the write lacked them. */
function fixFor(context: LossContext, specific: readonly GeneralChange[]): Fix {
  const general = [...specific, ...replicationFixes(context)];
  if (context.acks !== -1)
    return clientFix(context.evidence, context.clientId ?? null, ["acks-all"], ...general);
  return generalFix(...general);
}

function isReplicated(context: LossContext): boolean {
  return context.acks === -1 && replicationFixes(context).length === 0;
}

/** Returns the change that the topic needs, if any, for acks=all to put each record on at least two replicas. */
function replicationFixes({ state, config }: LossContext): GeneralChange[] {
  return state.replicas.length === 1 || config.minInsyncReplicas < 2 ? ["min-isr-2"] : [];
}

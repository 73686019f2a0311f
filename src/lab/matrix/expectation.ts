import type { Profile } from "../../server/config/profiles.ts";
import {
  type DurabilityConfig,
  type CellFault,
  FIRST_TO_RETURN,
  type CellFaultKind,
  type Replica,
  REPLICAS,
  type StartIsr,
} from "./cells.ts";

/** The loss classes: the ways in which an acknowledged record can be lost, each with its name in reports. */
export const LOSSES = {
  /** Acknowledged by the leader, but not yet replicated to the newly elected leader. */
  "unreplicated-tail": "unreplicated records",
  /** Acknowledged, but not fsynced on the replica whose log survives. */
  "not-fsynced": "records not fsynced",
  /** Beyond the log end of the out-of-sync replica that was elected, even if fsynced. */
  "unclean-election": "records dropped by an unclean election",
  /** Corrupted, with no copy on another replica. Consumers get an error. */
  "only-copy-corrupted": "records whose only copy is corrupted",
  /** Acknowledged by a leader that did not yet know that it had been replaced. */
  "acked-by-deposed-leader": "records acknowledged by the deposed leader",
} as const;
export type Loss = keyof typeof LOSSES;

/** The predicted outcome of one configuration under one fault. */
export interface Expectation {
  /** The loss classes that may occur. Empty if every acknowledged record must survive. */
  readonly allowed: readonly Loss[];
  /**
   * The time limit on the loss, if any. `not-fsynced` records are at most a flush interval plus one
   * fsync old; a `acked-by-deposed-leader` can only happen until the lease expires (rule
   * `leader-lease`).
   */
  readonly bound: "flush interval" | "lease" | null;
  /** Whether writes with this `acks` value succeed while the fault lasts. */
  readonly availability: "continues" | "stops";
}

/** The state of the replicas at the time of the fault. */
interface State {
  readonly profile: Profile;
  readonly config: DurabilityConfig;
  readonly startIsr: StartIsr;
  /** The replicas that are guaranteed to have every acknowledged record. */
  readonly holders: readonly Replica[];
  /** The ISR and ELR members. They have all committed records and can win a clean election. */
  readonly eligible: readonly Replica[];
}

/** The effect of a fault that takes the leader out of service. */
interface LeaderLoss {
  readonly losesUnsynced: boolean;
  /** Whether the old leader keeps running without learning that it has been replaced. */
  readonly isIsolated: boolean;
}

/**
 * Predicts the outcome of a fault on a three-replica partition whose ISR has `startIsr` members.
 * Assumes that this is the only fault, and that followers outside the ISR are running but lack the
 * records that the leader acknowledged alone.
 */
export function expect(
  config: DurabilityConfig,
  startIsr: StartIsr,
  fault: CellFault,
  profile: Profile,
): Expectation {
  if (config.acks === 0) return noLoss("continues");
  return OUTCOMES[fault.kind](stateOf(config, startIsr, profile), fault);
}

const CLEAN_STOP: LeaderLoss = { losesUnsynced: false, isIsolated: false };
const POWER_LOSS: LeaderLoss = { losesUnsynced: true, isIsolated: false };
const ISOLATION: LeaderLoss = { losesUnsynced: false, isIsolated: true };

const OUTCOMES: Readonly<Record<CellFaultKind, (state: State, fault: CellFault) => Expectation>> = {
  "leader-crash": (state) => withoutLeader(state, CLEAN_STOP),
  "crash-all": afterFullOutage,
  // A leader that restarts quickly cannot continue with a shorter log (rule `restart-fencing`).
  "leader-power-loss": (state) => withoutLeader(state, POWER_LOSS),
  "power-loss-all": afterFullOutage,
  "zombie-leader": (state) => {
    const outcome = withoutLeader(state, ISOLATION);
    // If no other replica can be elected, the leader continues without the controller (rule
    // `leader-lease`).
    const isAlone = outcome.allowed.length === 0 && state.startIsr === 1 && canAckAlone(state);
    return isAlone ? { ...outcome, availability: "continues" } : outcome;
  },
  "leader-pause": (state) => withoutLeader(state, ISOLATION),
  // Any write shows that the log directory is full, so a leader resigns, or Kafka's exits, even if it gets none itself.
  "full-disk": (state) =>
    state.profile === "kafka" ? withoutLeader(state, CLEAN_STOP) : afterResignation(state),
  // The unsynced data counts as lost (rule `fsync-failure-is-final`).
  "fsync-error": (state) => withoutLeader(state, POWER_LOSS),
  "bit-flip": afterCorruption,
  "slow-disk": (state, { variant }) => {
    if (!acceptsWrites(state)) return noLoss("stops");
    if (variant === "short") return noLoss("continues");
    // Kafka's leader keeps its role. Holdfast's resigns (rule `resign-on-disk-failure`), and by then
    // its followers have had seconds to replicate everything that it wrote.
    return noLoss(state.profile === "kafka" ? "stops" : afterResignation(state).availability);
  },
  "leader-move": afterPreferredElection,
  // A controlled shutdown does not wait for the followers, or for a successor that is in sync.
  "leader-shutdown": (state) => withoutLeader(state, CLEAN_STOP),
};

function stateOf(config: DurabilityConfig, startIsr: StartIsr, profile: Profile): State {
  const { acks, minInsyncReplicas: min, isElrEnabled } = config;
  // A replica that left the ISR as it fell below min.insync.replicas has all committed records,
  // because nothing has been committed since (rule `strict-min-isr`).
  const committed = REPLICAS.slice(0, Math.max(startIsr, min));
  return {
    profile,
    config,
    startIsr,
    holders: acks === "all" ? committed : ["L"],
    eligible: isElrEnabled ? committed : REPLICAS.slice(0, startIsr),
  };
}

/**
 * Predicts the outcome when the leader is down or unreachable: an eligible replica is elected, or
 * an out-of-sync one if unclean election is enabled, or the partition waits for the leader.
 */
function withoutLeader(state: State, { losesUnsynced, isIsolated }: LeaderLoss): Expectation {
  const { profile, config, eligible, holders } = state;
  const successors = eligible.filter((replica) => replica !== "L");
  if (successors.length > 0) return elected(state, successors, isIsolated);
  if (config.isUncleanElectionEnabled) return elected(state, ["F1", "F2"], isIsolated);
  // Holdfast's leader finds its log below its checkpointed high watermark, so all logs are compared
  // (rule `local-loss-stays-local`). Kafka elects the leader again, and the followers truncate.
  const isRestored = profile === "durable" && holders.length > 1;
  return losesUnsynced && !isRestored ? afterLosingUnsynced(state) : noLoss("stops");
}

/** Predicts the outcome when the leader resigns but stays up, which causes no unclean election. */
function afterResignation(state: State): Expectation {
  const config = { ...state.config, isUncleanElectionEnabled: false };
  return withoutLeader({ ...state, config }, CLEAN_STOP);
}

/**
 * Predicts the outcome of a preferred election, which succeeds only for a follower in the ISR. The
 * controller does not wait for that follower to catch up (KAFKA-20554). All replicas stay in service.
 */
function afterPreferredElection(state: State): Expectation {
  return {
    allowed: state.startIsr > 1 ? lossIfElected(state, "F1") : [],
    bound: null,
    availability: acceptsWrites(state) ? "continues" : "stops",
  };
}

/**
 * Whether the leader accepts writes. Below min ISR it rejects acks=all, so none of its writes can
 * stall.
 */
function acceptsWrites({ config: { acks, minInsyncReplicas }, startIsr }: State): boolean {
  return acks !== "all" || startIsr >= minInsyncReplicas;
}

/** Predicts the outcome when one of `candidates` is elected and two replicas remain in service. */
function elected(state: State, candidates: readonly Replica[], isIsolated: boolean): Expectation {
  const { acks, minInsyncReplicas } = state.config;
  const availability = acks !== "all" || minInsyncReplicas <= 2 ? "continues" : "stops";
  const [loss] = candidates.flatMap((candidate) => lossIfElected(state, candidate));
  if (loss === undefined) return noLoss(availability);
  if (!isIsolated || !canAckAlone(state)) return { allowed: [loss], bound: null, availability };
  // Kafka has no leader lease: the deposed leader acknowledges until it reaches the controller again.
  const bound = state.profile === "kafka" ? null : "lease";
  return { allowed: [loss, "acked-by-deposed-leader"], bound, availability };
}

/** Returns the loss that electing `replica` causes: none if it has every acknowledged record. */
function lossIfElected({ holders, eligible }: State, replica: Replica): readonly Loss[] {
  if (holders.includes(replica)) return [];
  return eligible.includes(replica) ? ["unreplicated-tail"] : ["unclean-election"];
}

/** Whether the leader can acknowledge a record that no follower has. */
function canAckAlone({ config, startIsr }: State): boolean {
  return config.acks === 1 || (startIsr === 1 && config.minInsyncReplicas === 1);
}

/** Predicts the outcome when all nodes stop at once. */
function afterFullOutage(state: State, { kind, variant }: CellFault): Expectation {
  const outcome = kind === "power-loss-all" ? afterLosingUnsynced(state) : noLoss("stops");
  const lacking = blindlyElected(state, FIRST_TO_RETURN[variant]).flatMap((replica) =>
    lossIfElected(state, replica),
  );
  return { ...outcome, allowed: [...new Set([...outcome.allowed, ...lacking])] };
}

/**
 * Returns the replicas that can be elected after a full outage without a look at the leader's log.
 * `first` is the follower that returns long before the others, if any.
 *
 * The controller passes the leadership among the dead brokers while it fences them one by one. Kafka
 * then elects the last known leader, which may be any eligible replica. Holdfast compares the logs of
 * the last min.insync.replicas members (rule `best-log-election`), which may not include the leader's.
 */
function blindlyElected(state: State, first: Replica | undefined): readonly Replica[] {
  const { isUncleanElectionEnabled, minInsyncReplicas } = state.config;
  if (isUncleanElectionEnabled && first !== undefined) return [first];
  if (state.profile === "durable") return state.startIsr > minInsyncReplicas ? state.eligible : [];
  return isUncleanElectionEnabled ? REPLICAS : state.eligible;
}

/**
 * Predicts the outcome when every surviving copy loses the records that it had not fsynced. The flush
 * policy applies to the followers too (rule `flush-on-followers`).
 */
function afterLosingUnsynced({ profile, config: { flush } }: State): Expectation {
  if (flush === "every") return noLoss("stops");
  // Kafka applies flush.ms only once per log.flush.scheduler.interval.ms, which by default is never.
  const bound = flush === "interval" && profile === "durable" ? "flush interval" : null;
  return { allowed: ["not-fsynced"], bound, availability: "stops" };
}

/**
 * Predicts the outcome of a corrupt batch on the leader. The batch is repaired from another replica
 * if one has it (rule `repair-from-replica`); otherwise it is lost.
 */
function afterCorruption({ holders, startIsr }: State, { variant }: CellFault): Expectation {
  const isElsewhere = holders.length > 1 || (startIsr > 1 && variant === "replicated");
  if (isElsewhere) return noLoss("continues");
  const loss = startIsr > 1 ? "unreplicated-tail" : "only-copy-corrupted";
  return { allowed: [loss], bound: null, availability: "continues" };
}

function noLoss(availability: Expectation["availability"]): Expectation {
  return { allowed: [], bound: null, availability };
}

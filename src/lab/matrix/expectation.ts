import {
  type DurabilityConfig,
  type Fault,
  type FaultKind,
  type Replica,
  REPLICAS,
  type StartIsr,
} from "./cells.ts";

/**
 * The loss classes: the ways in which an acknowledged record can be lost. See
 * docs/guide/durability.md.
 */
export const LOSSES = {
  T: "acknowledged by the leader, but not yet replicated to the newly elected leader",
  W: "acknowledged, but not fsynced on any surviving replica",
  B: "beyond the log end of the out-of-sync replica that was elected, even if fsynced",
  D: "corrupted, with no copy on another replica; consumers get an error",
  Z: "acknowledged by a leader that did not yet know that it had been replaced",
} as const;
export type Loss = keyof typeof LOSSES;

/** The durability rules that the matrix depends on; see docs/internals/durability-rules.md. */
export type Rule =
  | "R2"
  | "R3"
  | "R4"
  | "R5"
  | "R6"
  | "R7"
  | "R8"
  | "R9"
  | "R10"
  | "R11"
  | "R13"
  | "R15";

/** The predicted outcome of one configuration under one fault. */
export interface Expectation {
  /** The loss classes that may occur. Empty if every acknowledged record must survive. */
  readonly allowed: readonly Loss[];
  /**
   * The time limit on the loss, if any. `unsynced` records are at most a flush interval plus one
   * fsync old; a `deposed-leader-ack` can only happen until the lease expires (rule
   * `leader-lease`).
   */
  readonly bound: "flush interval" | "lease" | null;
  /** Whether writes with this `acks` value succeed while the fault lasts. */
  readonly availability: "goes on" | "stops";
  /** The rules that prevent a loss or, if one is allowed, that explain it. */
  readonly rules: readonly Rule[];
}

/** The state of the replicas at the time of the fault. */
interface State {
  readonly settings: DurabilityConfig;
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
  readonly rules: readonly Rule[];
}

/**
 * Predicts the outcome of a fault on a three-replica partition whose ISR has `startIsr` members.
 * Assumes that this is the only fault, and that followers outside the ISR are running but lack the
 * records that the leader acknowledged alone.
 */
export function expect(settings: DurabilityConfig, startIsr: StartIsr, fault: Fault): Expectation {
  if (settings.acks === 0) return noLoss("goes on", []);
  return OUTCOMES[fault.kind](stateOf(settings, startIsr), fault);
}

const CLEAN_STOP: LeaderLoss = { losesUnsynced: false, isIsolated: false, rules: [] };

const OUTCOMES: Readonly<Record<FaultKind, (state: State, fault: Fault) => Expectation>> = {
  "kill-leader": (state) => withoutLeader(state, CLEAN_STOP),
  "kill-all": afterFullOutage,
  "power-leader": (state) => {
    // Without fencing, a leader that restarted quickly would continue in the same epoch with a
    // shorter log.
    const mayReuseOffsets = state.startIsr > 1 || state.settings.flush !== "every";
    const rules: readonly Rule[] = mayReuseOffsets ? ["R5"] : [];
    return withoutLeader(state, { losesUnsynced: true, isIsolated: false, rules });
  },
  "power-all": afterFullOutage,
  "partition-leader": (state) => {
    const outcome = afterIsolation(state);
    // If no other replica can be elected, the leader continues without the controller (rule
    // `leader-lease`).
    const isAlone = outcome.allowed.length === 0 && state.startIsr === 1 && canAckAlone(state);
    return isAlone ? { ...outcome, availability: "goes on" } : outcome;
  },
  "pause-leader": afterIsolation,
  "disk-full": (state) => afterResignation(state, []),
  "fsync-error": (state) =>
    withoutLeader(state, { losesUnsynced: true, isIsolated: false, rules: ["R9"] }),
  "bit-flip": afterCorruption,
  "slow-disk": (state, { course }) => {
    const { availability } = afterResignation(state, []);
    // By the time the leader resigns, its followers have had seconds to replicate everything it
    // wrote.
    return noLoss(course === "short" && acceptsWrites(state) ? "goes on" : availability, ["R13"]);
  },
};

function stateOf(settings: DurabilityConfig, startIsr: StartIsr): State {
  const { acks, minInsyncReplicas: min, isElrEnabled } = settings;
  // A replica that left the ISR as it fell below min.insync.replicas has all committed records,
  // because nothing has been committed since (rule `strict-min-isr`).
  const committed = REPLICAS.slice(0, Math.max(startIsr, min));
  return {
    settings,
    startIsr,
    holders: acks === "all" ? committed : ["L"],
    eligible: isElrEnabled ? committed : REPLICAS.slice(0, startIsr),
  };
}

/**
 * Predicts the outcome when the leader is down or unreachable: an eligible replica is elected, or
 * an out-of-sync one if unclean election is enabled, or the partition waits for the leader.
 */
function withoutLeader(
  state: State,
  { losesUnsynced, isIsolated, rules }: LeaderLoss,
): Expectation {
  const { settings, startIsr, eligible } = state;
  const { flush, isUncleanElectionEnabled } = settings;
  const [next, ...others] = eligible.filter((replica) => replica !== "L");
  if (next !== undefined) {
    const isByElr = startIsr === 1 && losesUnsynced && flush !== "every";
    return elected(state, [next, ...others], isIsolated, isByElr ? [...rules, "R6"] : rules);
  }
  if (isUncleanElectionEnabled) return elected(state, ["F1", "F2"], isIsolated, []);
  return losesUnsynced ? unsynced(state, "stops", rules) : noLoss("stops", rules);
}

/**
 * Predicts the outcome when the leader resigns but stays up. This never causes an unclean election.
 */
function afterResignation(state: State, rules: readonly Rule[]): Expectation {
  if (!acceptsWrites(state)) return noLoss("stops", rules);
  const settings = { ...state.settings, isUncleanElectionEnabled: false };
  return withoutLeader({ ...state, settings }, { ...CLEAN_STOP, rules });
}

/**
 * Whether the leader accepts writes. Below min ISR it rejects acks=all, so no write can hit a disk
 * fault.
 */
function acceptsWrites({ settings: { acks, minInsyncReplicas }, startIsr }: State): boolean {
  return acks !== "all" || startIsr >= minInsyncReplicas;
}

function afterIsolation(state: State): Expectation {
  return withoutLeader(state, { losesUnsynced: false, isIsolated: true, rules: ["R8"] });
}

/** Predicts the outcome when one of `candidates` is elected and two replicas remain in service. */
function elected(
  state: State,
  candidates: readonly Replica[],
  isIsolated: boolean,
  rules: readonly Rule[],
): Expectation {
  const { acks, minInsyncReplicas } = state.settings;
  const availability = acks !== "all" || minInsyncReplicas <= 2 ? "goes on" : "stops";
  const lossOf = (one: Replica): readonly Loss[] => lossIfElected(state, one);
  const lacking = candidates.flatMap(lossOf);
  const [loss] = lacking;
  if (loss === undefined) return noLoss(availability, rules);
  const hasZombie = isIsolated && canAckAlone(state);
  return {
    allowed: hasZombie ? [loss, "Z"] : [loss],
    bound: hasZombie ? "lease" : null,
    availability,
    rules: [loss === "B" ? "R7" : "R2", ...(hasZombie ? (["R15"] as const) : [])],
  };
}

/** Returns the loss that electing `replica` causes: none if it has every acknowledged record. */
function lossIfElected({ holders, eligible }: State, replica: Replica): readonly Loss[] {
  if (holders.includes(replica)) return [];
  return eligible.includes(replica) ? ["T"] : ["B"];
}

/** Whether the leader can acknowledge a record that no follower has. */
function canAckAlone({ settings, startIsr }: State): boolean {
  return settings.acks === 1 || (startIsr === 1 && settings.minInsyncReplicas === 1);
}

/**
 * Predicts the outcome when all nodes stop at once. If all return, the most complete log is elected
 * (rule `best-log-election`). If one follower returns long before the others, it is elected if it
 * is eligible or unclean election is enabled.
 */
function afterFullOutage(state: State, { kind, course }: Fault): Expectation {
  const { settings, holders, eligible } = state;
  const isPower = kind === "power-all";
  const lacking = REPLICAS.filter((one) => course === `just ${one} returns`)
    .filter((first) => settings.isUncleanElectionEnabled || eligible.includes(first))
    .flatMap((first) => lossIfElected(state, first));
  const others = settings.isUncleanElectionEnabled ? REPLICAS : eligible;
  const byBestLog: readonly Rule[] = others.every((one) => holders.includes(one)) ? [] : ["R11"];
  const byFlush: readonly Rule[] =
    isPower && holders.length > 1 && state.startIsr > 1 ? ["R4", "R5"] : [];
  const rules = [...byFlush, ...byBestLog];
  const outcome = isPower ? unsynced(state, "stops", rules) : noLoss("stops", rules);
  if (lacking.length === 0) return outcome;
  return { ...outcome, allowed: [...outcome.allowed, ...lacking], rules: ["R7"] };
}

/** Predicts the outcome when every surviving copy loses the records that it had not fsynced. */
function unsynced(
  { settings }: State,
  availability: Expectation["availability"],
  rules: readonly Rule[],
): Expectation {
  if (settings.flush === "every") return noLoss(availability, rules);
  const bound = settings.flush === "interval" ? "flush interval" : null;
  return { allowed: ["W"], bound, availability, rules: ["R4"] };
}

/**
 * Predicts the outcome of a corrupt batch on the leader. The batch is repaired from another replica
 * if one has it; otherwise it is lost.
 */
function afterCorruption({ holders, startIsr }: State, { course }: Fault): Expectation {
  const isElsewhere = holders.length > 1 || (startIsr > 1 && course === "replicated");
  if (isElsewhere) return noLoss("goes on", ["R10"]);
  const loss = startIsr > 1 ? "T" : "D";
  return { allowed: [loss], bound: null, availability: "goes on", rules: ["R10"] };
}

function noLoss(availability: Expectation["availability"], rules: readonly Rule[]): Expectation {
  return { allowed: [], bound: null, availability, rules };
}

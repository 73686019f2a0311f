import {
  type DurabilityConfig,
  type Fault,
  FIRST_TO_RETURN,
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
  "unreplicated-tail":
    "acknowledged by the leader, but not yet replicated to the newly elected leader",
  unsynced: "acknowledged, but not fsynced on any surviving replica",
  "unclean-election":
    "beyond the log end of the out-of-sync replica that was elected, even if fsynced",
  "corrupt-only-copy": "corrupted, with no copy on another replica; consumers get an error",
  "deposed-leader-ack": "acknowledged by a leader that did not yet know that it had been replaced",
} as const;
export type Loss = keyof typeof LOSSES;

/** The durability rules that the matrix depends on; see docs/internals/durability-rules.md. */
export type Rule =
  | "leader-epoch-truncation"
  | "commit-on-full-isr"
  | "flush-on-followers"
  | "restart-fencing"
  | "strict-min-isr"
  | "unclean-election-truncates"
  | "controller-approves-isr"
  | "fsync-failure-is-final"
  | "repair-from-replica"
  | "local-loss-stays-local"
  | "best-log-election"
  | "resign-on-disk-failure"
  | "leader-lease";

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
  readonly availability: "continues" | "stops";
  /** The rules that prevent a loss or, if one is allowed, that explain it. */
  readonly rules: readonly Rule[];
}

/** The state of the replicas at the time of the fault. */
interface State {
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
  readonly rules: readonly Rule[];
}

/**
 * Predicts the outcome of a fault on a three-replica partition whose ISR has `startIsr` members.
 * Assumes that this is the only fault, and that followers outside the ISR are running but lack the
 * records that the leader acknowledged alone.
 */
export function expect(config: DurabilityConfig, startIsr: StartIsr, fault: Fault): Expectation {
  if (config.acks === 0) return noLoss("continues", []);
  return OUTCOMES[fault.kind](stateOf(config, startIsr), fault);
}

const CLEAN_STOP: LeaderLoss = { losesUnsynced: false, isIsolated: false, rules: [] };

const OUTCOMES: Readonly<Record<FaultKind, (state: State, fault: Fault) => Expectation>> = {
  "kill-leader": (state) => withoutLeader(state, CLEAN_STOP),
  "kill-all": afterFullOutage,
  "power-loss-leader": (state) => {
    // Without fencing, a leader that restarted quickly would continue in the same epoch with a
    // shorter log.
    const mayReuseOffsets = state.startIsr > 1 || state.config.flush !== "every";
    const rules: readonly Rule[] = mayReuseOffsets ? ["restart-fencing"] : [];
    return withoutLeader(state, { losesUnsynced: true, isIsolated: false, rules });
  },
  "power-loss-all": afterFullOutage,
  "partition-leader": (state) => {
    const outcome = afterIsolation(state);
    // If no other replica can be elected, the leader continues without the controller (rule
    // `leader-lease`).
    const isAlone = outcome.allowed.length === 0 && state.startIsr === 1 && canAckAlone(state);
    return isAlone ? { ...outcome, availability: "continues" } : outcome;
  },
  "pause-leader": afterIsolation,
  "disk-full": (state) => afterResignation(state, []),
  "fsync-error": (state) =>
    withoutLeader(state, {
      losesUnsynced: true,
      isIsolated: false,
      rules: ["fsync-failure-is-final"],
    }),
  "bit-flip": afterCorruption,
  "slow-disk": (state, { variant }) => {
    const { availability } = afterResignation(state, []);
    // By the time the leader resigns, its followers have had seconds to replicate everything it
    // wrote.
    return noLoss(variant === "short" && acceptsWrites(state) ? "continues" : availability, [
      "resign-on-disk-failure",
    ]);
  },
};

function stateOf(config: DurabilityConfig, startIsr: StartIsr): State {
  const { acks, minInsyncReplicas: min, isElrEnabled } = config;
  // A replica that left the ISR as it fell below min.insync.replicas has all committed records,
  // because nothing has been committed since (rule `strict-min-isr`).
  const committed = REPLICAS.slice(0, Math.max(startIsr, min));
  return {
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
function withoutLeader(
  state: State,
  { losesUnsynced, isIsolated, rules }: LeaderLoss,
): Expectation {
  const { config, startIsr, eligible, holders } = state;
  const { flush, isUncleanElectionEnabled } = config;
  const [next, ...others] = eligible.filter((replica) => replica !== "L");
  if (next !== undefined) {
    const isByElr = startIsr === 1 && losesUnsynced && flush !== "every";
    return elected(
      state,
      [next, ...others],
      isIsolated,
      isByElr ? [...rules, "strict-min-isr"] : rules,
    );
  }
  if (isUncleanElectionEnabled) return elected(state, ["F1", "F2"], isIsolated, []);
  if (!losesUnsynced || flush === "every") return noLoss("stops", rules);
  // The leader finds its log below its checkpointed high watermark, so all logs are compared.
  if (holders.length > 1) return noLoss("stops", [...rules, "local-loss-stays-local"]);
  return unsynced(state, "stops", rules);
}

/**
 * Predicts the outcome when the leader resigns but stays up. This never causes an unclean election.
 */
function afterResignation(state: State, rules: readonly Rule[]): Expectation {
  if (!acceptsWrites(state)) return noLoss("stops", rules);
  const config = { ...state.config, isUncleanElectionEnabled: false };
  return withoutLeader({ ...state, config }, { ...CLEAN_STOP, rules });
}

/**
 * Whether the leader accepts writes. Below min ISR it rejects acks=all, so no write can hit a disk
 * fault.
 */
function acceptsWrites({ config: { acks, minInsyncReplicas }, startIsr }: State): boolean {
  return acks !== "all" || startIsr >= minInsyncReplicas;
}

function afterIsolation(state: State): Expectation {
  return withoutLeader(state, {
    losesUnsynced: false,
    isIsolated: true,
    rules: ["controller-approves-isr"],
  });
}

/** Predicts the outcome when one of `candidates` is elected and two replicas remain in service. */
function elected(
  state: State,
  candidates: readonly Replica[],
  isIsolated: boolean,
  rules: readonly Rule[],
): Expectation {
  const { acks, minInsyncReplicas } = state.config;
  const availability = acks !== "all" || minInsyncReplicas <= 2 ? "continues" : "stops";
  const lossOf = (one: Replica): readonly Loss[] => lossIfElected(state, one);
  const lacking = candidates.flatMap(lossOf);
  const [loss] = lacking;
  if (loss === undefined) return noLoss(availability, rules);
  const hasZombie = isIsolated && canAckAlone(state);
  return {
    allowed: hasZombie ? [loss, "deposed-leader-ack"] : [loss],
    bound: hasZombie ? "lease" : null,
    availability,
    rules: [
      loss === "unclean-election" ? "unclean-election-truncates" : "leader-epoch-truncation",
      ...(hasZombie ? (["leader-lease"] as const) : []),
    ],
  };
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

/**
 * Predicts the outcome when all nodes stop at once. If all return, the most complete log is elected
 * (rule `best-log-election`). If one follower returns long before the others, it is elected only
 * if unclean election is enabled.
 */
function afterFullOutage(state: State, { kind, variant }: Fault): Expectation {
  const { config, holders, eligible } = state;
  const isPower = kind === "power-loss-all";
  const lacking = REPLICAS.filter((replica) => replica === FIRST_TO_RETURN[variant])
    .filter(() => config.isUncleanElectionEnabled)
    .flatMap((first) => lossIfElected(state, first));
  const others = config.isUncleanElectionEnabled ? REPLICAS : eligible;
  const byBestLog: readonly Rule[] = others.every((one) => holders.includes(one))
    ? []
    : ["best-log-election"];
  const byFlush: readonly Rule[] =
    isPower && holders.length > 1 && state.startIsr > 1
      ? ["flush-on-followers", "restart-fencing"]
      : [];
  const rules = [...byFlush, ...byBestLog];
  const outcome = isPower ? unsynced(state, "stops", rules) : noLoss("stops", rules);
  if (lacking.length === 0) return outcome;
  return {
    ...outcome,
    allowed: [...outcome.allowed, ...lacking],
    rules: ["unclean-election-truncates"],
  };
}

/** Predicts the outcome when every surviving copy loses the records that it had not fsynced. */
function unsynced(
  { config }: State,
  availability: Expectation["availability"],
  rules: readonly Rule[],
): Expectation {
  if (config.flush === "every") return noLoss(availability, rules);
  const bound = config.flush === "interval" ? "flush interval" : null;
  return { allowed: ["unsynced"], bound, availability, rules: ["flush-on-followers"] };
}

/**
 * Predicts the outcome of a corrupt batch on the leader. The batch is repaired from another replica
 * if one has it; otherwise it is lost.
 */
function afterCorruption({ holders, startIsr }: State, { variant }: Fault): Expectation {
  const isElsewhere = holders.length > 1 || (startIsr > 1 && variant === "replicated");
  if (isElsewhere) return noLoss("continues", ["repair-from-replica"]);
  const loss = startIsr > 1 ? "unreplicated-tail" : "corrupt-only-copy";
  return {
    allowed: [loss],
    bound: null,
    availability: "continues",
    rules: ["repair-from-replica"],
  };
}

function noLoss(availability: Expectation["availability"], rules: readonly Rule[]): Expectation {
  return { allowed: [], bound: null, availability, rules };
}

import {
  type DurabilitySettings,
  type Fault,
  type FaultKind,
  type Replica,
  REPLICAS,
  type StartIsr,
} from "./cells.ts";

/** Why an acked record may be gone; the letters are those of docs/reliability.md, section 2.1. */
export const LOSSES = {
  T: "acked by the leader, and not yet on the replica that was elected",
  W: "acked, and synced on no copy that was left",
  B: "past the end of a stale replica that was elected: committed or synced, all of it",
  D: "damaged, and on no other replica: never served",
  Z: "acked by a leader that was deposed and did not know it yet",
} as const;
export type Loss = keyof typeof LOSSES;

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

export interface Expectation {
  /** Empty: no acked record is lost. */
  readonly allowed: readonly Loss[];
  /** What is lost of W is no older than the flush interval and one sync; of Z, no younger than the lease (R15). */
  readonly bound: "flush interval" | "lease" | null;
  /** Whether writes with these acks go on before what has failed is back. */
  readonly availability: "goes on" | "stops";
  /** What the promise rests on, or what takes the records. */
  readonly rules: readonly Rule[];
}

/** What is known of the replicas when the fault comes. */
interface State {
  readonly settings: DurabilitySettings;
  readonly startIsr: StartIsr;
  /** Have every acked record, the newest too. */
  readonly holders: readonly Replica[];
  /** ISR and ELR: have all that is committed, and may lead whatever the settings are. */
  readonly eligible: readonly Replica[];
}

/** What a fault does to L, and to its unsynced data. */
interface LeaderLoss {
  readonly losesUnsynced: boolean;
  /** It still runs, and does not hear that another leads. */
  readonly isCutOff: boolean;
  readonly rules: readonly Rule[];
}

/**
 * What the settings promise when the fault meets a partition of three replicas with so large an ISR. Followers that
 * are not in the ISR lack what L has acked alone; they are up, and no fault but this one is about.
 */
export function expect(
  settings: DurabilitySettings,
  startIsr: StartIsr,
  fault: Fault,
): Expectation {
  if (settings.acks === 0) return nothing("goes on", []);
  return OUTCOMES[fault.kind](stateOf(settings, startIsr), fault);
}

const UNHARMED: LeaderLoss = { losesUnsynced: false, isCutOff: false, rules: [] };

const OUTCOMES: Readonly<Record<FaultKind, (state: State, fault: Fault) => Expectation>> = {
  "kill-leader": (state) => withoutLeader(state, UNHARMED),
  "kill-all": afterAll,
  "power-leader": (state) => {
    // Back before it is missed it would lead on, with a shorter log, in the same epoch.
    const mayReuseOffsets = state.startIsr > 1 || state.settings.flush !== "every";
    const rules: readonly Rule[] = mayReuseOffsets ? ["R5"] : [];
    return withoutLeader(state, { losesUnsynced: true, isCutOff: false, rules });
  },
  "power-all": afterAll,
  "partition-leader": (state) => {
    const outcome = cutOff(state);
    // Where nobody else may lead, it goes on without the controller (R15).
    const isAlone = outcome.allowed.length === 0 && state.startIsr === 1 && canAckAlone(state);
    return isAlone ? { ...outcome, availability: "goes on" } : outcome;
  },
  "pause-leader": cutOff,
  "disk-full": (state) => handedOver(state, []),
  "fsync-error": (state) =>
    withoutLeader(state, { losesUnsynced: true, isCutOff: false, rules: ["R9"] }),
  "bit-flip": damaged,
  "slow-disk": (state, { course }) => {
    const { availability } = handedOver(state, []);
    // When L gives up, those who follow it have had seconds for all that was written.
    return nothing(course === "short" && isWritten(state) ? "goes on" : availability, ["R13"]);
  },
};

function stateOf(settings: DurabilitySettings, startIsr: StartIsr): State {
  const { acks, minInsyncReplicas: min, isElrEnabled } = settings;
  // Who left the ISR when it fell below min.insync.replicas has all that is committed: nothing was since (R6).
  const committed = REPLICAS.slice(0, Math.max(startIsr, min));
  return {
    settings,
    startIsr,
    holders: acks === "all" ? committed : ["L"],
    eligible: isElrEnabled ? committed : REPLICAS.slice(0, startIsr),
  };
}

/** L is gone, or not heard: another member leads, or a stale replica where that is allowed, or all wait for L. */
function withoutLeader(state: State, { losesUnsynced, isCutOff, rules }: LeaderLoss): Expectation {
  const { settings, startIsr, eligible } = state;
  const { flush, isUncleanElectionEnabled } = settings;
  const [next, ...others] = eligible.filter((replica) => replica !== "L");
  if (next !== undefined) {
    const isByElr = startIsr === 1 && losesUnsynced && flush !== "every";
    return elected(state, [next, ...others], isCutOff, isByElr ? [...rules, "R6"] : rules);
  }
  if (isUncleanElectionEnabled) return elected(state, ["F1", "F2"], isCutOff, []);
  return losesUnsynced ? unsynced(state, "stops", rules) : nothing("stops", rules);
}

/** L is there, and hands over to nobody who is stale, whatever the topic's settings are. */
function handedOver(state: State, rules: readonly Rule[]): Expectation {
  if (!isWritten(state)) return nothing("stops", rules);
  const settings = { ...state.settings, isUncleanElectionEnabled: false };
  return withoutLeader({ ...state, settings }, { ...UNHARMED, rules });
}

/** Where L refuses all records, as too few are in sync, its disk has nothing to fail. */
function isWritten({ settings: { acks, minInsyncReplicas }, startIsr }: State): boolean {
  return acks !== "all" || startIsr >= minInsyncReplicas;
}

function cutOff(state: State): Expectation {
  return withoutLeader(state, { losesUnsynced: false, isCutOff: true, rules: ["R8"] });
}

/** One of these leads, and the other one follows it. */
function elected(
  state: State,
  candidates: readonly Replica[],
  isCutOff: boolean,
  rules: readonly Rule[],
): Expectation {
  const { acks, minInsyncReplicas } = state.settings;
  const availability = acks !== "all" || minInsyncReplicas <= 2 ? "goes on" : "stops";
  const lossOf = (one: Replica): readonly Loss[] => lackOf(state, one);
  const lacking = candidates.flatMap(lossOf);
  const [loss] = lacking;
  if (loss === undefined) return nothing(availability, rules);
  const hasZombie = isCutOff && canAckAlone(state);
  return {
    allowed: hasZombie ? [loss, "Z"] : [loss],
    bound: hasZombie ? "lease" : null,
    availability,
    rules: [loss === "B" ? "R7" : "R2", ...(hasZombie ? (["R15"] as const) : [])],
  };
}

/** What is lost when this one leads. */
function lackOf({ holders, eligible }: State, replica: Replica): readonly Loss[] {
  if (holders.includes(replica)) return [];
  return eligible.includes(replica) ? ["T"] : ["B"];
}

/** Whether L gives acks that no follower has to know of. */
function canAckAlone({ settings, startIsr }: State): boolean {
  return settings.acks === 1 || (startIsr === 1 && settings.minInsyncReplicas === 1);
}

/**
 * All stop at once. The greatest log leads once all members are back (R11). Where one is back long before the others, L may be
 * missed while they are not yet: then a member leads without it; any other replica only by an unclean election.
 */
function afterAll(state: State, { kind, course }: Fault): Expectation {
  const { settings, holders, eligible } = state;
  const isPower = kind === "power-all";
  const lacking = REPLICAS.filter((one) => course === `just ${one} returns`)
    .filter((first) => settings.isUncleanElectionEnabled || eligible.includes(first))
    .flatMap((first) => lackOf(state, first));
  const others = settings.isUncleanElectionEnabled ? REPLICAS : eligible;
  const byBestLog: readonly Rule[] = others.every((one) => holders.includes(one)) ? [] : ["R11"];
  const byFlush: readonly Rule[] =
    isPower && holders.length > 1 && state.startIsr > 1 ? ["R4", "R5"] : [];
  const rules = [...byFlush, ...byBestLog];
  const outcome = isPower ? unsynced(state, "stops", rules) : nothing("stops", rules);
  if (lacking.length === 0) return outcome;
  return { ...outcome, allowed: [...outcome.allowed, ...lacking], rules: ["R7"] };
}

/** Of what is left of the logs after their unsynced ends are gone. */
function unsynced(
  { settings }: State,
  availability: Expectation["availability"],
  rules: readonly Rule[],
): Expectation {
  if (settings.flush === "every") return nothing(availability, rules);
  const bound = settings.flush === "interval" ? "flush interval" : null;
  return { allowed: ["W"], bound, availability, rules: ["R4"] };
}

/** Another member takes over, and the batch is fetched from whoever has it; where L had it alone, its tail is lost. */
function damaged({ holders, startIsr }: State, { course }: Fault): Expectation {
  const isElsewhere = holders.length > 1 || (startIsr > 1 && course === "replicated");
  if (isElsewhere) return nothing("goes on", ["R10"]);
  const loss = startIsr > 1 ? "T" : "D";
  return { allowed: [loss], bound: null, availability: "goes on", rules: ["R10"] };
}

function nothing(availability: Expectation["availability"], rules: readonly Rule[]): Expectation {
  return { allowed: [], bound: null, availability, rules };
}

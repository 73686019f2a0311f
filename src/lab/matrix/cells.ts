/**
 * The rows (configurations) and faults of the durability matrix; see docs/broker/durability.md. This
 * is plain data that does not depend on the simulator, so the tests on real processes use it too.
 */

export type Acks = 0 | 1 | "all";
/**
 * The flush policy: none, time-based (`flush.ms`), or an fsync before every ack
 * (`flush.messages=1`).
 */
export type Flush = "never" | "interval" | "every";

/**
 * The producer, topic and cluster configs that determine which acknowledged records can be lost.
 */
export interface DurabilityConfig {
  readonly acks: Acks;
  readonly minInsyncReplicas: 1 | 2 | 3;
  readonly flush: Flush;
  readonly isUncleanElectionEnabled: boolean;
  /** Whether eligible leader replicas (KIP-966, `eligible.leader.replicas.version`) are enabled. */
  readonly isElrEnabled: boolean;
}

/**
 * The three replicas of the partition under test. L is the initial leader. When the ISR shrinks,
 * follower F2 leaves first (and so is the stalest), then follower F1.
 */
export const REPLICAS = ["L", "F1", "F2"] as const;
export type Replica = (typeof REPLICAS)[number];

/** The ISR size when the fault occurs: 1 is {L}, 2 is {L, F1}, 3 is all replicas. */
export type StartIsr = 1 | 2 | 3;

/**
 * The faults of the matrix by name, each with a short description for reports. One that a built-in
 * scenario also injects has that scenario's name. The last two are planned handovers: nothing fails,
 * but the leader changes.
 */
export const FAULTS = {
  "leader-crash": "the leader's process crashes",
  "crash-all": "every process crashes",
  "leader-power-loss": "the leader loses power",
  "power-loss-all": "all nodes lose power",
  "zombie-leader": "the leader is isolated from the other nodes",
  "leader-pause": "the leader's process is frozen, then resumed",
  "full-disk": "the leader's disk fills up",
  "fsync-error": "an fsync on the leader fails with EIO",
  "bit-flip": "a batch on the leader's disk is corrupted",
  "slow-disk": "the leader's disk stalls",
  "leader-move": "a preferred election moves the leadership",
  "leader-shutdown": "the leader shuts down cleanly",
} as const;
export type CellFaultKind = keyof typeof FAULTS;
export const FAULT_KINDS = Object.keys(FAULTS) as readonly CellFaultKind[];

/** The variants of each fault, mildest first. Variants of one fault can lose different records. */
export const VARIANTS = {
  "leader-crash": ["default"],
  "crash-all": [
    "all nodes return",
    "only the freshest follower returns",
    "only the stalest follower returns",
  ],
  "leader-power-loss": ["default"],
  "power-loss-all": [
    "all nodes return",
    "only the freshest follower returns",
    "only the stalest follower returns",
  ],
  "zombie-leader": ["default"],
  "leader-pause": ["default"],
  "full-disk": ["default"],
  "fsync-error": ["default"],
  /** Whether the followers have already replicated the corrupted batch. */
  "bit-flip": ["replicated", "not replicated"],
  /** Whether the stall is long enough for the leader to resign (rule `resign-on-disk-failure`). */
  "slow-disk": ["short", "long"],
  "leader-move": ["default"],
  "leader-shutdown": ["default"],
} as const satisfies Record<CellFaultKind, readonly string[]>;
export type Variant = (typeof VARIANTS)[CellFaultKind][number];

/** The follower that returns long before the other replicas, for the variants that have one. */
export const FIRST_TO_RETURN: Readonly<Partial<Record<Variant, Replica>>> = {
  "only the freshest follower returns": "F1",
  "only the stalest follower returns": "F2",
};

/** A fault to inject: its kind, and which of its variants. */
export interface CellFault {
  readonly kind: CellFaultKind;
  readonly variant: Variant;
}

/** Returns a fault's name, followed by its variant if it has several. */
export function faultText({ kind, variant }: CellFault): string {
  return variant === "default" ? kind : `${kind} (${variant})`;
}

/**
 * A row of the matrix: an initial ISR size, and the configurations that share the same outcomes.
 */
export interface Row {
  /** The name in the documentation and on the command line: `acks=all,min-isr=2,flush=never`. */
  readonly name: string;
  readonly startIsr: StartIsr;
  readonly configs: readonly DurabilityConfig[];
}

/** The values that a row covers. `unclean` and `elr` cover both values by default. */
interface RowSpec {
  readonly acks: readonly Acks[];
  readonly min: 1 | 2 | 3;
  readonly flush: Flush;
  readonly unclean?: readonly boolean[];
  readonly elr?: readonly boolean[];
}

const EITHER = [false, true] as const;
const OFF = [false] as const;
const ON = [true] as const;
const FLUSHES = ["never", "interval", "every"] as const;
const FLUSH_NAMES = { never: "flush=never", interval: "flush.ms=1000", every: "flush.messages=1" };

function row(startIsr: StartIsr, spec: RowSpec): Row {
  const { acks, min, flush, unclean = EITHER, elr = EITHER } = spec;
  const configs = acks.flatMap((each) =>
    unclean.flatMap((isUncleanElectionEnabled) =>
      elr.map((isElrEnabled) => ({
        acks: each,
        minInsyncReplicas: min,
        flush,
        isUncleanElectionEnabled,
        isElrEnabled,
      })),
    ),
  );
  return { name: rowName(startIsr, spec), startIsr, configs };
}

/** Builds a row's name, leaving out the values that are defaults or do not affect its outcomes. */
function rowName(
  startIsr: StartIsr,
  { acks, min, flush, unclean = EITHER, elr = EITHER }: RowSpec,
): string {
  if (acks.includes(0)) return "acks=0";
  return [
    ...(acks.length === 1 ? [`acks=${acks.join()}`] : []),
    ...(acks.includes("all") ? [`min-isr=${min}`] : []),
    FLUSH_NAMES[flush],
    ...(startIsr < REPLICAS.length ? ["only-leader-in-sync"] : []),
    ...(unclean.includes(false) ? [] : ["unclean-election"]),
    ...(elr.includes(true) ? [] : ["no-eligible-leader-replicas"]),
  ].join(",");
}

/** Returns the name of the topic that tests a row. Topic names cannot contain `=` or `,`. */
export function topicOf({ name }: Pick<Row, "name">): string {
  return name.replaceAll(/[=.]/g, "-").replaceAll(",", "_");
}

/** Returns the topic configs that implement a configuration. */
export function topicConfigOf(
  { minInsyncReplicas, isUncleanElectionEnabled, flush }: DurabilityConfig,
  flushIntervalMs: number,
): Readonly<Record<string, string>> {
  return {
    "min.insync.replicas": String(minInsyncReplicas),
    "unclean.leader.election.enable": String(isUncleanElectionEnabled),
    ...(flush === "interval" && { "flush.ms": String(flushIntervalMs) }),
    ...(flush === "every" && { "flush.messages": "1" }),
  };
}

/** The rows in which all three replicas are in sync when the fault occurs. */
const FULL_ISR_ROWS: readonly Row[] = [
  row(3, { acks: [0], min: 2, flush: "every" }),
  ...FLUSHES.map((flush) => row(3, { acks: [1], min: 1, flush })),
  ...([1, 2, 3] as const).flatMap((min) =>
    FLUSHES.map((flush) => row(3, { acks: ["all"], min, flush })),
  ),
];

const MIN_ISR_1 = { acks: [1, "all"], min: 1 } as const;
const MIN_ISR_2 = { acks: ["all"], min: 2 } as const;

/** The rows in which only the leader is in sync when the fault occurs. */
const LEADER_ONLY_ROWS: readonly Row[] = [
  row(1, { ...MIN_ISR_1, flush: "never", unclean: OFF }),
  row(1, { ...MIN_ISR_1, flush: "interval", unclean: OFF }),
  row(1, { ...MIN_ISR_1, flush: "every", unclean: OFF }),
  row(1, { ...MIN_ISR_1, flush: "never", unclean: ON }),
  row(1, { ...MIN_ISR_1, flush: "every", unclean: ON }),
  row(1, { ...MIN_ISR_2, flush: "never", unclean: OFF, elr: ON }),
  row(1, { ...MIN_ISR_2, flush: "never", unclean: OFF, elr: OFF }),
  row(1, { ...MIN_ISR_2, flush: "every", unclean: OFF, elr: ON }),
  row(1, { ...MIN_ISR_2, flush: "every", unclean: ON, elr: ON }),
  row(1, { ...MIN_ISR_2, flush: "every", unclean: ON, elr: OFF }),
];

/** All rows of the matrix. */
export const ROWS: readonly Row[] = [...FULL_ISR_ROWS, ...LEADER_ONLY_ROWS];

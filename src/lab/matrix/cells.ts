/**
 * The rows (configurations) and faults of the durability matrix; see docs/guide/durability.md. This
 * is plain data that does not depend on the simulator, so the trials on real processes use it too.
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

/** The faults of the matrix by name, each with a short description for reports. */
export const FAULTS = {
  "kill-leader": "the leader's process crashes",
  "kill-all": "every process crashes",
  "power-leader": "the leader loses power",
  "power-all": "all nodes lose power",
  "partition-leader": "the leader is isolated from the other nodes",
  "pause-leader": "the leader's process is frozen, then resumed",
  "disk-full": "the leader's disk fills up",
  "fsync-error": "an fsync on the leader fails with EIO",
  "bit-flip": "a batch on the leader's disk is corrupted",
  "slow-disk": "the leader's disk stalls",
} as const;
export type FaultKind = keyof typeof FAULTS;
export const FAULT_KINDS = Object.keys(FAULTS) as readonly FaultKind[];

/** The variants of each fault, mildest first. Variants of one fault can lose different records. */
export const COURSES = {
  "kill-leader": ["usual"],
  "kill-all": ["all return", "just F1 returns", "just F2 returns"],
  "power-leader": ["usual"],
  "power-all": ["all return", "just F1 returns", "just F2 returns"],
  "partition-leader": ["usual"],
  "pause-leader": ["usual"],
  "disk-full": ["usual"],
  "fsync-error": ["usual"],
  /** Whether the followers have already replicated the corrupted batch. */
  "bit-flip": ["replicated", "not replicated"],
  /** Whether the stall is long enough for the leader to resign (rule `resign-on-disk-failure`). */
  "slow-disk": ["short", "long"],
} as const satisfies Record<FaultKind, readonly string[]>;
export type Course = (typeof COURSES)[FaultKind][number];

export interface Fault {
  readonly kind: FaultKind;
  readonly course: Course;
}

/**
 * A row of the matrix: an initial ISR size, and the configurations that share the same outcomes.
 */
export interface Row {
  readonly id: string;
  readonly startIsr: StartIsr;
  readonly settings: readonly DurabilityConfig[];
}

const EITHER = [false, true] as const;
const FLUSHES = ["never", "interval", "every"] as const;

function row(
  id: string,
  startIsr: StartIsr,
  {
    acks,
    min,
    flush,
    unclean = EITHER,
    elr = EITHER,
  }: {
    readonly acks: readonly Acks[];
    readonly min: 1 | 2 | 3;
    readonly flush: Flush;
    readonly unclean?: readonly boolean[];
    readonly elr?: readonly boolean[];
  },
): Row {
  const settings = acks.flatMap((each) =>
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
  return { id, startIsr, settings };
}

/** The rows in which all three replicas are in sync when the fault occurs. */
export const FULL_ISR_ROWS: readonly Row[] = [
  row("A1", 3, { acks: [0], min: 2, flush: "every" }),
  ...(
    [
      [1, 1],
      ["all", 1],
      ["all", 2],
      ["all", 3],
    ] as const
  ).flatMap(([acks, min], block) =>
    FLUSHES.map((flush, index) =>
      row(`A${2 + 3 * block + index}`, 3, { acks: [acks], min, flush }),
    ),
  ),
];

const MIN_ISR_1 = { acks: [1, "all"], min: 1 } as const;
const MIN_ISR_2 = { acks: ["all"], min: 2 } as const;
const [OFF, ON] = [[false], [true]] as const;

/** The rows in which only the leader is in sync when the fault occurs. */
export const LEADER_ONLY_ROWS: readonly Row[] = [
  row("B1", 1, { ...MIN_ISR_1, flush: "never", unclean: OFF }),
  row("B2", 1, { ...MIN_ISR_1, flush: "interval", unclean: OFF }),
  row("B3", 1, { ...MIN_ISR_1, flush: "every", unclean: OFF }),
  row("B4", 1, { ...MIN_ISR_1, flush: "never", unclean: ON }),
  row("B5", 1, { ...MIN_ISR_1, flush: "every", unclean: ON }),
  row("B6", 1, { ...MIN_ISR_2, flush: "never", unclean: OFF, elr: ON }),
  row("B7", 1, { ...MIN_ISR_2, flush: "never", unclean: OFF, elr: OFF }),
  row("B8", 1, { ...MIN_ISR_2, flush: "every", unclean: OFF, elr: ON }),
  row("B9", 1, { ...MIN_ISR_2, flush: "every", unclean: ON, elr: ON }),
  row("B10", 1, { ...MIN_ISR_2, flush: "every", unclean: ON, elr: OFF }),
];

export const ROWS: readonly Row[] = [...FULL_ISR_ROWS, ...LEADER_ONLY_ROWS];

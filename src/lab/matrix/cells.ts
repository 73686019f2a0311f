/**
 * The cells of the durability matrix (docs/reliability.md, section 2): settings, the state that a fault meets, and the
 * fault. Plain data, free of the simulator, so that real processes, tools and docs can use it.
 */

export type Acks = 0 | 1 | "all";
/** log.flush.interval.messages and .ms: neither, a time, or a sync before every ack. */
export type Flush = "never" | "interval" | "every";

/** What a topic, its clients and its cluster are set to. */
export interface DurabilitySettings {
  readonly acks: Acks;
  readonly minInsyncReplicas: 1 | 2 | 3;
  readonly flush: Flush;
  readonly isUncleanElectionEnabled: boolean;
  /** KIP-966, `eligible.leader.replicas.version`. */
  readonly isElrEnabled: boolean;
}

/** Of a partition: its leader, the follower that is the last to leave the ISR, and the one that leaves it first. */
export const REPLICAS = ["L", "F1", "F2"] as const;
export type Replica = (typeof REPLICAS)[number];

/** How many are in the ISR when the fault comes: L alone, L and F1, or all. */
export type StartIsr = 1 | 2 | 3;

export const FAULTS = {
  "kill-leader": "kill -9 L",
  "kill-all": "kill -9 all",
  "power-leader": "power loss L",
  "power-all": "power loss all",
  "partition-leader": "partition L",
  "pause-leader": "SIGSTOP L",
  "disk-full": "disk full L",
  "fsync-error": "EIO on fsync L",
  "bit-flip": "bit flip L",
  "slow-disk": "slow disk L",
} as const;
export type FaultKind = keyof typeof FAULTS;
export const FAULT_KINDS = Object.keys(FAULTS) as readonly FaultKind[];

/** The ways that a fault of a kind can take, the mildest first: they differ in what is lost. */
export const COURSES = {
  "kill-leader": ["usual"],
  "kill-all": ["all return", "just F1 returns", "just F2 returns"],
  "power-leader": ["usual"],
  "power-all": ["all return", "just F1 returns", "just F2 returns"],
  "partition-leader": ["usual"],
  "pause-leader": ["usual"],
  "disk-full": ["usual"],
  "fsync-error": ["usual"],
  /** What is damaged is on the followers as well, or on L alone: acks=1, while they fetch it. */
  "bit-flip": ["replicated", "not replicated"],
  /** For longer than a leader may wait for its disk (R13), or not. */
  "slow-disk": ["short", "long"],
} as const satisfies Record<FaultKind, readonly string[]>;
export type Course = (typeof COURSES)[FaultKind][number];

export interface Fault {
  readonly kind: FaultKind;
  readonly course: Course;
}

/** A line of a table: several settings, where the promise is the same under all of them. */
export interface Row {
  readonly id: string;
  readonly startIsr: StartIsr;
  readonly settings: readonly DurabilitySettings[];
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

/** Start ISR = {L, F1, F2}: A1, then acks 1 and all by min.insync.replicas, each with the three flush policies. */
export const TABLE_A: readonly Row[] = [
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

const ALONE = { acks: [1, "all"], min: 1 } as const;
const TOGETHER = { acks: ["all"], min: 2 } as const;
const [OFF, ON] = [[false], [true]] as const;

/** Start ISR = {L}. */
export const TABLE_B: readonly Row[] = [
  row("B1", 1, { ...ALONE, flush: "never", unclean: OFF }),
  row("B2", 1, { ...ALONE, flush: "interval", unclean: OFF }),
  row("B3", 1, { ...ALONE, flush: "every", unclean: OFF }),
  row("B4", 1, { ...ALONE, flush: "never", unclean: ON }),
  row("B5", 1, { ...ALONE, flush: "every", unclean: ON }),
  row("B6", 1, { ...TOGETHER, flush: "never", unclean: OFF, elr: ON }),
  row("B7", 1, { ...TOGETHER, flush: "never", unclean: OFF, elr: OFF }),
  row("B8", 1, { ...TOGETHER, flush: "every", unclean: OFF, elr: ON }),
  row("B9", 1, { ...TOGETHER, flush: "every", unclean: ON, elr: ON }),
  row("B10", 1, { ...TOGETHER, flush: "every", unclean: ON, elr: OFF }),
];

export const ROWS: readonly Row[] = [...TABLE_A, ...TABLE_B];

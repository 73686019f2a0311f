import type { Load, Measurement } from "./load.ts";

/** The systems under test, with their titles. */
export const SYSTEMS = {
  holdfast: "Holdfast",
  previous: "Previous build",
  kafka: "Kafka",
  floor: "Floor (to the ack)",
} as const;
export type System = keyof typeof SYSTEMS;

/** One line of the results file. It has either a measurement or an error. */
export interface Row {
  readonly bench: "open-loop";
  readonly system: System;
  readonly load: Load;
  readonly measurement?: Measurement;
  readonly error?: string;
}

/** The loads that are measured in every round. */
export const TABLE_LOADS: readonly Load[] = [
  { rate: 5000, partitions: 1, flush: false },
  { rate: 5000, partitions: 1, flush: true },
  { rate: 5000, partitions: 100, flush: false },
  { rate: 5000, partitions: 100, flush: true },
  { rate: 10_000, partitions: 500, flush: false },
  { rate: 50_000, partitions: 12, minIsr: 3, flush: false },
  { rate: 50_000, partitions: 12, minIsr: 3, flush: true },
  { rate: 50_000, partitions: 12, minIsr: 3, flush: true, commitIntervalMs: 50 },
];

/** The points of the curve. Those that are not in the table are measured once. */
export const CURVE_LOADS: readonly Load[] = [1, 10, 100, 1000, 5000].flatMap((partitions) =>
  [false, true].map((flush) => ({ rate: 5000, partitions, flush })),
);

/** Together these loads take the JIT compilers through all paths that are measured. */
export const WARM_UP_LOADS: readonly Load[] = [
  { rate: 5000, partitions: 100, flush: false },
  { rate: 20_000, partitions: 12, flush: true, commitIntervalMs: 50 },
  { rate: 20_000, partitions: 12, flush: false },
];

export function titleOf({ rate, partitions, minIsr, flush, commitIntervalMs }: Load): string {
  return [
    `${rate.toLocaleString("en")}/s`,
    partitions === 1 ? "1 partition" : `${partitions.toLocaleString("en")} partitions`,
    ...(minIsr === undefined ? [] : [`min ISR ${minIsr}`]),
    ...(flush ? ["fsync"] : []),
    ...(commitIntervalMs === undefined ? [] : [`commit every ${commitIntervalMs} ms`]),
  ].join(", ");
}

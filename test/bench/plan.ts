import type { System } from "./results.ts";

/** How long a load runs. Both parts are whole seconds. */
export interface Interval {
  /** The first part, in which the client and the new topic reach a steady state. */
  readonly unmeasuredSeconds: number;
  readonly measuredSeconds: number;
}

/** The length of a benchmark. Most loads are limited by time, so a slow machine does not take much longer. */
export interface Plan {
  readonly rounds: number;
  /** How often a warm cluster runs all its workloads before the first round. The JVM needs longer than V8. */
  readonly warmUpPasses: Readonly<Record<System, number>>;
  /** How long a cluster is idle before its memory is read, and before each pass on warm nodes. */
  readonly idleSeconds: number;
  readonly latency: Interval;
  readonly throughput: Interval;
  /** The records that the consumer reads. Both systems get the same count, because a short read is slower per byte. */
  readonly consumerRecords: number;
  /** The records that a share group reads. */
  readonly shareRecords: number;
  /** The share of their full numbers of repetitions that a test's operations get. */
  readonly operationsShare: number;
}

/** The published benchmark. It has to fit in 40 minutes on two cores. */
export const FULL_PLAN: Plan = {
  rounds: 3,
  warmUpPasses: { holdfast: 1, kafka: 3 },
  idleSeconds: 3,
  latency: { unmeasuredSeconds: 5, measuredSeconds: 20 },
  throughput: { unmeasuredSeconds: 2, measuredSeconds: 6 },
  consumerRecords: 400_000,
  shareRecords: 200_000,
  operationsShare: 1,
};

/** Shows that every workload runs. Its figures mean nothing. */
export const SMOKE_PLAN: Plan = {
  rounds: 1,
  warmUpPasses: { holdfast: 1, kafka: 0 },
  idleSeconds: 0,
  latency: { unmeasuredSeconds: 0, measuredSeconds: 1 },
  throughput: { unmeasuredSeconds: 1, measuredSeconds: 1 },
  consumerRecords: 20_000,
  shareRecords: 10_000,
  operationsShare: 0.1,
};

/** Returns the order in which the systems run. It alternates, so that neither always follows the other. */
export function alternatingRounds(rounds: number): System[] {
  return Array.from({ length: rounds }, (_, round): System[] =>
    round % 2 === 0 ? ["kafka", "holdfast"] : ["holdfast", "kafka"],
  ).flat();
}

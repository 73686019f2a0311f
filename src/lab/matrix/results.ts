// The results of `holdfast lab`. They are plain JSON, and the same for simulated and real runs.
import { must } from "../../base/assert.ts";
import type { Profile } from "../../server/config/profiles.ts";
import type { CellFaultKind, Variant } from "./cells.ts";
import { checkRun, type PartitionObservation } from "./check-run.ts";
import type { Loss } from "./expectation.ts";
import type { Anomaly } from "./transactions.ts";

/** The width of a timeline's bars. */
export const TIMELINE_STEP_MS = 100;

/** A partition's leader and ISR from one moment on. */
export interface LeaderChange {
  readonly ms: number;
  /** The leader's node id, or null while the partition is offline. */
  readonly leader: number | null;
  readonly isr: readonly number[];
}

/** The course of one run for one partition. Times are in milliseconds since the fault began. */
export interface Timeline {
  readonly faultEndMs: number;
  /** The acknowledgements of each `TIMELINE_STEP_MS` that had any, and how many of them were lost. */
  readonly acks: readonly { readonly ms: number; readonly count: number; readonly lost: number }[];
  readonly leaders: readonly LeaderChange[];
}

/** The result of one cell in one run. */
export interface CellRun {
  readonly cell: string;
  readonly seed: number;
  readonly variant: Variant;
  /** The losses that the matrix allows for this run's configuration and variant. */
  readonly allowed: readonly (Loss | Anomaly)[];
  /** The number of lost records by loss class, or of affected transactions by anomaly. */
  readonly observed: Readonly<Partial<Record<Loss | Anomaly, number>>>;
  /** Descriptions of broken guarantees. Empty if the run matches the expectation. */
  readonly violations: readonly string[];
  /** The number of acknowledged records or commits. */
  readonly ackedCount: number;
  readonly lostOffsets: readonly number[];
  /** With acks=0, the number of records that were sent, and of those that are not in the log. */
  readonly unacknowledged?: { readonly sentCount: number; readonly missingCount: number };
  /** The longest time without an acknowledgement after the fault began. */
  readonly writeGapMs: number;
  /** Null if the run failed before its end. */
  readonly timeline: Timeline | null;
}

/** The result of running a group of cells with one seed. */
export interface GroupRun {
  readonly cells: readonly CellRun[];
  /** The event log: elections, ISR changes, the fault, and the nodes' warnings. */
  readonly events: readonly string[];
}

/** The summary of all runs of one cell. */
export interface CellReport {
  readonly cell: string;
  readonly configuration: string;
  readonly fault: CellFaultKind;
  readonly guarantee: "keeps-all" | "may-lose" | "none";
  readonly expected: string;
  readonly observed: string;
  /**
   * `"violation"`: a run lost records that should have survived, or its availability differed from
   * the expectation. `"loss not reproduced"`: a loss is possible, but no run showed it.
   */
  readonly result: "as expected" | "violation" | "loss not reproduced";
  /** The first seed with a violation, or else with a loss, or else the first seed. */
  readonly seed: number;
  /** The command that repeats the run with that seed. */
  readonly replay: string;
  readonly runs: readonly CellRun[];
}

/** The output of `holdfast lab --json`. */
export interface LabReport {
  /** False if any cell has a violation. */
  readonly ok: boolean;
  readonly profile: Profile;
  readonly seconds: number;
  readonly cells: readonly CellReport[];
}

/** The times of a run on the clock that also dates its acknowledgements. */
export interface RunHistory {
  readonly faultMs: number;
  readonly faultEndMs: number;
  readonly leaders: readonly LeaderChange[];
}

/** Checks the observations about a cell's partition against the matrix. */
export function checkedRun(
  { cell, seed }: Pick<CellRun, "cell" | "seed">,
  observation: PartitionObservation & RunHistory,
): CellRun {
  const { expectation, lost, violations } = checkRun(observation);
  const lostValues = new Set(lost.map(({ value }) => value));
  const acks = observation.acked.map(({ ackedMs, value }) => ({
    ackedMs,
    isLost: lostValues.has(value),
  }));
  return {
    cell,
    seed,
    variant: observation.fault.variant,
    allowed: expectation.allowed,
    observed: countEach(lost.map(({ loss }) => loss)),
    violations,
    lostOffsets: lost.map(({ offset }) => offset),
    ...measureAcks(acks, observation),
  };
}

/** Returns the result of a run that failed before it could observe the cell. */
export function failedRun(run: Pick<CellRun, "cell" | "seed" | "variant" | "violations">): CellRun {
  const nothing = { allowed: [], observed: {}, ackedCount: 0, lostOffsets: [], writeGapMs: 0 };
  return { timeline: null, ...run, ...nothing };
}

/** Summarizes a run's acknowledgements, which must be in the order of their times. */
export function measureAcks(
  acks: readonly { readonly ackedMs: number; readonly isLost: boolean }[],
  { faultMs, faultEndMs, leaders }: RunHistory,
): Pick<CellRun, "ackedCount" | "writeGapMs" | "timeline"> {
  const steps = new Map<number, { ms: number; count: number; lost: number }>();
  for (const { ackedMs, isLost } of acks) {
    // The ack that triggers the fault belongs to the step before it.
    const ms = (Math.ceil((ackedMs - faultMs) / TIMELINE_STEP_MS) - 1) * TIMELINE_STEP_MS;
    if (!steps.has(ms)) steps.set(ms, { ms, count: 0, lost: 0 });
    const step = must(steps.get(ms), "the step has just been added");
    step.count += 1;
    if (isLost) step.lost += 1;
  }
  const times = [faultMs, ...acks.map(({ ackedMs }) => ackedMs).filter((ms) => ms > faultMs)];
  const gaps = times.map((ms, index) => (times[index + 1] ?? faultEndMs) - ms);
  return {
    ackedCount: acks.length,
    writeGapMs: Math.round(Math.max(0, ...gaps)),
    timeline: {
      faultEndMs: Math.round(faultEndMs - faultMs),
      acks: [...steps.values()],
      leaders: leaders.map(({ ms, leader, isr }) => ({
        ms: Math.round(ms - faultMs),
        leader,
        isr,
      })),
    },
  };
}

/** Counts how often each name occurs. */
export function countEach<Name extends string>(
  names: readonly Name[],
): Partial<Record<Name, number>> {
  const counts: Partial<Record<Name, number>> = {};
  for (const name of names) counts[name] = (counts[name] ?? 0) + 1;
  return counts;
}

/** Whether the run lost an acknowledged record or showed an anomaly. */
export function hasLoss({ observed }: CellRun): boolean {
  return Object.keys(observed).length > 0;
}

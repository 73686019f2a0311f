// Plays one plan on Holdfast or on Apache Kafka, and keeps a compact record of the result.
import { breakdownsIn } from "../../../src/audit/report/summary/verdict.ts";
import type { FindingKind, Plan, RunReport, Verdict } from "../../../src/index.ts";
import { BUILT_IN_SCENARIOS } from "../../../src/faults/scenarios/built-in.ts";
import { capabilitiesFor } from "../../../src/faults/table.ts";
import { TARGET_CAPABILITIES } from "../../../src/faults/model/faults.ts";
import type { CheckedRun } from "./truth-reporter.ts";
import type { Harm } from "./truth.ts";

export type ReplayTarget = "holdfast" | "kafka";

/** The last run of a plan on one target. */
export interface Replay {
  readonly verdict: Verdict;
  /** The kinds of its errors. */
  readonly kinds: readonly FindingKind[];
  /** The harms of those errors that the truth shows. */
  readonly confirmed: readonly Harm[];
  /** Why the run was inconclusive, or the plan could not be run. */
  readonly reason: string | null;
  /** The time to the verdict, including the start of the cluster. */
  readonly seconds: number;
  /** The number of runs, which ends at the first that shows the harm. 0 if the target cannot run the plan. */
  readonly runCount: number;
}

export interface ReplayOptions {
  readonly target: ReplayTarget;
  readonly plan: Plan;
  /** A plan may depend on timing, so it is played up to this many times. */
  readonly maxRuns: number;
  /** Plays the plan once. Runs are counted from 1. */
  readonly play: (run: number) => Promise<Pick<CheckedRun, "report" | "confirmed">>;
}

/** Plays a plan until it shows harm. Rejects if a run is interrupted or breaks, so that no such run is recorded. */
export async function replay({ target, plan, maxRuns, play }: ReplayOptions): Promise<Replay> {
  const obstacle = obstacleOf(plan, target);
  if (obstacle !== null) {
    const nothing = { kinds: [], confirmed: [], seconds: 0, runCount: 0 };
    return { verdict: "inconclusive", reason: obstacle, ...nothing };
  }
  for (let runCount = 1; ; runCount++) {
    const startMs = performance.now();
    const { report, confirmed } = await play(runCount);
    const seconds = Math.round((performance.now() - startMs) / 1000);
    const result = { ...summaryOf(report), confirmed, seconds, runCount };
    if (showsHarm(result) || runCount >= maxRuns) return result;
  }
}

function summaryOf({ verdict, findings, doubts, run }: RunReport) {
  if (run.isInterrupted) throw new Error("The run was interrupted.");
  const breakdowns = breakdownsIn({ doubts });
  if (verdict !== "failed" && breakdowns.length > 0) throw new Error(breakdowns.join(" "));
  const errors = findings.filter(({ severity }) => severity === "error");
  return {
    verdict,
    kinds: [...new Set(errors.map(({ kind }) => kind))].toSorted(),
    reason: verdict === "inconclusive" ? doubts.map(({ reason }) => reason).join(" ") : null,
  };
}

/** Whether the run failed, and its truth agrees. */
export function showsHarm({ verdict, confirmed }: Replay): boolean {
  return verdict === "failed" && confirmed.length > 0;
}

/** Whether the truths of two replays confirm the same harm. */
export function hasSameHarm(first: Replay, second: Replay): boolean {
  return first.confirmed.some((harm) => second.confirmed.includes(harm));
}

/** Returns the reason why a target cannot run a plan, or null if it can. */
function obstacleOf({ steps }: Plan, target: ReplayTarget): string | null {
  const needs = steps.flatMap((step) =>
    "scenario" in step ? scenarioNamed(step.scenario).needs : capabilitiesFor(step.fault),
  );
  const lacking = needs.find(
    (each) => each !== "application" && !TARGET_CAPABILITIES[target].includes(each),
  );
  return lacking === undefined
    ? null
    : `The plan needs the capability \`${lacking}\`, which the target lacks.`;
}

function scenarioNamed(name: string) {
  const scenario = BUILT_IN_SCENARIOS.get(name);
  if (scenario === undefined) throw new Error(`There is no scenario "${name}".`);
  return scenario;
}

/** Returns a replay as a phrase, such as "failed (`lost`) in 12 s". */
export function describeReplay(result: Replay): string {
  const { verdict, kinds, reason, seconds, runCount } = result;
  if (runCount === 0) return `not run. ${reason}`;
  const errors = kinds.length === 0 ? "" : ` (${kinds.map((each) => `\`${each}\``).join(", ")})`;
  const parts = [`${verdict}${errors} in ${seconds} s`];
  if (runCount > 1) parts.push(`in run ${runCount}`);
  if (verdict === "failed" && !showsHarm(result)) parts.push("which the truth does not confirm");
  return reason === null ? parts.join(", ") : `${parts.join(", ")}. ${reason}`;
}

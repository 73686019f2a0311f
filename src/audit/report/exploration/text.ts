// The words for the points, the failures and the progress of an exploration.
import type { Verdict } from "../../checks/results/types.ts";
import { countOf, formatCount } from "../text/grammar.ts";
import {
  type DistinctFailure,
  type ExplorationDetails,
  type ExplorationProgress,
  type FaultPoint,
  POINT_STATES,
  type PointState,
} from "../model/exploration.ts";

export const STATE_NAMES: Readonly<Record<PointState, string>> = {
  survived: "survived",
  known: "known",
  failed: "failed",
  inconclusive: "inconclusive",
  "not-reached": "not reached",
  untried: "untried",
};

const ENDINGS: Readonly<Partial<Record<ExplorationDetails["end"], string>>> = {
  budget: "The budget ran out, so there may be failures that it has not found.",
  interrupted: "The exploration is unfinished, so there may be failures that it has not found.",
  bail: "The exploration ended at its first failure, so there may be more.",
  "failed-without-faults": "The application does not pass even without faults.",
};

/** Returns the sentences that limit the verdict of an exploration. */
export function limitsOf({ end, points }: ExplorationDetails, verdict: Verdict): string[] {
  if (verdict !== "passed") return [ENDINGS[end] ?? []].flat();
  const count = countIn(points, "not-reached");
  if (count === 0) return [];
  return [
    `${countOf(count, "point")} ${count === 1 ? "was" : "were"} not reached, because the application did not send the request, or the scenario had nothing to test.`,
  ];
}

/** For example "12 runs at depth 1 (single faults)". */
export function describeEffort({ runCount, depth }: ExplorationDetails): string {
  return `${countOf(runCount, "run")} at depth ${depth} (single faults${depth === 1 ? "" : " and pairs"})`;
}

export function countIn(points: readonly FaultPoint[], state: PointState): number {
  return points.filter((point) => point.state === state).length;
}

/** For example "120 survived, 3 failed". It leaves out the states that no point has. */
export function formatStates(points: readonly FaultPoint[]): string {
  return POINT_STATES.filter((state) => countIn(points, state) > 0)
    .map((state) => `${formatCount(countIn(points, state))} ${STATE_NAMES[state]}`)
    .join(", ");
}

/** For example "Shrunk to 2 steps; failed in 3 of 3 replays". */
export function describeShrinking({ plan, isShrunk, isRare, replays }: DistinctFailure): string {
  const steps = countOf(plan.steps.length, "step");
  const replayed = `failed in ${replays.failed} of ${countOf(replays.count, "replay")}`;
  if (isRare) return `Rare: seen after ${steps}, but ${replayed}`;
  const subject = isShrunk ? `Shrunk to ${steps}` : `${steps}, not shrunk`;
  const size = plan.steps.length === 0 ? "No fault is needed" : subject;
  return `${size}; ${replays.count === 0 ? "not replayed" : replayed}`;
}

/** For example "45 s", "9 min 5 s" or "2 h 10 min". */
export function formatDuration(durationMs: number): string {
  const seconds = Math.round(durationMs / 1000);
  const minutes = Math.floor(seconds / 60);
  if (minutes === 0) return `${seconds} s`;
  if (minutes < 60) return `${minutes} min${seconds % 60 === 0 ? "" : ` ${seconds % 60} s`}`;
  return `${Math.floor(minutes / 60)} h${minutes % 60 === 0 ? "" : ` ${minutes % 60} min`}`;
}

/** For example "40 of 212 points, 1 failure, about 6 min left; Produce to orders: lost-response". */
export function formatExplorationProgress(progress: ExplorationProgress): string {
  const { activities, counts, failureCount } = progress;
  const total = POINT_STATES.reduce((sum, state) => sum + counts[state], 0);
  const tally = [
    `${formatCount(total - counts.untried)} of ${countOf(total, "point")}`,
    countOf(failureCount, "failure"),
    ...estimateOf(progress),
  ];
  return [...(total === 0 ? [] : [tally.join(", ")]), ...activities].join("; ") || "starting";
}

function estimateOf({ remainingMs, budgetMs, elapsedMs }: ExplorationProgress): string[] {
  if (remainingMs === null || remainingMs === 0) return [];
  const budgetLeftMs = Math.max(0, budgetMs - elapsedMs);
  const limit = remainingMs > budgetLeftMs ? ` (budget: ${formatRoughly(budgetLeftMs)})` : "";
  return [`about ${formatRoughly(remainingMs)} left${limit}`];
}

/** Rounds to minutes, or to ten seconds near the end, so that the status line does not flicker. */
export function formatRoughly(durationMs: number): string {
  const unitMs = durationMs > 60_000 ? 60_000 : 10_000;
  return formatDuration(Math.ceil(durationMs / unitMs) * unitMs);
}

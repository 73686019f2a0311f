// Text that the summary, the HTML report and the JUnit file of an exploration share.
import { keyOfFix } from "../advice.ts";
import type { Advice } from "../types.ts";
import { groupBy } from "../../../base/group-by.ts";
import { passLimitsOf } from "../target.ts";
import { countOf, formatCount, type TimeOrigin } from "../text.ts";
import type { Conclusion } from "../verdict.ts";
import { describeBreakage, wideningOf } from "../scope.ts";
import {
  type DistinctFailure,
  type ExplorationReport,
  type FaultPoint,
  POINT_STATES,
  type PointState,
} from "./types.ts";

export const STATE_NAMES: Readonly<Record<PointState, string>> = {
  survived: "survived",
  failed: "failed",
  inconclusive: "inconclusive",
  "not-reached": "not reached",
  untried: "untried",
};

const ENDINGS: Readonly<Record<ExplorationReport["end"], string | null>> = {
  complete: null,
  budget: "The budget ran out",
  interrupted: "The exploration was interrupted",
  bail: "The exploration ended at its first failure",
  "failed-without-faults": "The application does not pass even without faults",
  broke: "The application could not be run",
  unsupported: "The target cannot do the faults that were named",
};

export function explorationConclusionOf(report: ExplorationReport): Conclusion {
  const { verdict, end } = report;
  const label = end === "broke" && verdict !== "failed" ? "broken" : verdict;
  return { verdict, label, headline: headlineOf(report), notes: limitsOf(report) };
}

/** The most important fact, with the scope of a pass. */
function headlineOf({ verdict, scope, end, points, failures }: ExplorationReport): string {
  const [first] = failures;
  if (end === "failed-without-faults" && first !== undefined)
    return `The application fails without any fault: ${first.title}`;
  if (verdict === "failed") {
    const tried =
      countIn(points, "survived") + countIn(points, "failed") + countIn(points, "inconclusive");
    return `${countOf(failures.length, "failure")} at ${formatCount(countIn(points, "failed"))} of ${countOf(tried, "fault point")} tried`;
  }
  if (verdict === "passed") {
    const survived = countOf(countIn(points, "survived"), "fault point");
    if (scope === "aggregate") return `The output is right according to --check at ${survived}`;
    return scope === "end-to-end"
      ? `Every accepted record arrived at ${survived} (end to end)`
      : `No acknowledged record lost at ${survived} (at the brokers only)`;
  }
  const untried = countIn(points, "untried");
  const ending = ENDINGS[end] ?? "Data loss is neither shown nor ruled out";
  return untried === 0
    ? ending
    : `${ending}, with ${formatCount(untried)} of ${countOf(points.length, "fault point")} untried`;
}

/** The sentences that limit the headline. */
function limitsOf(report: ExplorationReport): string[] {
  const { verdict, scope, end, points, shard, target } = report;
  const notReached = countIn(points, "not-reached");
  const ending = verdict === "failed" && end !== "failed-without-faults" ? ENDINGS[end] : null;
  const passing = [
    report.breakage !== undefined && describeBreakage(report.breakage),
    report.skipped.length > 0 && `Left out with --skip: ${report.skipped.join(", ")}.`,
    ...passLimitsOf(target),
    notReached > 0 &&
      `${countOf(notReached, "point")} ${notReached === 1 ? "was" : "were"} not reached, because the application did not send the request, or the scenario had nothing to test.`,
    shard !== null && "This is one shard. Combine all of them with holdfast merge.",
    scope === "brokers" && wideningOf("explore"),
  ].filter((sentence) => sentence !== false);
  if (verdict === "passed") return passing;
  return ending === null ? [] : [`${ending}, so there may be more failures.`];
}

/** For example "12 runs in 4 min on Holdfast, depth 1 (single faults)". */
export function describeEffort(report: ExplorationReport): string {
  const { runCount, elapsedMs, target } = report;
  return `${countOf(runCount, "run")} in ${formatDuration(elapsedMs)} on ${target.name}, ${describeExtent(report)}`;
}

/** For example "depth 1 (single faults), shard 2 of 4". */
export function describeExtent({ depth, shard }: ExplorationReport): string {
  const faults = depth === 1 ? "single faults" : "single faults and pairs";
  return `depth ${depth} (${faults})${shard === null ? "" : `, shard ${shard.index} of ${shard.count}`}`;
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
export function describeShrinking({ plan, isShrunk, replays }: DistinctFailure): string {
  const steps = countOf(plan.steps.length, "step");
  const replayed = `failed in ${replays.failed} of ${countOf(replays.count, "replay")}`;
  const subject = isShrunk ? `Shrunk to ${steps}` : `${steps}, not shrunk`;
  const size = plan.steps.length === 0 ? "No fault is needed" : subject;
  return `${size}; ${replays.count === 0 ? "not replayed" : replayed}`;
}

/** The advice of a failure's findings, without repetitions. */
export function fixesOf({ findings }: DistinctFailure): Advice[] {
  return Array.from(groupBy(findings, ({ fix }) => keyOfFix(fix)).values(), ([{ fix }]) => fix);
}

/** A failure has no timeline, so its times count from the first event that it shows. */
export function originOf({ findings }: DistinctFailure): TimeOrigin {
  const times = findings.flatMap(({ fault, trace }) => [
    fault?.startMs ?? Infinity,
    trace.steps[0]?.timeMs ?? Infinity,
  ]);
  return { timeline: { startMs: Math.min(...times) } };
}

/** For example "45 s", "9 min 5 s" or "2 h 10 min". */
export function formatDuration(durationMs: number): string {
  const seconds = Math.round(durationMs / 1000);
  const minutes = Math.floor(seconds / 60);
  if (minutes === 0) return `${seconds} s`;
  if (minutes < 60) return `${minutes} min${seconds % 60 === 0 ? "" : ` ${seconds % 60} s`}`;
  return `${Math.floor(minutes / 60)} h${minutes % 60 === 0 ? "" : ` ${minutes % 60} min`}`;
}

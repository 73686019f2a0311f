// Derives the report of an exploration from its state.
import { join } from "node:path";
import type { Doubt } from "../../report/types.ts";
import { groupBy } from "../../../base/group-by.ts";
import type {
  DistinctFailure,
  ExplorationReport,
  FaultPoint,
} from "../../report/exploration/types.ts";
import { countOf, formatList } from "../../report/text.ts";
import { titlesOf } from "../../report/verdict.ts";
import { type Plan, PLAN_VERSION } from "../../faults/plan.ts";
import { replayCommandOf } from "../saved-run.ts";
import type { Point } from "../strategies/strategy.ts";
import { pointsOf } from "./enumeration.ts";
import { isInShard, type SearchPoint } from "./point.ts";
import type { Failure, State } from "./state.ts";

const MAX_LISTED_POINTS = 3;

/** `directory` is that of the exploration. */
export function reportOf(
  state: State,
  directory: string,
  warnings: readonly string[],
): ExplorationReport {
  const { scope, command, end, elapsedMs, runCount, settings } = state;
  const points = pointsOf(state).filter((point) => isInShard(point, state));
  const failures = state.failures.map((failure) => distinctFailureOf(failure, state, directory));
  const doubts = doubtsOf(points, state);
  const verdict = failures.length > 0 ? "failed" : doubts.length > 0 ? "inconclusive" : "passed";
  return {
    verdict,
    ok: verdict === "passed",
    scope,
    doubts,
    target: state.target,
    unsupportedScenarios: state.unsupportedScenarios,
    skipped: settings.skip ?? [],
    command,
    end,
    depth: settings.depth,
    shard: settings.shard,
    elapsedMs: Math.round(elapsedMs),
    runCount,
    points: points.map((point) => faultPointOf(point, state)),
    failures,
    warnings,
  };
}

export function faultPointOf(point: SearchPoint, { results, failures }: State): FaultPoint {
  const { id, subject, outcome, description, source, faultCount } = point;
  const { state = "untried", note = null, steps = point.steps, signature } = results[id] ?? {};
  const failure = failures.find((each) => each.signature === signature)?.number ?? null;
  return { id, subject, outcome, description, source, faultCount, steps, state, failure, note };
}

export function distinctFailureOf(
  failure: Failure,
  { results }: State,
  directory: string,
): DistinctFailure {
  const { number, findings, events, replays, foundAfterMs, played, shrinking } = failure;
  const replay = replayCommandOf(join(directory, failurePathOf(number)));
  const flags = failure.confirmationFlags ?? null;
  return {
    number,
    title: titlesOf(findings),
    findings,
    plan: planOf(played),
    events,
    isShrunk: shrinking === "minimal",
    replays,
    // A new failure is announced before its point has got its result.
    points: [
      ...new Set([
        ...played.slice(-1).map(({ id }) => id),
        ...Object.keys(results).filter((id) => results[id]?.signature === failure.signature),
      ]),
    ],
    foundAfterMs: Math.round(foundAfterMs),
    directory: failurePathOf(number),
    replay,
    ...(flags !== null && { replayOnKafka: `${replay} ${flags}` }),
  };
}

/** Returns the plan that plays these points in a row. */
export function planOf(played: readonly Point[]): Plan {
  return { version: PLAN_VERSION, catchUp: true, steps: played.flatMap(({ steps }) => steps) };
}

/** Returns the directory of a failure's saved run, relative to that of its exploration. */
export function failurePathOf(number: number): string {
  return `failures/${number}`;
}

function doubtsOf(points: readonly SearchPoint[], state: State): Doubt[] {
  const { results, survey, doubts, end, settings } = state;
  if (doubts.length > 0 || end === "failed-without-faults") return [...doubts];
  if (survey === null)
    return [
      {
        reason: "The exploration ended during the run without faults.",
        remedy: "Run the same command again.",
      },
    ];
  const byState = groupBy(points, ({ id }) => results[id]?.state ?? "untried");
  // A note says why a scenario had nothing to test.
  const missed = (byState.get("not-reached") ?? []).filter(
    ({ id, isRequired }) => isRequired && results[id]?.note === null,
  );
  const hasMissedAll =
    settings.shard === null && [...byState.keys()].every((each) => each === "not-reached");
  return [
    ...doubtUntried(byState.get("untried"), points.length, end),
    ...doubtInconclusive(byState.get("inconclusive"), results),
    ...doubtMissed(missed, hasMissedAll),
    ...(byState.has("untried") || hasMissedAll ? [] : doubtUnmatched(points, state)),
  ];
}

/** A name in the option `faults` must have hit. One shard cannot tell, because its points may be in another. */
function doubtUnmatched(
  points: readonly SearchPoint[],
  { settings: { names, shard }, results }: State,
): Doubt[] {
  const hit = points.filter(({ id }) => results[id]?.state !== "not-reached");
  const unmatched = (names ?? []).filter(
    (name) => !hit.some(({ outcome, traits }) => name === outcome || name === traits?.api),
  );
  if (unmatched.length === 0 || shard !== null) return [];
  return [
    {
      reason: `No point for ${unmatched.join(", ")} hit the application.`,
      remedy:
        "Name only the APIs that it uses in --faults, and the outcomes and scenarios that apply to them.",
    },
  ];
}

function doubtUntried(
  untried: readonly SearchPoint[] | undefined,
  total: number,
  end: State["end"],
): Doubt[] {
  if (untried === undefined) return [];
  const reason = `${untried.length} of ${countOf(total, "point")} were not tried${end === "budget" ? " within the budget" : ""}.`;
  if (end === "bail") return [{ reason, remedy: "Leave out --bail to try them too." }];
  const alternative = untried.every(({ faultCount }) => faultCount === 2)
    ? "Only pairs of faults are left, which --depth 1 leaves out."
    : "A higher --budget, more --jobs or --shard get further in one call.";
  return [{ reason, remedy: `Run the same command again to continue. ${alternative}` }];
}

/** Returns one doubt for each distinct reason. */
function doubtInconclusive(
  points: readonly SearchPoint[] | undefined,
  results: State["results"],
): Doubt[] {
  return Array.from(
    groupBy(points ?? [], ({ id }) => results[id]?.doubt?.remedy),
    ([remedy = "", group]) => ({
      reason: `Harm is neither shown nor ruled out at ${idsOf(group)}. ${results[group[0].id]?.doubt?.reason ?? ""}`,
      remedy,
    }),
  );
}

function doubtMissed(missed: readonly SearchPoint[], hasMissedAll: boolean): Doubt[] {
  if (missed.length === 0 && !hasMissedAll) return [];
  return [
    {
      reason: hasMissedAll
        ? "No fault hit the application."
        : `These faults never hit the application: ${idsOf(missed)}.`,
      remedy:
        "Supply steady input with --feed, run a short command again and again with --repeat, or choose other points with --faults.",
    },
  ];
}

function idsOf(points: readonly SearchPoint[]): string {
  return formatList(
    points.map(({ id }) => `"${id}"`),
    MAX_LISTED_POINTS,
  );
}

// Derives the report of an exploration from its state.
import { join } from "node:path";
import { must } from "../../../base/assert.ts";
import type {
  DistinctFailure,
  ExplorationDetails,
  FaultPoint,
} from "../../../audit/report/model/exploration.ts";
import { atPoints, doubtUntried } from "../../../audit/report/exploration/doubts.ts";
import { describeDoubt } from "../../../audit/report/findings/doubts.ts";
import type { Doubt } from "../../../audit/report/model/types.ts";
import { knownIn, titlesOf } from "../../../audit/report/summary/verdict.ts";
import { type Plan, PLAN_VERSION } from "../../../faults/model/plan.ts";
import { replayCommandOf } from "../../../audit/report/text/command.ts";
import type { Point } from "../strategies/strategy.ts";
import { pointsOf } from "./enumeration.ts";
import { isInShard, type SearchPoint, stateOf } from "./point.ts";
import type { Failure, State } from "./state.ts";
import { combine, withRisks } from "../../../audit/report/combine.ts";
import type { RunReport } from "../../../audit/report/model/reporter.ts";
import { withRunWarnings } from "../../../audit/report/findings/warnings.ts";

/** `directory` is that of the exploration. */
export function reportOf(
  state: State,
  directory: string,
  warnings: readonly string[],
): RunReport & { readonly exploration: ExplorationDetails } {
  const { total, end, elapsedMs, runCount, settings } = state;
  const points = pointsOf(state).filter((point) => isInShard(point, state));
  const failures = state.failures.map((failure) => distinctFailureOf(failure, state, directory));
  // An application that cannot be explored has no points to doubt.
  const doubts =
    state.doubts.length > 0 || end === "failed-without-faults"
      ? state.doubts
      : doubtsOf(points, state);
  return withRisks({
    ...withRunWarnings(total, warnings),
    findings: [...failures.flatMap(({ findings }) => findings), ...total.findings],
    doubts,
    run: {
      ...total.run,
      seed: settings.seed,
      faults: [...new Set(pointsOf(state).map(({ outcome }) => outcome))],
      shard: settings.shard ?? undefined,
      isInterrupted: end === "interrupted",
    },
    exploration: {
      end,
      depth: settings.depth,
      elapsedMs: Math.round(elapsedMs),
      runCount,
      points: points.map((point) => faultPointOf(point, state)),
      failures,
    },
  });
}

/** Returns `State.total` after one more trial. It keeps one finding for each cause that is no error, so that it stays small. */
export function totalAfter({ total, survey }: State, report: RunReport): RunReport {
  const added = {
    ...report,
    doubts: [],
    findings: report.ok ? report.findings : knownIn(report),
    warnings: report.warnings.filter(({ code }) => code !== "run"),
    coverage: report.coverage && { ...report.coverage, missed: [] },
  };
  const sum = combine(survey === null ? [added] : [total, added]);
  const byCause = Map.groupBy(sum.findings, ({ kind, causeCode, knownReason }) =>
    [kind, causeCode, knownReason].join(),
  );
  const findings = Array.from(byCause.values(), (same) => ({
    ...same[0],
    count: same.reduce((count, each) => count + each.count, 0),
  }));
  const { command, exitStatus } = survey === null ? report.run : total.run;
  return { ...sum, findings, run: { ...total.run, command, exitStatus } };
}

export function faultPointOf(point: SearchPoint, exploration: State): FaultPoint {
  const { id, subject, outcome, description, source, faultCount } = point;
  const { note = null, steps = point.steps, signature } = exploration.results[id] ?? {};
  const state = stateOf(point, exploration);
  const failure = exploration.failures.find((each) => each.signature === signature);
  return {
    id,
    subject,
    outcome,
    description,
    source,
    faultCount,
    steps,
    state,
    failure: failure?.number ?? null,
    // Shrinking cannot tell which of the earlier points a rare failure needs.
    note: failure !== undefined && isRare(failure) ? null : note,
  };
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
    name: `Failure ${number}`,
    title: titlesOf(findings),
    findings,
    plan: planOf(played),
    events,
    isShrunk: shrinking === "minimal",
    replays,
    isRare: isRare(failure),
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

function isRare({ replays }: Failure): boolean {
  return replays.count > 0 && replays.failed === 0;
}

/** Returns the plan that plays these points in a row. */
export function planOf(played: readonly Point[]): Plan {
  return { version: PLAN_VERSION, catchUp: true, steps: played.flatMap(({ steps }) => steps) };
}

/** Returns the directory of a failure's saved run, relative to that of its exploration. */
export function failurePathOf(number: number): string {
  return `failures/${number}`;
}

/** Returns the reasons why the results of the points do not support a pass. */
function doubtsOf(points: readonly SearchPoint[], state: State): Doubt[] {
  const { results, survey, end, settings } = state;
  if (survey === null) return [doubtUntried({ count: 0, total: null, end, areAllPairs: false })];
  const byState = Map.groupBy(points, (point) => stateOf(point, state));
  if (settings.shard === null && [...byState.keys()].every((each) => each === "not-reached"))
    return [describeDoubt({ code: "no-fault-hit" })];
  const doubts: Doubt[] = [];
  const untried = byState.get("untried");
  if (untried !== undefined) {
    const count = untried.length;
    const total = points.length;
    const areAllPairs = untried.every(({ faultCount }) => faultCount === 2);
    doubts.push(doubtUntried({ count, total, end, areAllPairs }));
  }
  const inconclusive = byState.get("inconclusive") ?? [];
  for (const group of Map.groupBy(inconclusive, ({ id }) => results[id]?.doubt?.code).values()) {
    const doubt = must(results[group[0].id]?.doubt, "an inconclusive point has a doubt");
    doubts.push(
      atPoints(
        doubt,
        group.map(({ id }) => id),
      ),
    );
  }
  // A note says why a scenario had nothing to test.
  const missed = (byState.get("not-reached") ?? []).flatMap(({ id, isRequired }) =>
    isRequired && results[id]?.note === null ? `"${id}"` : [],
  );
  const names = [...missed, ...(untried === undefined ? unmatchedNamesOf(points, state) : [])];
  if (names.length > 0) doubts.push(describeDoubt({ code: "fault-missed", names }));
  return doubts;
}

/** A name in the option `faults` must have hit. One shard cannot tell, because its points may be in another. */
function unmatchedNamesOf(
  points: readonly SearchPoint[],
  { settings: { names, shard }, results }: State,
): string[] {
  if (names === null || shard !== null) return [];
  const hit = points.filter(({ id }) => results[id]?.state !== "not-reached");
  return names.filter(
    (name) => !hit.some(({ outcome, traits }) => name === outcome || name === traits?.api),
  );
}

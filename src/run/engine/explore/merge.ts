import { join } from "node:path";
import { must } from "../../../base/assert.ts";
import type { PointState } from "../../../audit/report/model/exploration.ts";
import { ExplorationDirectory } from "./directory.ts";
import { pointsOf } from "./enumeration.ts";
import { failurePathOf, reportOf } from "./report.ts";
import { initialState, type State } from "./state.ts";
import { mergeTraits, type Survey } from "./survey.ts";
import { combine, doubtMissingShards } from "../../../audit/report/combine.ts";
import type { RunReport } from "../../../audit/report/model/reporter.ts";

/** If two shards have a result for one point, the state that comes first here wins. */
const PRECEDENCE: readonly PointState[] = [
  "failed",
  "inconclusive",
  "known",
  "survived",
  "not-reached",
  "untried",
];

/** Combines the shards of an exploration into one that can be resumed. */
export async function mergeExplorations(
  shards: readonly { readonly path: string; readonly state: State }[],
  destination: string,
  doubts: State["doubts"],
): Promise<RunReport> {
  const merged = mergeStates(shards.map(({ state }) => state));
  merged.doubts = [...merged.doubts, ...doubts];
  const directory = new ExplorationDirectory(destination);
  await directory.reset(initialState(merged.fingerprint, merged.settings, merged.total));
  for (const { path, state } of shards) {
    for (const failure of state.failures) {
      if (merged.failures.some(({ signature }) => signature === failure.signature)) continue;
      const number = merged.failures.length + 1;
      merged.failures.push({ ...failure, number });
      await directory.keepAsFailure(join(path, failurePathOf(failure.number)), number);
    }
  }
  await directory.save(merged, []);
  return reportOf(merged, destination, []);
}

/** Combines everything but the failures, whose saved runs must be copied. */
export function mergeStates(states: readonly State[]): State {
  const first = must(states[0], "there is at least one shard");
  const missing = doubtMissingShards(states.flatMap(({ settings }) => settings.shard ?? []));
  const merged: State = {
    ...first,
    settings: { ...first.settings, shard: null },
    total: { ...combine(states.map(({ total }) => total)), run: first.total.run },
    survey: mergeSurveys(states.flatMap(({ survey }) => survey ?? [])),
    results: {},
    failures: [],
    doubts: [
      ...missing,
      ...distinctBy(
        states.flatMap(({ doubts }) => doubts),
        ({ reason }) => reason,
      ),
    ],
    elapsedMs: Math.max(...states.map(({ elapsedMs }) => elapsedMs)),
    runCount: states.reduce((sum, { runCount }) => sum + runCount, 0),
  };
  const all = states.flatMap(({ results }) => Object.entries(results));
  for (const [id, entries] of Map.groupBy(all, ([each]) => each)) {
    const results = entries
      .map(([, result]) => result)
      .sort((a, b) => PRECEDENCE.indexOf(a.state) - PRECEDENCE.indexOf(b.state));
    const provoked = distinctBy(
      results.flatMap((each) => each.provoked),
      ({ api }) => api,
    );
    merged.results[id] = { ...must(results[0], "a group is not empty"), provoked };
  }
  const isComplete =
    missing.length === 0 &&
    pointsOf(merged).every(({ id }) => (merged.results[id]?.state ?? "untried") !== "untried");
  merged.end =
    states.find(({ end }) => end !== "complete")?.end ?? (isComplete ? "complete" : "interrupted");
  return merged;
}

/** Each shard has surveyed the application by itself. A request that only some have seen stays partly untried. */
function mergeSurveys(surveys: readonly Survey[]): Survey | null {
  const [first] = surveys;
  if (first === undefined) return null;
  const steady = Map.groupBy(
    surveys.flatMap((each) => each.steady),
    ({ traits, topic, group }) => [traits.api, topic, group].join(),
  );
  return {
    ...first,
    steady: Array.from(steady.values(), (all) => ({
      ...all[0],
      traits: all.map(({ traits }) => traits).reduce(mergeTraits),
    })),
    atFirstStart: distinctBy(
      surveys.flatMap((each) => each.atFirstStart),
      ({ api }) => api,
    ),
    atShutdown: distinctBy(
      surveys.flatMap((each) => each.atShutdown),
      ({ api }) => api,
    ),
    scenarios: distinctBy(
      surveys.flatMap((each) => each.scenarios),
      ({ name, topic, endpoint, operation, process, outageMs }) =>
        [name, topic, endpoint, operation, process, outageMs].join(),
    ),
  };
}

function distinctBy<T>(items: readonly T[], keyOf: (item: T) => string): T[] {
  return Array.from(Map.groupBy(items, keyOf).values(), ([first]) => first);
}

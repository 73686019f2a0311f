import { existsSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../../base/assert.ts";
import { groupBy } from "../../../base/group-by.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { ExplorationReport, PointState } from "../../report/exploration/types.ts";
import { describeRemark } from "../../report/exploration/doubts.ts";
import { mergeBreakages } from "../../report/scope.ts";
import { ExplorationDirectory } from "./directory.ts";
import { pointsOf } from "./enumeration.ts";
import { failurePathOf, reportOf } from "./report.ts";
import { initialState, type State } from "./state.ts";
import { mergeTraits, type Survey } from "./survey.ts";

/** If two shards have a result for one point, the state that comes first here wins. */
const PRECEDENCE: readonly PointState[] = [
  "failed",
  "inconclusive",
  "survived",
  "not-reached",
  "untried",
];

/** Combines the shards of an exploration into one that can be resumed. src/index.ts documents it. */
export async function mergeExplorations(
  directories: readonly string[],
  destination: string,
): Promise<ExplorationReport> {
  const shards = directories.map((path) => ({
    path,
    state: new ExplorationDirectory(path).readState(
      "Pass the directories of `holdfast explore` (its --report).",
    ),
  }));
  const [first] = shards;
  if (first === undefined)
    throw invalid("There is nothing to merge. Pass the directories of the shards.");
  // A shard learns the version of an Apache Kafka installation only in its first run.
  const surveyed = shards.find(({ state }) => state.survey !== null) ?? first;
  for (const { path, state } of shards) {
    if (state.survey !== null && state.target.name !== surveyed.state.target.name)
      throw invalid(
        `${path} was explored on ${state.target.name}, but ${surveyed.path} on ${surveyed.state.target.name}. Give all shards the same target.`,
      );
    if (isSameDirectory(path, destination))
      throw invalid(
        `The merge would overwrite the shard in ${path}. Choose another directory with --report.`,
      );
    if (identityOf(state) !== identityOf(first.state))
      throw invalid(
        `${path} and ${first.path} were explored with different options. Give all shards the same options, except for --shard.`,
      );
  }
  const merged = mergeStates(shards.map(({ state }) => state));
  const directory = new ExplorationDirectory(destination);
  await directory.checkUnused();
  await directory.reset(initialState(merged.fingerprint, merged.settings, merged));
  for (const { path, state } of shards) {
    for (const failure of state.failures) {
      if (merged.failures.some(({ signature }) => signature === failure.signature)) continue;
      const number = merged.failures.length + 1;
      merged.failures.push({ ...failure, number });
      await directory.keepAsFailure(join(path, failurePathOf(failure.number)), number);
    }
  }
  const warnings = missingShardsOf(shards.map(({ state }) => state)).map((shard) =>
    describeRemark({ code: "shard-missing", shard }),
  );
  await directory.save(merged, warnings);
  await directory.release();
  return reportOf(merged, destination, warnings);
}

/** Combines everything but the failures, whose saved runs must be copied. */
export function mergeStates(states: readonly State[]): State {
  const first = must(states[0], "there is at least one shard");
  const merged: State = {
    ...first,
    settings: { ...first.settings, shard: null },
    target: (states.find(({ survey }) => survey !== null) ?? first).target,
    survey: mergeSurveys(states.flatMap(({ survey }) => survey ?? [])),
    breakage: mergeBreakages(states.flatMap(({ breakage }) => breakage ?? [])),
    results: {},
    failures: [],
    doubts: states.find(({ doubts }) => doubts.length > 0)?.doubts ?? [],
    elapsedMs: Math.max(...states.map(({ elapsedMs }) => elapsedMs)),
    runCount: states.reduce((sum, { runCount }) => sum + runCount, 0),
  };
  const all = states.flatMap(({ results }) => Object.entries(results));
  for (const [id, entries] of groupBy(all, ([each]) => each)) {
    const results = entries
      .map(([, result]) => result)
      .sort((a, b) => PRECEDENCE.indexOf(a.state) - PRECEDENCE.indexOf(b.state));
    const provoked = distinctBy(
      results.flatMap((each) => each.provoked),
      ({ api }) => api,
    );
    merged.results[id] = { ...must(results[0], "a group is not empty"), provoked };
  }
  const isComplete = pointsOf(merged).every(
    ({ id }) => (merged.results[id]?.state ?? "untried") !== "untried",
  );
  merged.end =
    states.find(({ end }) => end !== "complete")?.end ?? (isComplete ? "complete" : "interrupted");
  return merged;
}

/** Each shard has surveyed the application by itself. A request that only some have seen stays partly untried. */
function mergeSurveys(surveys: readonly Survey[]): Survey | null {
  const [first] = surveys;
  if (first === undefined) return null;
  const steady = groupBy(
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
      ({ name, topic, endpoint, operation, process }) =>
        [name, topic, endpoint, operation, process].join(),
    ),
  };
}

function distinctBy<T>(items: readonly T[], keyOf: (item: T) => string): T[] {
  return Array.from(groupBy(items, keyOf).values(), ([first]) => first);
}

/** Builds differ from machine to machine, so the hashes of files do not count. */
function identityOf({ fingerprint, settings: { depth, names } }: State): string {
  return JSON.stringify([fingerprint.options, depth, names]);
}

function missingShardsOf(states: readonly State[]): string[] {
  const count = states[0]?.settings.shard?.count ?? 0;
  return Array.from({ length: count }, (_, index) => index + 1)
    .filter(
      (index) =>
        !states.some(
          ({ settings: { shard } }) =>
            shard === null || (shard.index === index && shard.count === count),
        ),
    )
    .map((index) => `${index}/${count}`);
}

function isSameDirectory(a: string, b: string): boolean {
  return existsSync(b) && realpathSync(a) === realpathSync(b);
}

function invalid(message: string): ClusterError {
  return new ClusterError("INVALID_ARGUMENT", message);
}

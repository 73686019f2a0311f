// Combines the shards of a run or of an exploration.
import { existsSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { must } from "../../../base/assert.ts";
import { ClusterError } from "../../../client/errors.ts";
import { doubtMissingShards } from "../../../audit/report/combine.ts";
import { reportPathsOf, writeReports } from "../../../audit/report/formats/files.ts";
import type { Part, RunReport, Shard } from "../../../audit/report/model/reporter.ts";
import type { Doubt } from "../../../audit/report/model/types.ts";
import { ExplorationDirectory } from "./directory.ts";
import { mergeExplorations } from "./merge.ts";
import { partOf, reportOfParts } from "../jobs/parts.ts";
import { withReportDirectory } from "../saved/report-directory.ts";
import {
  clearDirectory,
  copyRun,
  partPathOf,
  partsIn,
  readReport,
  STATE_FILE,
} from "../saved/run-directory.ts";
import { readSavedRun } from "../saved/saved-run.ts";

/** Resolves with the report of the whole, which it saves in `destination`. src/index.ts documents it. */
export async function merge(
  directories: readonly string[],
  destination: string,
): Promise<RunReport> {
  const saved = directories.filter(hasResult);
  const unfinished = directories.filter((path) => !saved.includes(path));
  const [first] = saved;
  if (first === undefined)
    throw invalid("There is no report to merge. Pass the --report directories of the shards.");
  const overwritten = directories.find((path) => isSameDirectory(path, destination));
  if (overwritten !== undefined)
    throw invalid(
      `The merge would overwrite the shard in ${overwritten}. Choose another directory with --report.`,
    );
  if (!(await new ExplorationDirectory(first).hasState()))
    return await withReportDirectory(destination, () => mergeRuns(saved, unfinished, destination));
  const remedy = "Pass the directories of `holdfast explore` (its --report), or explore again.";
  const shards = saved.map((path) => ({
    path,
    state: new ExplorationDirectory(path).readState(remedy),
  }));
  // Builds differ from machine to machine, so the hashes of files do not count.
  checkAlike(shards, ({ state: { fingerprint, settings } }) => ({
    "their options": fingerprint.options,
    depth: settings.depth,
    faults: settings.names,
    "the number of shards": settings.shard?.count,
  }));
  checkDistinct(shards.map(({ path, state }) => ({ path, shard: state.settings.shard })));
  // A shard learns the version of an Apache Kafka installation only in its first run.
  checkAlike(
    shards.filter(({ state }) => state.survey !== null),
    ({ state }) => ({ target: state.total.target.name }),
  );
  return await withReportDirectory(destination, () =>
    mergeExplorations(shards, destination, unfinished.map(doubtUnfinished)),
  );
}

async function mergeRuns(
  directories: readonly string[],
  unfinished: readonly string[],
  destination: string,
): Promise<RunReport> {
  const shards = directories.map(readRunShard);
  const sources = shards.flatMap(({ path, report }) =>
    (report.parts ?? []).map(({ directory, scenarios }) => ({
      path: join(path, directory),
      scenarios,
    })),
  );
  const reports = shards.map(({ report }) => report);
  // A job may have seen harm before its shard was killed.
  for (const path of (await Promise.all(unfinished.map(partsIn))).flat().filter(hasResult)) {
    const report = readReport(path);
    reports.push(report);
    sources.push({ path, scenarios: report.run.faults });
  }
  // If the shards have split different lists, a scenario may be in none of them.
  checkAlike(shards, ({ report, shard }) => ({
    "the number of shards": shard.count,
    faults: report.run.faults,
    target: report.target.name,
  }));
  checkAlike(sources, ({ path }) => {
    const { options, omitted } = readSavedRun(path);
    return { ...options, plan: null, "the options that are not saved, such as env": omitted };
  });
  checkDistinct(shards);
  await clearDirectory(destination);
  const parts: Part[] = [];
  for (const [index, { path, scenarios }] of sources.entries()) {
    const copy = join(destination, partPathOf(index + 1));
    if (existsSync(copy))
      throw invalid(
        `The merge would replace ${copy}, which no run has written. Choose another directory with --report.`,
      );
    parts.push(partOf(index + 1, scenarios, await copyRun(path, copy)));
  }
  const { run } = must(reports[0], "there is at least one shard");
  const whole = reportOfParts(reports, {
    run: {
      ...run,
      shard: undefined,
      isInterrupted: reports.some((each) => each.run.isInterrupted),
    },
    parts,
    doubts: [
      ...doubtMissingShards(shards.map(({ shard }) => shard)),
      ...unfinished.map(doubtUnfinished),
    ],
  });
  await writeReports(destination, whole);
  return whole;
}

function readRunShard(path: string): { path: string; report: RunReport; shard: Shard } {
  const report = readReport(path);
  if (report.run.shard !== undefined && report.exploration === undefined)
    return { path, report, shard: report.run.shard };
  throw invalid(
    `${path} holds no shard of a run. Pass the --report directories of holdfast run --shard.`,
  );
}

function checkAlike<T extends { readonly path: string }>(
  [first, ...others]: readonly T[],
  identityOf: (each: T) => Readonly<Record<string, unknown>>,
): void {
  if (first === undefined) return;
  const expected = identityOf(first);
  for (const other of others) {
    const actual = identityOf(other);
    const name = Object.keys({ ...expected, ...actual }).find(
      (key) => !isDeepStrictEqual(actual[key], expected[key]),
    );
    if (name === undefined) continue;
    throw invalid(
      `${other.path} and ${first.path} differ in ${name}. Give all shards the same options, except for the I of --shard I/N.`,
    );
  }
}

function checkDistinct(shards: readonly { path: string; shard: Shard | null }[]): void {
  for (const [at, { path, shard }] of shards.entries()) {
    const same = shards.slice(0, at).find((each) => each.shard?.index === shard?.index);
    if (shard !== null && same !== undefined)
      throw invalid(
        `${same.path} and ${path} both hold shard ${shard.index}/${shard.count}. Pass each shard once.`,
      );
  }
}

function hasResult(path: string): boolean {
  return existsSync(reportPathsOf(path).json) || existsSync(join(path, STATE_FILE));
}

function doubtUnfinished(path: string): Doubt {
  return { reason: `${path} has no report.`, remedy: "Run that shard again, or correct the path." };
}

function isSameDirectory(a: string, b: string): boolean {
  return existsSync(a) && existsSync(b) && realpathSync(a) === realpathSync(b);
}

function invalid(message: string): ClusterError {
  return new ClusterError("INVALID_ARGUMENT", message);
}

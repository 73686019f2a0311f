// Combines the shards of a run or of an exploration.
import { existsSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { must } from "../../../base/assert.ts";
import { ClusterError } from "../../../client/errors.ts";
import { doubtMissingShards } from "../../report/combine.ts";
import { writeReports } from "../../report/files.ts";
import type { Part, RunReport } from "../../report/reporter.ts";
import { ExplorationDirectory } from "./directory.ts";
import { mergeExplorations } from "./merge.ts";
import { partOf, reportOfParts } from "../parts.ts";
import { clearDirectory, copyRun, partPathOf, readReport, readSavedRun } from "../saved-run.ts";

/** Resolves with the report of the whole, which it saves in `destination`. src/index.ts documents it. */
export async function merge(
  directories: readonly string[],
  destination: string,
): Promise<RunReport> {
  const [first] = directories;
  if (first === undefined)
    throw invalid("There is nothing to merge. Pass the directories of the shards.");
  const overwritten = directories.find((path) => isSameDirectory(path, destination));
  if (overwritten !== undefined)
    throw invalid(
      `The merge would overwrite the shard in ${overwritten}. Choose another directory with --report.`,
    );
  if (!(await new ExplorationDirectory(first).hasState()))
    return await mergeRuns(directories, destination);
  const remedy = "Pass the directories of `holdfast explore` (its --report), or explore again.";
  const shards = directories.map((path) => ({
    path,
    state: new ExplorationDirectory(path).readState(remedy),
  }));
  // Builds differ from machine to machine, so the hashes of files do not count.
  checkAlike(shards, ({ state: { fingerprint, settings } }) => [
    fingerprint.options,
    settings.depth,
    settings.names,
    settings.shard?.count,
  ]);
  // A shard learns the version of an Apache Kafka installation only in its first run.
  checkAlike(
    shards.filter(({ state }) => state.survey !== null),
    ({ state }) => state.total.target.name,
  );
  return await mergeExplorations(shards, destination);
}

async function mergeRuns(directories: readonly string[], destination: string): Promise<RunReport> {
  const shards = directories.map((path) => {
    const report = readReport(path);
    if (report.run.shard !== undefined && report.exploration === undefined)
      return { path, report, shard: report.run.shard };
    throw invalid(
      `${path} holds no shard of a run. Pass the --report directories of holdfast run --shard.`,
    );
  });
  const sources = shards.flatMap(({ path, report }) =>
    (report.parts ?? []).map(({ directory, scenarios }) => ({
      path: join(path, directory),
      scenarios,
    })),
  );
  // Shards of different lists would leave out the scenarios between them.
  checkAlike(shards, ({ report, shard }) => [shard.count, report.run.faults, report.target.name]);
  checkAlike(sources, ({ path }) => ({ ...readSavedRun(path).options, plan: null }));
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
  const reports = shards.map(({ report }) => report);
  const { run } = must(reports[0], "there is at least one shard");
  const whole = reportOfParts(reports, {
    run: {
      ...run,
      shard: undefined,
      isInterrupted: reports.some((each) => each.run.isInterrupted),
    },
    parts,
    doubts: doubtMissingShards(shards.map(({ shard }) => shard)),
  });
  await writeReports(destination, whole);
  return whole;
}

function checkAlike<T extends { readonly path: string }>(
  [first, ...others]: readonly T[],
  identityOf: (each: T) => unknown,
): void {
  if (first === undefined) return;
  const other = others.find((each) => !isDeepStrictEqual(identityOf(each), identityOf(first)));
  if (other === undefined) return;
  throw invalid(
    `${other.path} and ${first.path} have different options or targets. Give all shards the same ones, except for the I of --shard I/N.`,
  );
}

function isSameDirectory(a: string, b: string): boolean {
  return existsSync(a) && existsSync(b) && realpathSync(a) === realpathSync(b);
}

function invalid(message: string): ClusterError {
  return new ClusterError("INVALID_ARGUMENT", message);
}

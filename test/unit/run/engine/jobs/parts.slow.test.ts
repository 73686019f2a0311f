// A run in several jobs or shards, with a model of a trial in place of the cluster and the application.
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import { ExplorationDirectory } from "../../../../../src/run/engine/explore/directory.ts";
import { merge } from "../../../../../src/run/engine/explore/shards.ts";
import type { RunOptions } from "../../../../../src/run/engine/options/options.ts";
import { playParts, split } from "../../../../../src/run/engine/jobs/parts.ts";
import { Reporters } from "../../../../../src/run/engine/trial/reporters.ts";
import { clearDirectory, RunDirectory } from "../../../../../src/run/engine/saved/run-directory.ts";
import { openSavedEvidence } from "../../../../../src/run/engine/saved/saved-audit.ts";
import { readSavedRun } from "../../../../../src/run/engine/saved/saved-run.ts";
import type { SchedulerDependencies } from "../../../../../src/run/engine/jobs/scheduler.ts";
import { reportersOf } from "../../../../../src/run/engine/trial/trial.ts";
import { stepNameOf } from "../../../../../src/faults/target-limits.ts";
import {
  doubtDependencies,
  withMissed,
} from "../../../../../src/audit/checks/applications/dependency-use.ts";
import { describeDoubt } from "../../../../../src/audit/report/findings/doubts.ts";
import { writeReports } from "../../../../../src/audit/report/formats/files.ts";
import { renderHtml } from "../../../../../src/audit/report/html/html.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { temporaryFolder } from "../../../../e2e/run/support.ts";
import { auditReport, LOST, poison, RUN } from "../../../../support/audit-reports.ts";
import { exploreModel } from "../explore/support.ts";

const FAULTS = ["lost-ack", "leader-move", "throttling"];
const NO_COVERAGE = { hit: [], missed: [], untested: [], skipped: [] };
const IDLE = { coverage: NO_COVERAGE, doubts: [describeDoubt({ code: "no-fault-hit" })] };
const MISSED = { doubts: [describeDoubt({ code: "fault-missed", names: ["lost-ack"] })] };
const HARMED = { findings: [LOST] };

/** Plays one job for each result. */
async function play(results: readonly (Partial<AuditReport> | Error)[], options: RunOptions = {}) {
  const path = temporaryFolder();
  const trial: SchedulerDependencies["trial"] = async (config, { strategy }) => {
    const result = results[Number(config.application.env["HOLDFAST_JOB"]) - 1];
    if (result instanceof Error) throw result;
    const coverage = { ...NO_COVERAGE, hit: strategy.named.map(stepNameOf) };
    const report = {
      ...auditReport({ coverage, ...result }),
      run: { ...RUN, replay: "replay a", replayOnKafka: "replay a --target kafka" },
    };
    await (await RunDirectory.prepare(config.reportPath!, config)).save({ version: 1, steps: [] });
    await reportersOf(config).end(report);
    return { report, capabilities: [] };
  };
  const config = configOf({ command: ["app"], jobs: results.length, report: path, ...options });
  const schedule = { kind: "rounds", names: options.faults ?? FAULTS, seed: 1 } as const;
  const report = await playParts(
    { trial, reporters: new Reporters(config.reporters) },
    config,
    schedule,
  );
  await writeReports(path, report);
  return { path, report };
}

async function playShard(
  index: number,
  result: Partial<AuditReport> = {},
  options: RunOptions = {},
) {
  return (await play([result], { shard: { index, count: 2 }, ...options })).path;
}

test("each item is in exactly one part, whatever the number of jobs in each shard", () => {
  for (const list of [[], [1], [1, 2, 3, 4, 5, 6, 7]]) {
    for (const counts of [[1], [3], [2, 1, 4]]) {
      const shards = counts.map((jobs, at) =>
        split(list, jobs, { index: at + 1, count: counts.length }),
      );
      expect(shards.flat(2).sort((a, b) => a - b)).toEqual(list);
    }
  }
});

test.for([
  ["both pass", "passed", {}, {}],
  ["one has seen harm", "failed", MISSED, HARMED],
  ["one has missed a step", "inconclusive", {}, MISSED],
  ["no step applies to one", "passed", IDLE, {}],
  ["no step applies to either", "inconclusive", IDLE, IDLE],
] as const)("if %s, two jobs and two shards are %s", async ([, verdict, first, second]) => {
  const shards = [await playShard(1, first), await playShard(2, second)];
  expect((await play([first, second])).report.verdict).toBe(verdict);
  expect((await merge(shards, temporaryFolder())).verdict).toBe(verdict);
});

test("a job that breaks prevents a pass, and hides no harm", async () => {
  const error = new Error("No space left on device");
  expect((await play([{}, error])).report.doubts).toMatchObject([{ code: "run-broke" }]);
  expect((await play([error, HARMED])).report.verdict).toBe("failed");
  await expect(play([error, error])).rejects.toBe(error);
});

test("an error after the audit prevents a pass, and hides no harm", async () => {
  const reporters = [{ onRun: () => ({ onEnd: () => Promise.reject(new Error("Disk full")) }) }];
  expect((await play([{}, HARMED], { reporters })).report.verdict).toBe("failed");
  expect((await play([{}, {}], { reporters })).report.doubts).toMatchObject([
    { code: "run-broke", reason: "A job broke after its audit: Disk full" },
  ]);
});

test.for([
  ["unused", false, "spared", "passed"],
  ["unused", false, "unused", "inconclusive"],
  ["spared", true, "broken", "passed"],
  ["unused", true, "spared", "inconclusive"],
] as const)(
  "a dependency that is %s in one part (needs a fault: %s) and %s in another: %s",
  async ([first, needsFault, second, verdict]) => {
    const partWith = (use: string, mustBreak: boolean) => {
      const dependencies = withMissed(
        { broken: [], spared: [], unused: [], undescribed: [], [use]: ["db"] },
        [{ name: "db", origin: "variable", needsFault: mustBreak }],
      );
      return { dependencies, doubts: doubtDependencies(dependencies).map(describeDoubt) };
    };
    const parts = [partWith(first, needsFault), partWith(second, false)];
    const shards = [await playShard(1, parts[0]), await playShard(2, parts[1])];
    expect((await play(parts)).report.verdict).toBe(verdict);
    expect((await merge(shards, temporaryFolder())).verdict).toBe(verdict);
  },
);

test("the HTML page links each part, and escapes its text", async () => {
  const { report } = await play([{}, HARMED]);
  expect(renderHtml(report)).toMatch(
    /Part 1: passed.*Part 2: failed.*href="parts\/2\/report.html"/s,
  );
  expect(renderHtml(poison(report))).not.toContain("<img");
});

test("a run and an exploration reject each other's directory", async () => {
  const { state } = await exploreModel({}, { faults: ["Heartbeat"] });
  const ofRun = new ExplorationDirectory(await playShard(1));
  await expect(ofRun.reset(state)).rejects.toThrow("it has parts");
  const path = temporaryFolder();
  writeFileSync(join(path, "exploration.json"), "{}");
  await expect(clearDirectory(path)).rejects.toThrow("it holds an exploration");
});

test("a signal that has cut no part short is no interruption", async () => {
  const controller = new AbortController();
  const playing = play([{}, {}], { signal: controller.signal });
  controller.abort();
  expect((await playing).report).toMatchObject({ ok: true, run: { isInterrupted: false } });
});

test("a process is spared only if no part has stopped it", async () => {
  const { report } = await play([
    { coverage: { ...NO_COVERAGE, stoppedProcesses: ["a"], sparedProcesses: ["b", "c"] } },
    { coverage: { ...NO_COVERAGE, stoppedProcesses: ["b"], sparedProcesses: ["a", "c"] } },
  ]);
  expect(report.coverage?.sparedProcesses).toEqual(["c"]);
});

describe("a merge", () => {
  test("has every scenario once, and keeps the saved runs", async () => {
    const path = temporaryFolder();
    const { parts } = await merge([await playShard(1), await playShard(2, HARMED)], path);
    expect(parts?.map(({ hit }) => hit)).toEqual([["lost-ack", "throttling"], ["leader-move"]]);
    expect(parts?.[1]?.replayOnKafka).toBe(`holdfast replay ${path}/parts/2 --target kafka`);
    expect(readSavedRun(join(path, "parts/2")).errorKinds).toEqual(["lost"]);
    for (const read of [readSavedRun, openSavedEvidence])
      expect(() => read(path)).toThrow(
        `Pass one of them: ${path}/parts/1, ${path}/parts/2 (failed)`,
      );
  });

  test("does not pass without all shards", async () => {
    expect(await merge([await playShard(1)], temporaryFolder())).toMatchObject({
      verdict: "inconclusive",
      doubts: [{ reason: "These shards are missing: 2/2." }],
    });
  });

  test.for([
    ["neither shard", "inconclusive", {}, {}],
    ["the other shard", "failed", {}, HARMED],
    ["a finished part of it", "failed", HARMED, {}],
  ] as const)("with a killed shard and harm in %s is %s", async ([, verdict, first, second]) => {
    const killed = await playShard(1, first);
    rmSync(join(killed, "report.json"));
    expect(await merge([killed, await playShard(2, second)], temporaryFolder())).toMatchObject({
      verdict,
      doubts: [
        { reason: "These shards are missing: 1/2." },
        { reason: `${killed} has no report.` },
      ],
    });
  });

  test.for<[RunOptions, string]>([
    [{ faults: FAULTS.toReversed() }, "differ in faults"],
    [{ shard: { index: 2, count: 3 } }, "differ in the number of shards"],
    [{ command: ["other"] }, "differ in command"],
    [{ env: { ACKS: "1" } }, "differ in the options that are not saved"],
    [{ shard: { index: 1, count: 2 } }, "both hold shard 1/2"],
  ])("rejects a shard with %o", async ([options, message]) => {
    const shards = [await playShard(1), await playShard(2, {}, options)];
    await expect(merge(shards, temporaryFolder())).rejects.toThrow(message);
  });

  test("rejects an exploration of an earlier format", async () => {
    const path = temporaryFolder();
    writeFileSync(join(path, "exploration.json"), '{"format":"holdfast-exploration","version":3}');
    await expect(merge([path], temporaryFolder())).rejects.toThrow("another release of Holdfast");
  });
});

test("the next run removes the parts, but not the user's own files", async () => {
  const { path } = await play([{}, {}]);
  mkdirSync(join(path, "parts/3"));
  for (const name of ["parts/1/notes", "parts/3/run.json"]) writeFileSync(join(path, name), "{}");
  await clearDirectory(path);
  expect(readdirSync(join(path, "parts"), { recursive: true }).toSorted()).toEqual([
    "1",
    "1/notes",
    "3",
    "3/run.json",
  ]);
});

test("the next run keeps a part that the user has renamed", async () => {
  const { path } = await play([{}, HARMED]);
  renameSync(join(path, "parts/2"), join(path, "parts/bug-17"));
  await clearDirectory(path);
  expect(readSavedRun(join(path, "parts/bug-17")).errorKinds).toEqual(["lost"]);
});

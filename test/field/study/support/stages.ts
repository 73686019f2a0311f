// The stages of the study that run a program. Each compares every run with the truth.
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import type { RunOptions } from "../../../../src/index.ts";
import { POINT_STATES } from "../../../../src/harness/report/exploration/types.ts";
import { holdfast } from "../../support/library.ts";
import { describeReplay, replay, type ReplayTarget } from "../../support/replay.ts";
import { type CheckedRun, runChecked, TruthReporter } from "../../support/truth-reporter.ts";
import type { Study } from "../../support/study.ts";
import { ACCEPTED_LOG } from "../../support/servers.ts";
import { inWorkspace } from "../../support/workspace.ts";
import type { Finding, Program } from "./programs.ts";
import { type ExplorationResult, readResult, writeResult } from "./results.ts";

/** Explores a program in one job, and adds the result to its tries. */
export async function explore(study: Study, program: Program, budgetMs: number): Promise<void> {
  const earlier = readResult(program.name, "exploration") ?? [];
  const folder = folderOf(study, program, `exploration-${earlier.length + 1}`);
  const disagreements: string[] = [];
  const log = (sentence: string) => study.log(`${program.name}: ${sentence}`);
  let runCount = 0;
  const report = await inWorkspace(program.variant, folder, (options) => {
    const onRun = () => {
      const file = `run-${++runCount}.log`;
      writeFileSync(ACCEPTED_LOG, "");
      return new TruthReporter(program.variant.truth, file, (checked) => {
        log(`${file}: ${checked.report.verdict}, ${JSON.stringify(checked.truth)}`);
        disagreements.push(...disagreementsOf(checked, options).map((each) => `${file}: ${each}`));
      });
    };
    const limits = { budgetMs, jobs: 1, signal: study.signal };
    return holdfast().explore({ ...options, ...limits, report: "report", reporters: [{ onRun }] });
  });
  study.signal.throwIfAborted();
  const pointsIn = (state: string) =>
    report.exploration.points.filter((each) => each.state === state);
  const counts = POINT_STATES.map((state) => [state, pointsIn(state).length]);
  const result = {
    date: today(),
    seconds: Math.round(report.exploration.elapsedMs / 1000),
    verdict: report.verdict,
    end: report.exploration.end,
    points: Object.fromEntries(counts) as ExplorationResult["points"],
    failures: report.exploration.failures.map(({ title, points }) => ({ title, points })),
    inconclusivePoints: pointsIn("inconclusive").map(({ id }) => id),
    disagreements,
  };
  writeResult(program.name, "exploration", [...earlier, result]);
  log(`${JSON.stringify(result)}. See ${folder}.`);
}

/** Plays the plan of a finding until it shows harm, at most `maxRuns` times, and records the result. */
export async function confirm(
  study: Study,
  program: Program,
  { id, plan, guarantee }: Finding,
  { target, maxRuns }: { readonly target: ReplayTarget; readonly maxRuns: number },
): Promise<void> {
  if (plan === undefined) throw new Error(`The finding ${id} has no plan.`);
  const options = { plan, target, ...(guarantee && { guarantee: [guarantee] }) };
  const play = (number: number) => runOnce(study, program, `${id}.${target}.${number}`, options);
  const result = await replay({ target, plan, maxRuns, play });
  writeResult(program.name, `${id}.${target}`, result);
  study.log(`${program.name}: ${id} on ${target}: ${describeReplay(result)}`);
}

function runOnce(study: Study, program: Program, label: string, faults: Partial<RunOptions>) {
  const folder = folderOf(study, program, label);
  return inWorkspace(program.variant, folder, async (options) => {
    const all = { ...options, ...faults, report: "report", signal: study.signal };
    const checked = await runChecked(program.variant.truth, "run.log", all);
    study.signal.throwIfAborted();
    const disagreements = disagreementsOf(checked, options);
    const summary = `${program.name}: ${checked.report.verdict}. See ${folder}.`;
    study.log([...disagreements, summary].join("\n"));
    return checked;
  });
}

function disagreementsOf(
  { report, truth, unconfirmed }: CheckedRun,
  { guarantee = [] }: RunOptions,
): string[] {
  if (truth === null) return ["The truth could not be read."];
  const duplicated = guarantee.includes("exactly-once") ? truth.duplicated : 0;
  if (report.ok && truth.missing + duplicated > 0)
    return [`It passed with ${truth.missing} missing and ${duplicated} duplicated.`];
  return unconfirmed.map((harm) => `The truth does not confirm "${harm}".`);
}

function folderOf(study: Study, { name }: Program, label: string): string {
  return resolve(study.directory, name, label);
}

function today(): string {
  return new Date().toISOString().slice(0, 10);
}

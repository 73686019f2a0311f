// The stages of the study that run a program. Each compares every run with the truth.
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import type { RunOptions } from "../../../../src/index.ts";
import { POINT_STATES } from "../../../../src/harness/report/exploration/types.ts";
import type { Description } from "../../reported/support/cases.ts";
import { holdfast } from "../../reported/support/library.ts";
import { describeReplay, replay, type ReplayTarget } from "../../reported/support/replay.ts";
import { describeRun, runChecked } from "../../reported/support/single-run.ts";
import type { Study } from "../../reported/support/study.ts";
import { type CheckedRun, TruthReporter } from "../../reported/support/truth.ts";
import type { Finding, Program } from "./programs.ts";
import { type ExplorationResult, readResult, writeResult } from "./results.ts";
import { ACCEPTED_LOG, inWorkspace } from "./workspace.ts";

/** Runs a program under a plan, or else without faults, and records nothing. */
export async function check(
  study: Study,
  program: Program,
  { plan, target }: Pick<RunOptions, "plan" | "target">,
): Promise<void> {
  const faults = plan === undefined ? { faults: ["none"] } : { plan };
  await runOnce(study, program, `check-${Date.now()}`, { ...faults, target });
}

/** Runs a program under the default faults, and adds the result to its tries. */
export async function run(study: Study, program: Program): Promise<void> {
  const earlier = readResult(program.name, "run") ?? [];
  const startMs = performance.now();
  const { report, truth, disagreements } = await runOnce(
    study,
    program,
    `run-${earlier.length + 1}`,
    {},
  );
  const errors = report.findings.filter(({ severity }) => severity === "error");
  const result = {
    date: today(),
    seconds: Math.round((performance.now() - startMs) / 1000),
    verdict: report.verdict,
    kinds: [...new Set(errors.map(({ kind }) => kind))].toSorted(),
    scenarioCount: report.run.scenarios.length,
    truth,
    disagreements,
  };
  writeResult(program.name, "run", [...earlier, result]);
}

/** Explores a program in one job, and adds the result to its tries. */
export async function explore(study: Study, program: Program, budgetMs: number): Promise<void> {
  const earlier = readResult(program.name, "exploration") ?? [];
  const folder = folderOf(study, program, `exploration-${earlier.length + 1}`);
  const disagreements: string[] = [];
  const log = (sentence: string) => study.log(`${program.name}: ${sentence}`);
  let runCount = 0;
  const report = await inWorkspace(program, folder, (options) => {
    const onRun = () => {
      const file = `run-${++runCount}.log`;
      writeFileSync(ACCEPTED_LOG, "");
      return new TruthReporter(descriptionOf(program), file, (checked) => {
        log(`${file}: ${checked.report.verdict}, ${JSON.stringify(checked.truth)}`);
        disagreements.push(...disagreementsOf(checked, options).map((each) => `${file}: ${each}`));
      });
    };
    const limits = { budgetMs, jobs: 1, signal: study.signal };
    return holdfast.explore({ ...options, ...limits, report: "report", reporters: [{ onRun }] });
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
  return inWorkspace(program, folder, async (options) => {
    const all = { ...options, ...faults, report: "report", signal: study.signal };
    const checked = await runChecked(descriptionOf(program), "run.log", all);
    study.signal.throwIfAborted();
    const disagreements = disagreementsOf(checked, options);
    const summary = `${program.name}: ${checked.report.verdict}. See ${folder}.`;
    study.log([...describeRun(checked), ...disagreements, summary].join("\n"));
    return { ...checked, disagreements };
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

function descriptionOf({ truth }: Program): Description {
  return { feed: truth.inputs, expect: truth.outputs };
}

function folderOf(study: Study, { name }: Program, label: string): string {
  return resolve(study.directory, name, label);
}

function today(): string {
  return new Date().toISOString().slice(0, 10);
}

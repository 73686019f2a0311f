// Plays the plans of the findings, and compares every run with the truth.
import { resolve } from "node:path";
import type { RunOptions } from "../../../../src/index.ts";
import { describeReplay, replay, type ReplayTarget } from "../../support/replay.ts";
import { type CheckedRun, runChecked } from "../../support/truth-reporter.ts";
import type { Study } from "../../support/study.ts";
import { inWorkspace } from "../../support/workspace.ts";
import type { Finding, Program } from "./programs.ts";
import { writeResult } from "./results.ts";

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
  const folder = resolve(study.directory, program.name, label);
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

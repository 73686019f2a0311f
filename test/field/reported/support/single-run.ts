import { writeFileSync } from "node:fs";
import type { RunOptions } from "../../../../src/index.ts";
import { type Description, loadCase, optionsOf, type Twin } from "./cases.ts";
import { holdfast } from "./library.ts";
import { type CheckedRun, TruthReporter } from "./truth.ts";

/** Runs a twin once, and compares the report with the truth. The application's output replaces `logFile`. */
export async function runOnce(
  name: string,
  twin: Twin,
  logFile: string,
  options: Pick<RunOptions, "plan" | "report" | "signal">,
): Promise<CheckedRun> {
  const application = await optionsOf(name, twin);
  return runChecked(loadCase(name).options, logFile, { ...application, ...options });
}

/** Like `runOnce`, for any application. `options` must include those of its description. */
export async function runChecked(
  description: Description,
  logFile: string,
  options: RunOptions,
): Promise<CheckedRun> {
  writeFileSync(logFile, "");
  const truth = new TruthReporter(description, logFile);
  // The truth is read from one cluster.
  await holdfast.run({ ...options, jobs: 1, reporters: [truth] });
  return truth.result!;
}

/** Returns the verdict, the steps, the findings and the truth of a run, as lines. */
export function describeRun({ report, truth, confirmed, unconfirmed }: CheckedRun): string[] {
  return [
    `verdict: ${report.verdict}`,
    ...report.run.scenarios.map((step) => `step: ${JSON.stringify(step)}`),
    ...report.findings.map(({ severity, kind, message }) => `${severity} (${kind}): ${message}`),
    ...report.doubts.map(({ reason }) => `doubt: ${reason}`),
    `truth: ${JSON.stringify(truth)}`,
    `confirmed: ${confirmed.join(", ") || "none"}; unconfirmed: ${unconfirmed.join(", ") || "none"}`,
  ];
}

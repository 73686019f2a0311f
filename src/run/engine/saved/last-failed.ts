import { existsSync } from "node:fs";
import { ClusterError } from "../../../client/errors.ts";
import type { Verdict } from "../../../audit/checks/results/types.ts";
import { reportPathsOf } from "../../../audit/report/formats/files.ts";
import { checkOptions } from "../config/config.ts";
import type { RunOptions } from "../options/options.ts";
import { readReport } from "./run-directory.ts";

const WITHOUT_FAILED_STEP: Readonly<Record<Verdict, string>> = {
  passed: "has passed",
  inconclusive: "was inconclusive",
  failed: "has failed without a step to blame",
};

/**
 * With the option `lastFailed`, replaces the options that choose the faults with the steps that have failed in the last
 * run. Throws INVALID_ARGUMENT if there are none, because a run without steps would pass.
 */
export function withLastFailed(options: RunOptions): RunOptions {
  checkOptions("run", options);
  const { lastFailed, report: directory } = options;
  if (lastFailed !== true) return options;
  if (directory === undefined || !existsSync(reportPathsOf(directory).json))
    throw invalid(
      `found no earlier run in ${directory ?? "the option report"}. Run without it first, or pass that run's directory with --report.`,
    );
  const { verdict, run } = readReport(directory);
  if (run.failedPlan === undefined)
    throw invalid(
      `has no step to play: the run in ${directory} ${WITHOUT_FAILED_STEP[verdict]}. Run without --last-failed.`,
    );
  const replaced = { faults: undefined, seed: undefined, shard: undefined, durationMs: undefined };
  return { ...options, ...replaced, plan: run.failedPlan };
}

function invalid(problem: string): ClusterError {
  return new ClusterError("INVALID_ARGUMENT", `--last-failed ${problem}`);
}

import { SystemClock } from "../../base/clock.ts";
import { checkPlatform } from "../control/client/start-cluster.ts";
import type { RunReport } from "../report/reporter.ts";
import { configOf, type RunConfig } from "./config.ts";
import type { RunOptions } from "./options.ts";
import { type Replay, withoutUnsupportedSteps } from "./replay.ts";
import { RunDirectory } from "./saved-run.ts";
import { FixedPlan } from "./strategies/fixed-plan.ts";
import { Rounds } from "./strategies/rounds.ts";
import type { Strategy } from "./strategies/strategy.ts";
import { reportersOf, trial } from "./trial.ts";
import { unstartedReportOf, unsupportedDoubtOf } from "./unsupported.ts";

const clock = new SystemClock();

/** Runs a command under faults, and resolves with the report. src/index.ts documents it. */
export function run(options: RunOptions): Promise<RunReport> {
  return replayRun(options, undefined);
}

/** Like `run`. With `replay`, the report compares the result with that of a saved run. */
export async function replayRun(
  options: RunOptions,
  replay: Replay | undefined,
): Promise<RunReport> {
  checkPlatform();
  const whole = configOf(options);
  const { config, obstacles } =
    replay?.skipsUnsupported === true
      ? withoutUnsupportedSteps(whole)
      : { config: whole, obstacles: [] };
  const doubt = unsupportedDoubtOf(config, replay !== undefined);
  if (doubt === null)
    return (await trial(config, { strategy: strategyOf(config), replay, obstacles })).report;
  // Starting the target could take a download and minutes, and would not change this result.
  const report = unstartedReportOf(config, doubt, clock.wallMs());
  if (options.report !== undefined) await RunDirectory.prepare(options.report, config);
  const reporters = reportersOf(options);
  reporters.emit((each) => each.onPhase?.("finished"));
  await reporters.end(report);
  return report;
}

/** Returns the strategy that plays the faults which the options name. */
function strategyOf(config: RunConfig): Strategy {
  const { schedule, startTimeoutMs } = config;
  return schedule.kind === "plan"
    ? new FixedPlan(schedule.plan.steps, startTimeoutMs)
    : new Rounds(schedule.names, schedule.seed, config);
}

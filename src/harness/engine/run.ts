import { SystemClock } from "../../base/clock.ts";
import { checkSchemaFiles } from "../application/delivery/spec.ts";
import { processesOf } from "../application/processes/spec.ts";
import type { CodedDoubt } from "../checks/doubt.ts";
import { checkPlatform } from "../control/client/start-cluster.ts";
import { limitOf, splitBySupport, stepNameOf } from "../faults/target-limits.ts";
import { unstartedReportOf } from "../report/audit.ts";
import type { RunDetails, RunReport } from "../report/reporter.ts";
import { configOf, requestedStepsOf, type RunConfig } from "./config.ts";
import { configOfJob } from "./jobs.ts";
import type { RunOptions } from "./options.ts";
import { type Replay, withoutUnsupportedSteps } from "./replay.ts";
import { removeJobs, RunDirectory } from "./saved-run.ts";
import { redactorOf } from "./secrets.ts";
import { FixedPlan } from "./strategies/fixed-plan.ts";
import { Rounds } from "./strategies/rounds.ts";
import type { Strategy } from "./strategies/strategy.ts";
import { reportersOf, trial } from "./trial.ts";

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
  const whole = await configOfJob(configOf(options), 1);
  await checkSchemaFiles(whole.options);
  const { config, obstacles } =
    replay?.skipsUnsupported === true
      ? withoutUnsupportedSteps(whole)
      : { config: whole, obstacles: [] };
  const doubt = unsupportedDoubtOf(config, replay !== undefined);
  if (options.report !== undefined) await removeJobs(options.report);
  if (doubt === null) {
    return (await trial(config, { strategy: strategyOf(config), replay, obstacles })).report;
  }
  // Starting the target could take a download and minutes, and would not change this result.
  const cluster = { target: config.target, profile: config.situation.profile };
  const report = {
    ...unstartedReportOf(doubt, cluster, clock.wallMs()),
    run: unstartedDetailsOf(config),
  };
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

/** Returns why a run cannot be played on its target, or null if it can. Sets of scenarios adapt to the target. */
function unsupportedDoubtOf(config: RunConfig, isReplay: boolean): CodedDoubt | null {
  const { target, scenarios, schedule } = config;
  const steps = requestedStepsOf(config);
  const limit = limitOf(target.kind, steps, scenarios);
  if (limit === null) return null;
  const doubt = { code: "unsupported-faults", target, limit } as const;
  if (schedule.kind === "rounds") return { ...doubt, origin: "option" };
  if (splitBySupport(target.kind, steps, scenarios).kept.length === 0)
    return { ...doubt, origin: "whole-plan" };
  return { ...doubt, origin: isReplay ? "replay" : "plan" };
}

function unstartedDetailsOf(config: RunConfig): RunDetails {
  const { options, schedule, unsupportedScenarios } = config;
  return {
    command: processesOf(options)[0]?.[1].command.map(redactorOf(options, process.env)) ?? [],
    seed: schedule.kind === "plan" ? null : schedule.seed,
    faults: [...new Set(requestedStepsOf(config).map(stepNameOf))],
    unsupportedScenarios,
    scenarios: [],
    exitStatus: "was not started",
    exitCode: 0,
    isInterrupted: false,
  };
}

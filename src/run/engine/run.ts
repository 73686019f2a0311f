import { resolve } from "node:path";
import { ClusterError } from "../../client/errors.ts";
import { checkSchemaFiles } from "../application/delivery/spec.ts";
import type { CodedDoubt } from "../../audit/checks/findings/doubt.ts";
import { RunViews } from "../../audit/checks/trial/views.ts";
import { limitOf, splitBySupport } from "../../faults/target-limits.ts";
import { printableLines } from "../../audit/report/text/printable.ts";
import type { Reporter, RunReport } from "../../audit/report/model/reporter.ts";
import {
  checkOptions,
  configOf,
  configOfJob,
  requestedStepsOf,
  type RunConfig,
} from "./config/config.ts";
import { adviceInLibraryTerms, inLibraryTerms } from "./option-table/library-terms.ts";
import type { RunOptions } from "./options/options.ts";
import { type Replay, withoutUnsupportedSteps } from "./saved/replay.ts";
import { reportDirectoryOf, withReportDirectory } from "./saved/report-directory.ts";
import { clearDirectory } from "./saved/run-directory.ts";
import { withoutSecrets } from "./secrets/secrets.ts";
import { FixedPlan } from "./strategies/fixed-plan.ts";
import { Rounds } from "./strategies/rounds.ts";
import type { Strategy } from "./strategies/strategy.ts";
import { reportersOf, trial } from "./trial/trial.ts";
import { describeDoubt } from "../../audit/report/findings/doubts.ts";
import { describeLimit } from "../../audit/report/summary/target-text.ts";
import { emptyReportOf } from "./jobs/empty-report.ts";
import { playParts } from "./jobs/parts.ts";
import type { Reporters } from "./trial/reporters.ts";
import { withLastFailed } from "./saved/last-failed.ts";

/** Runs a command under faults, and resolves with the report. src/index.ts documents it. */
export function run(options: RunOptions): Promise<RunReport> {
  return replayRun(options, undefined);
}

/**
 * Like `run`, for a test. It prints the risks, because a runner shows the report only in the end, and its errors name options
 * instead of flags.
 */
export async function runInTest(options: RunOptions): Promise<RunReport> {
  const printed = new Set<string>();
  const reporter: Reporter = {
    onRun: () => reporter,
    onRisk({ reason, remedy }) {
      const text = `${inLibraryTerms(reason)} ${adviceInLibraryTerms(remedy)}`;
      const line = printableLines(`holdfast: This run cannot pass: ${text}`);
      if (!printed.has(line)) process.stderr.write(`${line}\n`);
      printed.add(line);
    },
  };
  try {
    checkOptions("run", options);
    return await run({ ...withAbsolutePaths(options), reporters: options.reporters ?? [reporter] });
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const { code, message, cause } = error;
    throw withoutSecrets(new ClusterError(code, inLibraryTerms(message), { cause }));
  }
}

/** Resolves the paths of Holdfast's own files. Those of the application stay relative to `cwd`, so that a saved run can move. */
function withAbsolutePaths(options: RunOptions): RunOptions {
  const { cwd } = options;
  if (cwd === undefined) return options;
  const paths = (["report", "plan", "dataDir", "kafkaHome"] as const).flatMap((name) =>
    typeof options[name] === "string" ? [[name, resolve(cwd, options[name])] as const] : [],
  );
  return { ...options, ...Object.fromEntries(paths) };
}

/** Like `run`. With `replay`, the report compares the result with that of a saved run. */
export async function replayRun(
  options: RunOptions,
  replay: Replay | undefined,
): Promise<RunReport> {
  const directory = reportDirectoryOf(options);
  return await withReportDirectory(directory, async () => {
    let config: RunConfig;
    try {
      config = configOf(withLastFailed(options));
    } finally {
      // If this run cannot start, an earlier report would be taken for its result. For `lastFailed`, that is the input.
      if (directory !== undefined && options.lastFailed !== true)
        await clearDirectory(directory, options.plan);
    }
    return await play(config, replay);
  });
}

async function play(whole: RunConfig, replay: Replay | undefined): Promise<RunReport> {
  await checkSchemaFiles(whole.delivery);
  const { config, obstacles: leftOut } =
    replay?.skipsUnsupported === true
      ? withoutUnsupportedSteps(whole)
      : { config: whole, obstacles: [] };
  const doubt = unsupportedDoubtOf(config, replay !== undefined);
  if (doubt !== null)
    return await conclude(config, () => Promise.resolve(unstartedReportOf(config, doubt)));
  const { schedule, jobCount, shard } = config;
  // The steps of a plan depend on each other, so a plan is never split.
  if (schedule.kind === "rounds" && (jobCount > 1 || shard !== undefined))
    return await conclude(config, (reporters) => playParts({ trial, reporters }, config, schedule));
  const obstacles = [...leftOut, ...(replay?.obstacles ?? [])];
  const views = new RunViews();
  const strategy = strategyOf(config, views);
  return (await trial(await configOfJob(config, 1), { views, strategy, replay, obstacles })).report;
}

/** Saves and delivers a report that is not that of a single trial. */
async function conclude(
  config: RunConfig,
  work: (reporters: Reporters) => Promise<RunReport>,
): Promise<RunReport> {
  if (config.reportPath !== undefined) await clearDirectory(config.reportPath, config.given.plan);
  const reporters = reportersOf(config);
  const report = await work(reporters).finally(() =>
    reporters.emit((each) => each.onPhase?.("finished")),
  );
  await reporters.end(report);
  return report;
}

/** Returns the strategy that plays the faults which the options name. */
function strategyOf(config: RunConfig, views: RunViews): Strategy {
  const { schedule, startTimeoutMs } = config;
  return schedule.kind === "plan"
    ? new FixedPlan(schedule.plan.steps, startTimeoutMs)
    : new Rounds(views, schedule, config);
}

/** Returns why a run cannot be played on its target, or null if it can. Sets of scenarios adapt to the target. */
function unsupportedDoubtOf(config: RunConfig, isReplay: boolean): CodedDoubt | null {
  const { target, scenarios, schedule } = config;
  const steps = requestedStepsOf(config);
  const limit = limitOf(target.kind, steps, scenarios);
  if (limit === null) return null;
  const doubt = { code: "unsupported-faults", error: describeLimit(target, limit) } as const;
  if (schedule.kind === "rounds") return { ...doubt, origin: "option" };
  if (splitBySupport(target.kind, steps, scenarios).kept.length === 0)
    return { ...doubt, origin: "whole-plan" };
  return { ...doubt, origin: isReplay ? "replay" : "plan" };
}

/** Starting the target could take a download and minutes, and would not change this result. */
function unstartedReportOf(config: RunConfig, doubt: CodedDoubt): RunReport {
  return {
    ...emptyReportOf(config),
    doubts: [describeDoubt(doubt)],
    warnings: [{ code: "run", message: "Neither the cluster nor the application was started." }],
  };
}

// A run that the option `jobs` or `shard` splits. Each part is an ordinary run of some of its scenarios.
import { join } from "node:path";
import { messageOf } from "../../../client/errors.ts";
import { RunViews } from "../../../audit/checks/trial/views.ts";
import { doubtDependencies } from "../../../audit/checks/applications/dependency-use.ts";
import { isAboutWholeRun } from "../../../audit/checks/findings/doubt.ts";
import { combine, JOBS_WARNING, withoutRisks, withRisks } from "../../../audit/report/combine.ts";
import { describeDoubt } from "../../../audit/report/findings/doubts.ts";
import type { Part, RunDetails, RunReport, Shard } from "../../../audit/report/model/reporter.ts";
import { formatList } from "../../../audit/report/text/grammar.ts";
import type { AuditReport, Doubt } from "../../../audit/report/model/types.ts";
import { errorsIn } from "../../../audit/report/summary/verdict.ts";
import { withRunWarnings } from "../../../audit/report/findings/warnings.ts";
import type { RunConfig, Schedule } from "../config/config.ts";
import { emptyReportOf } from "./empty-report.ts";
import { partPathOf } from "../saved/run-directory.ts";
import { Scheduler, type SchedulerDependencies } from "./scheduler.ts";
import { Rounds, scenariosOf } from "../strategies/rounds.ts";
import { failedPlanOfParts } from "../config/failed-steps.ts";

/**
 * Deals a list out to the shards, and this shard's share to at most `jobCount` parts. The list does not depend on the
 * seed or the traffic, so every item is in exactly one part of one shard.
 */
export function split<T>(list: readonly T[], jobCount: number, shard?: Shard): T[][] {
  const own = list.filter((_, at) => shard === undefined || at % shard.count === shard.index - 1);
  const length = Math.max(1, Math.min(jobCount, own.length));
  return Array.from({ length }, (_, part) => own.filter((_item, at) => at % length === part));
}

/** Plays each part in a job of its own. It rejects only if no part has a report, so that an error hides no harm. */
export async function playParts(
  dependencies: SchedulerDependencies,
  config: RunConfig,
  schedule: Extract<Schedule, { kind: "rounds" }>,
): Promise<RunReport> {
  const { shard, signal, reportPath: directory } = config;
  const faults = scenariosOf(schedule.names, config).map(({ name }) => name);
  const shares = split(faults, config.jobCount, shard);
  const reports = new Map<number, RunReport>();
  const scheduler = new Scheduler(dependencies, config, signal);
  const play = async (job: number, scenarios: readonly string[]): Promise<void> => {
    const views = new RunViews();
    const strategy = new Rounds(views, schedule, config, scenarios);
    const path = directory && join(directory, partPathOf(job));
    const reporter = { onEnd: (report: RunReport) => void reports.set(job, report) };
    await scheduler.play(job, { views, strategy, path, scenarios, reporter });
  };
  const error = await scheduler
    .run((job) => {
      const scenarios = shares[job - 1];
      return scenarios === undefined || reports.has(job) ? null : play(job, scenarios);
    })
    .catch((cause: unknown) => cause);
  if (reports.size === 0) throw error ?? signal.reason;
  const parts = shares.flatMap((scenarios, index) => {
    const report = reports.get(index + 1);
    return report === undefined ? [] : partOf(index + 1, scenarios, report);
  });
  const unplayed = shares.filter((_, index) => !reports.has(index + 1)).flat();
  const isInterrupted =
    signal.aborted &&
    (unplayed.length > 0 || [...reports.values()].some(({ run }) => run.isInterrupted));
  const problem = config.redactor.redact(messageOf(error));
  const whole = reportOfParts([...reports.values()], {
    run: { ...emptyReportOf(config).run, faults, isInterrupted },
    parts,
    doubts:
      error === undefined && unplayed.length === 0
        ? []
        : [doubtBrokenJob(unplayed, problem, isInterrupted)],
  });
  return { ...whole, ...withRunWarnings(whole, shares.length > 1 ? [JOBS_WARNING] : []) };
}

/** The details of a split run that are not in the reports of its parts. */
interface Whole {
  readonly run: RunDetails;
  readonly parts: readonly Part[];
  readonly doubts: readonly Doubt[];
}

/** Combines the reports of a run's jobs, or of its shards. */
export function reportOfParts(
  reports: readonly RunReport[],
  { run, parts, doubts }: Whole,
): RunReport {
  const sum = combine(reports.map(asPart));
  const runs = reports.map((each) => each.run);
  const { exitCode, exitStatus } = runs.find((each) => each.exitCode !== 0) ?? runs[0] ?? run;
  const open = [...doubts, ...sum.doubts];
  // A part that has ended early has not reached its dependencies either, and has no such doubt.
  if (reports.some((each) => each.doubts.some(isAboutWholeRun)))
    open.push(...doubtDependencies(sum.dependencies).map(describeDoubt));
  const isUntested = run.faults.length > 0 && parts.every(({ hit }) => hit.length === 0);
  if (isUntested && run.shard === undefined && open.length === 0)
    open.push(describeDoubt({ code: "no-fault-hit" }));
  const scenarios = runs.flatMap((each) => each.scenarios);
  const ends = reports.flatMap(({ earlyEnd }) => earlyEnd ?? []);
  return withRisks({
    ...sum,
    doubts: open,
    steps: reports.flatMap(({ steps = [] }) => steps),
    earlyEnd: ends[0] && { ...ends[0], unplayedSteps: ends.flatMap((end) => end.unplayedSteps) },
    run: { ...run, scenarios, exitCode, exitStatus, failedPlan: failedPlanOfParts(reports) },
    parts,
  });
}

export function partOf(number: number, scenarios: readonly string[], report: RunReport): Part {
  return {
    name: `Part ${number}`,
    scenarios,
    hit: report.coverage?.hit ?? [],
    verdict: asPart(report).verdict,
    findings: errorsIn(report),
    directory: partPathOf(number),
    replay: report.run.replay,
    replayOnKafka: report.run.replayOnKafka,
  };
}

function asPart(report: AuditReport): AuditReport {
  return withoutRisks({
    ...report,
    doubts: report.doubts.filter((each) => !isAboutWholeRun(each)),
  });
}

function doubtBrokenJob(
  unplayed: readonly string[],
  problem: string,
  isInterrupted: boolean,
): Doubt {
  const ending =
    unplayed.length === 0
      ? "broke after its audit"
      : `ended without a result for ${formatList(unplayed)}`;
  return {
    code: isInterrupted ? undefined : "run-broke",
    reason: `A job ${ending}: ${problem}`,
    remedy: "Run it again.",
  };
}

import { constants } from "node:os";
import { SystemClock } from "../../../base/clock.ts";
import type { ApplicationExit } from "../../application/processes/application.ts";
import { Saved } from "../../application/delivery/common/saved.ts";
import type { RunViews } from "../../../audit/checks/trial/views.ts";
import type { Capability } from "../../../faults/model/faults.ts";
import { PLAN_VERSION, type PlanStep } from "../../../faults/model/plan.ts";
import { writeReports } from "../../../audit/report/formats/files.ts";
import type {
  Reporter,
  RunDetails,
  RunProgress,
  RunReport,
} from "../../../audit/report/model/reporter.ts";
import type { AuditReport } from "../../../audit/report/model/types.ts";
import { errorsIn } from "../../../audit/report/summary/verdict.ts";
import { withRunWarnings } from "../../../audit/report/findings/warnings.ts";
import { timelineDirectoryOf } from "../../../timeline/files.ts";
import type { Obstacle } from "../../../timeline/run-events.ts";
import { type EventReader, TimelineWriter } from "../../../timeline/writer.ts";
import type { RunConfig } from "../config/config.ts";
import { OutputLog } from "./output-log.ts";
import { confirmationFlagsOf, type Replay, reproductionOf } from "../saved/replay.ts";
import { PROGRESS_INTERVAL_MS, Reporters } from "./reporters.ts";
import { redacting, redactReport } from "../secrets/redacted.ts";
import { StartHints } from "./start-hints.ts";
import type { Strategy } from "../strategies/strategy.ts";
import { type TrialCluster, withTrialCluster } from "./trial-cluster.ts";
import { Announcer } from "./announcer.ts";
import { partsOf, type TrialParts } from "./trial-parts.ts";
import { unsupportedRequestsIn } from "./unsupported-requests.ts";

const clock = new SystemClock();

/** The points that a trial plays, and the exploration or the replay that it belongs to. */
export interface TrialContext {
  /** The views that the trial keeps up to date. The strategy and the readers may look at them. */
  readonly views: RunViews;
  readonly strategy: Strategy;
  /** They read the timeline while it grows. */
  readonly readers?: readonly EventReader[];
  readonly replay?: Replay | undefined;
  /** The reasons why the run cannot pass that are known before it starts. */
  readonly obstacles?: readonly Obstacle[];
  /** Replaces the phases. It starts the application, which is stopped when it resolves. */
  readonly phases?: (
    cluster: TrialCluster,
    parts: TrialParts,
    interrupted: AbortSignal,
  ) => Promise<void>;
}

export interface TrialResult {
  readonly report: RunReport;
  /** The faults that the trial's cluster could do. */
  readonly capabilities: readonly Capability[];
}

/** How the application has ended, and whether a signal has ended the trial before its time. */
type Ending = ApplicationExit & { readonly isInterrupted: boolean };

/** Starts a cluster and the application, plays the points of a strategy, and checks the timeline. */
export async function trial(config: RunConfig, context: TrialContext): Promise<TrialResult> {
  const { views, strategy, readers = [] } = context;
  const reporters = reportersOf(config);
  let report: RunReport | undefined;
  return await withTrialCluster(config, reporters, async (cluster) => {
    const { owned, directory, clientEnvironment, stack } = cluster;
    const redactor = config.redactor.forTrial(clientEnvironment, stack?.variables);
    const saved = new Saved(config.application.setup, redactor.learn);
    const writer = new TimelineWriter(
      timelineDirectoryOf(owned.cluster.dataDir, directory?.evidence),
    );
    const { outputPath } = directory ?? {};
    const outputLog =
      outputPath === undefined ? undefined : new OutputLog(outputPath, redactor.redactOutput);
    try {
      const timeline = redacting(writer, redactor);
      // A hint is no warning of the report, because a slow start may have been its only cause.
      const hints = new StartHints(views, (hint) =>
        reporters.emit((each) => each.onWarning?.(hint)),
      );
      for (const reader of [views, strategy, hints, ...readers]) timeline.follow(reader);
      if (outputLog !== undefined) timeline.follow(outputLog);
      const announcer = new Announcer(timeline, reporters);
      const outputs = { timeline, views, announcer, redactor, outputLog, saved };
      const parts = partsOf(cluster, outputs, strategy);
      const signal = AbortSignal.any([cluster.config.signal, writer.failure]);
      const exit = await observe(
        { ...cluster, config: { ...cluster.config, signal } },
        parts,
        context,
      ).finally(() => writer.failure.throwIfAborted());
      const audit = redactReport(
        await check(cluster, parts, context, writer),
        redactor.redactSaved,
      );
      report = {
        ...audit,
        run: detailsOf(cluster, parts, { audit, exit, replay: context.replay }),
      };
      return {
        report,
        capabilities: await owned.target.capabilities(),
      };
    } finally {
      outputLog?.close();
      writer.close();
    }
  }).finally(async () => {
    // An error in the cleanup must not hide what the audit has found.
    if (report !== undefined) await reporters.end(report);
  });
}

export function reportersOf({
  reportPath: path,
  reporters,
}: Pick<RunConfig, "reportPath" | "reporters">): Reporters {
  const saving: Reporter = {
    async onEnd(report) {
      if (path !== undefined) await writeReports(path, report);
    },
  };
  return new Reporters([saving, ...reporters]);
}

/** Exercises the application, saves the plan that was played, and reads the output for the last time. */
async function observe(
  cluster: TrialCluster,
  parts: TrialParts,
  context: TrialContext,
): Promise<Ending> {
  const {
    config: { catchUp },
    directory,
    stack,
  } = cluster;
  const { faults, tracker, recovery, announcer, dependencies, schemaRegistry } = parts;
  try {
    const ending = await exercise(cluster, parts, context);
    stack?.checkIsConnected();
    await directory?.save(
      { version: PLAN_VERSION, ...(catchUp && { catchUp }), steps: faults.played },
      stack?.variables,
    );
    announcer.enter("auditing");
    // An output that only the stop has put right is a stall, and not a wrong output.
    const { hasPassed, isRight } = recovery.liveness.aggregate;
    if (hasPassed && !isRight) await tracker.check?.run(new AbortController().signal);
    await tracker.finish();
    return ending;
  } finally {
    // The last reads may pass through the relays.
    await Promise.all([dependencies.close(), schemaRegistry.close()]);
  }
}

/** Takes the application through all phases. Resolves when the cluster is healthy and the application has ended. */
async function exercise(
  cluster: TrialCluster,
  parts: TrialParts,
  { phases }: TrialContext,
): Promise<Ending> {
  const { signal: interrupted, durationMs } = cluster.config;
  const { application, announcer, faults, tracker } = parts;
  const onInterruption = (): void => {
    const signal = signalNameOf(interrupted);
    parts.timeline.append({ kind: "interruption", signal, isRegularEnd: durationMs === Infinity });
    application.requestStop(signal ?? "SIGTERM");
  };
  let timer = { cancel: (): void => undefined };
  const reportProgress = (): void => {
    announcer.reporters.emit((each) => each.onProgress?.(progressOf(parts)));
    timer = clock.after(PROGRESS_INTERVAL_MS, reportProgress);
  };
  try {
    await prepare(cluster, parts);
    timer = clock.after(PROGRESS_INTERVAL_MS, reportProgress);
    interrupted.addEventListener("abort", onInterruption);
    if (interrupted.aborted) onInterruption();
    else if (phases !== undefined) await phases(cluster, parts, interrupted);
    else await parts.phases.run(interrupted);
  } finally {
    timer.cancel();
    parts.saved.endSetup();
    announcer.enter("stopping");
    await tracker.stopFeed();
    await application.stop();
    parts.dependencies.endCalls();
    parts.schemaRegistry.endCalls();
    await parts.monitor.stop();
    interrupted.removeEventListener("abort", onInterruption);
    faults.recordPlan();
  }
  const exit = await application.exited;
  announcer.reporters.emit((each) =>
    each.onExit?.({ exitStatus: exit.status, exitCode: exit.code }),
  );
  // Without a time limit, a signal is the regular way to end a run.
  return { ...exit, isInterrupted: interrupted.aborted && durationMs !== Infinity };
}

async function prepare(
  { config, owned, stack }: TrialCluster,
  { faults, application, dependencies, schemaRegistry, tracker, announcer }: TrialParts,
): Promise<void> {
  await faults.check();
  await application.reset(config.signal);
  // A reset may have started the dependencies.
  await stack?.locateSupport();
  await dependencies.open();
  await schemaRegistry.open();
  await tracker.prepare();
  const { bootstrapServers } = owned.cluster;
  announcer.reporters.emit((each) => each.onBegin?.({ seed: seedOf(config), bootstrapServers }));
  for (const sentence of stack?.warnings ?? []) announcer.notify(sentence);
}

/** Runs the checks. */
async function check(
  { config, owned, stack }: TrialCluster,
  { monitor, timeline, announcer, redactor }: TrialParts,
  { obstacles = [], replay }: TrialContext,
  { failure }: TimelineWriter,
): Promise<AuditReport> {
  for (const obstacle of [...obstacles, ...(stack?.obstacles(monitor.sparedConsumers) ?? [])])
    timeline.append({ kind: "obstacle", ...obstacle });
  const logs = await Promise.all(owned.cluster.nodes.map((node) => node.logs()));
  for (const event of unsupportedRequestsIn(logs)) timeline.append(event);
  failure.throwIfAborted();
  const audit = await owned.auditAndSave(config.audit);
  // An optional service that needs the application fails only after the stack's warnings have been announced.
  const warnings = [
    ...new Set([replay?.warnings ?? [], announcer.warnings, stack?.warnings ?? []].flat()),
  ];
  return withRunWarnings(audit, warnings.map(redactor.redact));
}

function detailsOf(
  { config, directory }: TrialCluster,
  { faults, redactor: { redact } }: TrialParts,
  { audit, exit, replay }: { audit: AuditReport; exit: Ending; replay: Replay | undefined },
): RunDetails {
  const flags = confirmationFlagsOf(audit, faults.played, config.scenarios);
  return {
    command: config.command.map(redact),
    seed: seedOf(config),
    faults: [...new Set(faults.names)],
    unsupportedScenarios: config.unsupportedScenarios,
    scenarios: faults.results.map((each) => ({ ...each, steps: each.steps.map(redact) })),
    exitStatus: redact(exit.status),
    exitCode: exit.code,
    isInterrupted: exit.isInterrupted,
    outputPath: directory?.outputPath,
    replay: directory?.replayCommand,
    ...(directory !== null &&
      flags !== null && { replayOnKafka: `${directory.replayCommand} ${flags}` }),
    ...(replay === undefined
      ? lastFailedOf(config, faults.stepsBehind(errorsIn(audit)))
      : { reproduction: reproductionOf(replay, audit) }),
  };
}

/** A run of the last failed steps hands all of them on, so that one lucky or interrupted attempt drops none. */
function lastFailedOf(
  { schedule, catchUp }: RunConfig,
  steps: readonly PlanStep[],
): Pick<RunDetails, "failedPlan" | "isLastFailed"> {
  if (schedule.kind === "plan" && schedule.failedPlan !== undefined)
    return { failedPlan: schedule.failedPlan, isLastFailed: true };
  if (steps.length === 0) return {};
  return { failedPlan: { version: PLAN_VERSION, ...(catchUp && { catchUp }), steps } };
}

function progressOf({
  announcer: { phase },
  phases,
  forecast,
  tracker,
  monitor,
}: TrialParts): RunProgress {
  const { source, sinks, ids, unaccepted, arrivedCount } = tracker.deliveries;
  const lags = [...monitor.traffic.lags.values()];
  return {
    phase,
    waitingFor: phases.waitingFor,
    step: forecast.step,
    stepCount: forecast.stepCount,
    remainingMs: phase === "faults" ? forecast.remainingMsAt(monitor.nowMs) : null,
    accepted: source === null ? null : ids.length - unaccepted.size,
    arrived:
      sinks.length === 0
        ? null
        : arrivedCount -
          [...unaccepted.keys()].filter((input) => tracker.deliveries.hasArrived(input)).length,
    lag: lags.length === 0 ? null : lags.reduce((sum, { pending }) => sum + pending, 0),
  };
}

function seedOf({ schedule }: RunConfig): number | null {
  return schedule.kind === "plan" ? null : schedule.seed;
}

/** Returns the operating system's signal that is the reason of an abort, if any. */
function signalNameOf({ reason }: { readonly reason: unknown }): NodeJS.Signals | null {
  // The keys of this table are the names of the signals.
  return typeof reason === "string" && Object.hasOwn(constants.signals, reason)
    ? (reason as NodeJS.Signals)
    : null;
}

import { rm, writeFile } from "node:fs/promises";
import { constants } from "node:os";
import { join } from "node:path";
import { FEED_CLIENT_ID, type Obstacle, type RunBeginEvent } from "../timeline/run-events.ts";
import type { AuditReport } from "../report/types.ts";
import { SystemClock } from "../../base/clock.ts";
import { ClusterClient } from "../../client/cluster-client.ts";
import { environmentOf, propertiesText } from "../control/api/client-config.ts";
import type { Cluster } from "../control/client/cluster.ts";
import { checkPlatform, type OwnedCluster, startTarget } from "../control/client/start-cluster.ts";
import { traitsOf } from "../timeline/target-traits.ts";
import { withFilePaths } from "../targets/security/files.ts";
import { SUPERVISOR_CLIENT_ID } from "../../intercept/call.ts";
import { fileReporters } from "../report/files.ts";
import type { Reporter, RunDetails, RunPhase, RunReport } from "../report/reporter.ts";
import { breakdownsIn } from "../report/verdict.ts";
import { withRunWarnings } from "../report/warnings.ts";
import type { ApplicationControl, InstanceControl } from "../faults/application.ts";
import type { Capability } from "../faults/faults.ts";
import { PLAN_VERSION } from "../faults/plan.ts";
import { requestLogPathOf } from "../../intercept/supervised/request-log.ts";
import { ComposeStack } from "../application/compose/stack.ts";
import { configOf, type RunConfig } from "./config.ts";
import { deliverySpecOf, feedSpecOf } from "../application/delivery/spec.ts";
import { DeliveryTracker } from "../application/delivery/tracker.ts";
import type { RunOptions } from "./options.ts";
import { outputRecorderOf } from "./output-recorder.ts";
import { aimedAt } from "./phases/aim.ts";
import { FaultPhase } from "./phases/faults.ts";
import { Monitor } from "./phases/monitor.ts";
import { Phases } from "./phases/phases.ts";
import { Recovery } from "./phases/recovery.ts";
import { SharedCluster } from "./phases/shared-cluster.ts";
import { checkPorts } from "./ports.ts";
import { Application, type ApplicationExit } from "../application/processes/application.ts";
import { type Environment, processesOf } from "../application/processes/spec.ts";
import {
  confirmationFlagsOf,
  type Replay,
  reproductionOf,
  withoutUnsupportedSteps,
} from "./replay.ts";
import { Reporters } from "./reporters.ts";
import { RunDirectory } from "./saved-run.ts";
import { type Redact, redacting, redactFact, redactorOf } from "./secrets.ts";
import { FixedPlan } from "./strategies/fixed-plan.ts";
import { Rounds } from "./strategies/rounds.ts";
import type { Strategy } from "./strategies/strategy.ts";
import { unstartedReportOf, unsupportedDoubtOf } from "./unsupported.ts";
import { timelineDirectoryOf } from "../timeline/files.ts";
import { type EventReader, type EventSink, TimelineWriter } from "../timeline/writer.ts";

/** The time limit for the cluster's start. Three JVMs can take minutes on a busy machine. */
const START_TIMEOUT_MS = { holdfast: 120_000, kafka: 300_000, external: 120_000 };
/** The time limit for each request of the feed and of the readers. */
const REQUEST_TIMEOUT_MS = 10_000;
const PROGRESS_INTERVAL_MS = 500;
const MAX_NOTICE_COUNT = 100;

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
export function strategyOf(config: RunConfig): Strategy {
  const { schedule, startTimeoutMs } = config;
  return schedule.kind === "plan"
    ? new FixedPlan(schedule.plan.steps, startTimeoutMs)
    : new Rounds(schedule.names, schedule.seed, config);
}

export interface TrialResult {
  readonly report: RunReport;
  /** The faults that the trial's cluster could do. */
  readonly capabilities: readonly Capability[];
}

/** Starts a cluster and the application, plays the points of a strategy, and checks the timeline. */
export async function trial(config: RunConfig, context: TrialContext): Promise<TrialResult> {
  const { options } = config;
  options.signal?.throwIfAborted();
  await checkPorts(config.spec);
  const stack = options.compose === undefined ? undefined : await ComposeStack.load(config);
  const directory =
    options.report === undefined ? null : await RunDirectory.prepare(options.report, config);
  const reporters = reportersOf(options);
  let owned: OwnedCluster | undefined;
  let result: TrialResult;
  try {
    reporters.emit((each) => each.onPhase?.("starting"));
    const onProgress = (sentence: string): void =>
      reporters.emit((each) => each.onStartProgress?.(sentence));
    const effective = { ...config, ...(await stack?.create(onProgress)) };
    owned = await startCluster(effective, onProgress, directory);
    await stack?.startSupport(owned.cluster, onProgress);
    const clientEnvironment = {
      ...(await clientEnvironmentOf(owned.cluster)),
      HOLDFAST_CONTROL_TOKEN: config.spec.control?.token ?? "",
    };
    result = await new Run(
      { owned, reporters, directory, clientEnvironment, stack, ...context },
      effective,
    ).execute();
  } finally {
    reporters.emit((each) => each.onPhase?.("finished"));
    // The data directory may be kept, and this file has the user's own login.
    if (owned !== undefined && traitsOf(config.target).isShared)
      await rm(clientPropertiesPathOf(owned.cluster), { force: true });
    const onNotice = (sentence: string): void =>
      reporters.emit((each) => each.onNotice?.(sentence));
    await Promise.all([stack?.close(onNotice), owned?.cluster.close()]);
  }
  await reporters.end(result.report);
  return result;
}

/** Returns the variables that the application has besides those of the options. */
function variablesOf({ clientEnvironment, stack }: RunDependencies): Environment {
  return { ...process.env, ...clientEnvironment, ...stack?.variables };
}

function reportersOf({ report, reporters = [] }: RunOptions): Reporters<Reporter> {
  return new Reporters([...(report === undefined ? [] : fileReporters(report)), ...reporters]);
}

/** What a trial plays, and the exploration or the replay that it belongs to. */
export interface TrialContext {
  readonly strategy: Strategy;
  /** They read the timeline while it grows. */
  readonly readers?: readonly EventReader[];
  readonly replay?: Replay | undefined;
  /** The reasons why the run cannot pass that are known before it starts. */
  readonly obstacles?: readonly Obstacle[];
}

interface RunDependencies extends TrialContext {
  readonly owned: OwnedCluster;
  readonly reporters: Reporters<Reporter>;
  /** Null if the run is not saved. */
  readonly directory: RunDirectory | null;
  readonly clientEnvironment: Readonly<Record<string, string>>;
  /** Set if the application is a Compose project. */
  readonly stack: ComposeStack | undefined;
}

/** One run on a cluster that has started. It connects the parts, and `Phases` drives them. */
class Run {
  readonly #dependencies: RunDependencies;
  readonly #config: RunConfig;
  readonly #reporters: Reporters<Reporter>;
  readonly #interrupted: AbortSignal;
  readonly #timeline: TimelineWriter;
  readonly #application: Application;
  readonly #tracker: DeliveryTracker;
  readonly #monitor: Monitor;
  readonly #faults: FaultPhase;
  readonly #phases: Phases;
  /** Set if other clients may use the cluster. */
  readonly #shared: SharedCluster | undefined;
  readonly #redact: Redact;
  readonly #notices: string[] = [];
  #phase: RunPhase = "starting";

  constructor(dependencies: RunDependencies, config: RunConfig) {
    const { owned, reporters, directory, strategy, readers = [] } = dependencies;
    const [{ options }, { dataDir }] = [config, owned.cluster];
    const connect = (clientId: string): ClusterClient => clientOf(owned, clientId, options);
    this.#dependencies = dependencies;
    this.#config = config;
    this.#reporters = reporters;
    this.#redact = redactorOf(options, variablesOf(dependencies));
    this.#interrupted = options.signal ?? new AbortController().signal;
    this.#timeline = new TimelineWriter(timelineDirectoryOf(dataDir, directory?.evidence));
    const timeline = redacting(this.#timeline, this.#redact);
    for (const reader of [strategy, ...readers]) timeline.follow(reader);
    const application = this.#newApplication(timeline);
    const tracker = new DeliveryTracker(deliverySpecOf(options), {
      ...deliveryContextOf(config),
      timeline,
      connect,
      writeStdin: (line) => application.writeStdin(line),
    });
    const [topic, { partitions, offsets }] = [feedSpecOf(options)?.topic, tracker.deliveries];
    const fedRecords = topic === undefined ? null : { topic, partitions, offsets };
    this.#shared = traitsOf(config.target).isShared ? new SharedCluster(fedRecords) : undefined;
    const state = new Monitor({
      timeline,
      requestLogPaths: () => owned.cluster.nodes.map(({ id }) => requestLogPathOf(dataDir, id)),
      shared: this.#shared,
      application,
      tracker,
      client: connect(SUPERVISOR_CLIENT_ID),
    });
    const recovery = new Recovery(state, timeline);
    timeline.append(descriptionOf(config, dependencies));
    this.#faults = new FaultPhase(
      {
        timeline,
        state,
        recovery,
        strategy,
        target: aimedAt(application, owned.target),
        application: withDraining(application.control, tracker),
        onNext: (names) => reporters.emit((each) => each.onNextSteps?.(names)),
        onResult: (result) => reporters.emit((each) => each.onStepEnd?.(result)),
      },
      config,
    );
    this.#phases = new Phases(
      {
        application,
        tracker,
        state,
        faults: this.#faults,
        recovery,
        clusterProblems: async () => (await owned.cluster.status()).problems,
        enter: (phase) => this.#enter(phase),
        notify: (sentence) => this.#notify(sentence),
      },
      config,
    );
    [this.#application, this.#tracker, this.#monitor] = [application, tracker, state];
  }

  execute(): Promise<TrialResult> {
    return this.#execute().finally(() => this.#timeline.close());
  }

  async #execute(): Promise<TrialResult> {
    const { schedule, options, durationMs, catchUp } = this.#config;
    const { owned, directory } = this.#dependencies;
    const seed = schedule.kind === "plan" ? null : schedule.seed;
    const exit = await this.#exercise(seed);
    // Without a time limit, a signal is the regular way to end a run.
    const isInterrupted = this.#interrupted.aborted && durationMs !== Infinity;
    const steps = this.#faults.played;
    await directory?.save({ version: PLAN_VERSION, ...(catchUp && { catchUp }), steps });
    this.#enter("auditing");
    const redact = this.#redact;
    await this.#finishTimeline();
    const { failOn, guarantee } = options;
    const audit = await owned.auditAndSave({ failOn, guarantee });
    const notices = [...(this.#dependencies.replay?.notices ?? []), ...this.#notices];
    const details: RunDetails = {
      command: processesOf(options)[0]?.[1].command.map(redact) ?? [],
      seed,
      faults: [...new Set(this.#faults.names)],
      unsupportedScenarios: this.#config.unsupportedScenarios,
      scenarios: this.#faults.results.map((each) => ({ ...each, steps: each.steps.map(redact) })),
      exitStatus: redact(exit.status),
      exitCode: exit.code,
      isInterrupted,
      failures: breakdownsIn(audit),
      ...this.#replayDetailsOf(audit),
    };
    const capabilities = await owned.target.capabilities();
    const report = { ...withRunWarnings(audit, notices.map(redact)), run: details };
    return { report, capabilities };
  }

  #replayDetailsOf(
    audit: AuditReport,
  ): Pick<RunDetails, "replay" | "replayOnKafka" | "reproduction"> {
    const { directory, replay } = this.#dependencies;
    const flags = confirmationFlagsOf(audit, this.#faults.played, this.#config.scenarios);
    return {
      replay: directory?.replayCommand,
      ...(directory !== null &&
        flags !== null && { replayOnKafka: `${directory.replayCommand} ${flags}` }),
      ...(replay !== undefined && { reproduction: reproductionOf(replay, audit) }),
    };
  }

  #newApplication(timeline: EventSink): Application {
    const { owned, reporters, clientEnvironment, stack } = this.#dependencies;
    const { bootstrapServers, controlUrl } = owned.cluster;
    const { options } = this.#config;
    const recordLine = outputRecorderOf(timeline, this.#redact, clock);
    return new Application({
      timeline,
      options,
      bootstrapServers,
      deployment: stack,
      env: {
        ...clientEnvironment,
        HOLDFAST_CONTROL_URL: controlUrl,
      },
      onLine: (line) => {
        this.#tracker.onOutput(line);
        recordLine(line);
      },
      onOutput: (text, stream) => reporters.emit((each) => each.onOutput?.(text, stream)),
      onNotice: (sentence) => this.#notify(sentence),
      onCrash: () => this.#timeline.append({ kind: "crash" }),
      expireClients: (expiry) => owned.target.expireClients(expiry),
    });
  }

  /** Runs the application through all phases. Resolves when the cluster is healthy and the application has ended. */
  async #exercise(seed: number | null): Promise<ApplicationExit> {
    const application = this.#application;
    const { bootstrapServers } = this.#dependencies.owned.cluster;
    const onInterruption = (): void => {
      const signal = signalNameOf(this.#interrupted);
      const isRegularEnd = this.#config.durationMs === Infinity;
      this.#timeline.append({ kind: "interruption", signal, isRegularEnd });
      application.requestStop(signal ?? "SIGTERM");
    };
    let progress = { cancel: (): void => undefined };
    const reportProgress = (): void => {
      this.#reportProgress();
      progress = clock.after(PROGRESS_INTERVAL_MS, reportProgress);
    };
    try {
      await this.#faults.check();
      await application.reset();
      // A reset may have recreated topics.
      const relists = this.#config.options.reset !== undefined;
      this.#shared?.begin(await this.#dependencies.owned.startOffsets({ relists }));
      await this.#tracker.prepare();
      this.#reporters.emit((each) => each.onBegin?.({ seed, bootstrapServers }));
      for (const sentence of this.#dependencies.stack?.notices ?? []) this.#notify(sentence);
      progress = clock.after(PROGRESS_INTERVAL_MS, reportProgress);
      this.#interrupted.addEventListener("abort", onInterruption);
      if (this.#interrupted.aborted) onInterruption();
      else await this.#phases.run(this.#interrupted);
    } finally {
      progress.cancel();
      this.#enter("stopping");
      await this.#tracker.stopFeed();
      await application.stop();
      await this.#monitor.stop();
      this.#interrupted.removeEventListener("abort", onInterruption);
      this.#faults.recordPlan();
    }
    const exit = await application.exited;
    this.#reporters.emit((each) => each.onExit?.({ exitStatus: exit.status, exitCode: exit.code }));
    return exit;
  }

  async #finishTimeline(): Promise<void> {
    await this.#tracker.finish();
    const { obstacles = [], stack } = this.#dependencies;
    for (const obstacle of [...obstacles, ...(stack?.obstacles() ?? [])])
      this.#timeline.append(redactFact({ kind: "obstacle", ...obstacle }, this.#redact));
  }

  #notify(sentence: string): void {
    if (!this.#notices.includes(sentence) && this.#notices.length < MAX_NOTICE_COUNT)
      this.#notices.push(sentence);
    this.#reporters.emit((each) => each.onNotice?.(sentence));
  }

  #reportProgress(): void {
    const [{ source, sinks, ids, arrivedCount }, { lags }] = [
      this.#tracker.deliveries,
      this.#monitor.traffic,
    ];
    const progress = {
      phase: this.#phase,
      waitingFor: ["baseline", "recovery"].includes(this.#phase) ? this.#phases.waitingFor : null,
      step: this.#faults.step,
      accepted: source === null ? null : ids.length,
      arrived: sinks.length === 0 ? null : arrivedCount,
      lag:
        lags.size === 0 ? null : [...lags.values()].reduce((sum, { pending }) => sum + pending, 0),
    };
    this.#reporters.emit((each) => each.onProgress?.(progress));
  }

  #enter(phase: RunPhase): void {
    this.#phase = phase;
    this.#timeline.append({ kind: "phase", phase });
    this.#reporters.emit((each) => each.onPhase?.(phase));
  }
}

function descriptionOf(
  { options, target, isService, situation, startTimeoutMs, commandTimeoutMs }: RunConfig,
  { owned, stack }: RunDependencies,
): RunBeginEvent {
  // JSON has no Infinity.
  const finite = (timeoutMs: number): number => Math.min(timeoutMs, Number.MAX_SAFE_INTEGER);
  const { feed, expect = [], recoveryTimeoutMs } = options;
  return {
    kind: "run-begin",
    isService,
    survivesKill: situation.survivesKill,
    hasFeed: feed !== undefined,
    inputTopic: feedSpecOf(options)?.topic ?? null,
    hasSink: expect.length > 0,
    isClusterShared: traitsOf(target).isShared,
    securityProtocol: owned.cluster.security.protocol,
    containerAddress: stack?.brokerAddress ?? null,
    startTimeoutMs: finite(startTimeoutMs),
    recoveryTimeoutMs: recoveryTimeoutMs === undefined ? null : finite(recoveryTimeoutMs),
    commandTimeoutMs: finite(commandTimeoutMs),
  };
}

function deliveryContextOf({ options, target, catchUp }: RunConfig) {
  const processes = processesOf(options).map(([, each]) => each);
  const targets = processes.filter(({ driver }) => driver !== true);
  return {
    clock,
    catchUp,
    env: options.env ?? {},
    mayCreateTopics: !traitsOf(target).isShared,
    instanceCount: targets.reduce((sum, { instances = 1 }) => sum + instances, 0),
    hasDriver: targets.length < processes.length,
  };
}

/** Adds the feed to the control of the application, and lets it drain before an instance gets SIGTERM. */
function withDraining(control: ApplicationControl, tracker: DeliveryTracker): ApplicationControl {
  return {
    feed: tracker.feedControl,
    async instanceAt(clientPort) {
      const instance = await control.instanceAt(clientPort);
      if (instance === null) return null;
      const interrupt: InstanceControl["interrupt"] = (signal) =>
        signal === "SIGTERM"
          ? tracker.duringShutdown(() => instance.interrupt(signal))
          : instance.interrupt(signal);
      return { ...instance, interrupt };
    },
  };
}

/** Returns a client with the supervisor's rights. It passes the interceptor, but no proxy that `advertise` names. */
function clientOf(
  { brokers, cluster }: OwnedCluster,
  clientId: string,
  { feed }: RunOptions,
): ClusterClient {
  const security = brokers[0]?.security ?? {};
  const writableTopic = clientId === FEED_CLIENT_ID ? feedSpecOf({ feed })?.topic : undefined;
  // A scenario may give a broker another port.
  const addressOf = (id: number) => {
    const broker = brokers.find(({ nodeId }) => nodeId === id);
    return broker && { ...broker, port: Number(cluster.node(id).address.split(":").at(-1)) };
  };
  return new ClusterClient({
    clientId,
    bootstrapServers: brokers,
    directAddresses: { get: addressOf },
    security: { ...security, ...(security.restriction && { restriction: { writableTopic } }) },
    timeoutMs: REQUEST_TIMEOUT_MS,
  });
}

/** Returns the operating system's signal that is the reason of an abort, if any. */
function signalNameOf({ reason }: { readonly reason: unknown }): NodeJS.Signals | null {
  // The keys of this table are the names of the signals.
  return typeof reason === "string" && Object.hasOwn(constants.signals, reason)
    ? (reason as NodeJS.Signals)
    : null;
}

/** Returns the variables with which the command connects as the first user, and writes the file that one names. */
async function clientEnvironmentOf(cluster: Cluster): Promise<Record<string, string>> {
  const { dataDir, security } = cluster;
  const path = clientPropertiesPathOf(cluster);
  await writeFile(path, `${propertiesText(cluster.clientConfig("java"))}\n`, { mode: 0o600 });
  const config = withFilePaths(cluster.clientConfig("librdkafka"), dataDir, security.users[0]);
  return { HOLDFAST_CLIENT_PROPERTIES: path, ...environmentOf(config) };
}

function clientPropertiesPathOf({ dataDir }: Cluster): string {
  return join(dataDir, "client.properties");
}

/** Starts the cluster. Only its start is interruptible: afterwards, it is needed for the audit. */
async function startCluster(
  { spec, target, options: { signal } }: RunConfig,
  onProgress: (sentence: string) => void,
  directory: RunDirectory | null,
): Promise<OwnedCluster> {
  const starting = new AbortController();
  const abort = (): void => starting.abort(signal?.reason);
  signal?.throwIfAborted();
  signal?.addEventListener("abort", abort);
  try {
    const timeoutMs = spec.timeoutMs ?? START_TIMEOUT_MS[target.kind];
    return await startTarget(
      { ...spec, timeoutMs, onProgress, signal: starting.signal },
      directory?.evidence,
    );
  } finally {
    signal?.removeEventListener("abort", abort);
  }
}

// Connects the parts of a trial to its cluster and its timeline. `trial.ts` drives them.
import { parseAddress } from "../../../base/address.ts";
import { SystemClock } from "../../../base/clock.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../intercept/call.ts";
import { requestLogPathOf } from "../../../intercept/supervised/request-log.ts";
import type { Saved } from "../../application/delivery/common/saved.ts";
import { DeliveryTracker } from "../../application/delivery/tracker.ts";
import { Dependencies } from "../../application/dependencies/dependencies.ts";
import { SchemaRegistryRelay } from "../../application/dependencies/schema-registry.ts";
import { describeDependency } from "../../application/dependencies/spec.ts";
import { Application } from "../../application/processes/application.ts";
import { type Routes, sharedEnvironmentOf, targetsOf } from "../../application/processes/spec.ts";
import { Setup, type SetupRun } from "../../application/processes/setup.ts";
import { EarlyCommits } from "../../../audit/checks/trial/early-commits.ts";
import { type LikelyFinding, LikelyFindings } from "../../../audit/checks/trial/likely-findings.ts";
import { Steps } from "../../../audit/checks/verdict/steps.ts";
import type { RunViews } from "../../../audit/checks/trial/views.ts";
import type { ApplicationControl, InstanceControl } from "../../../faults/model/application.ts";
import type { RunPhase } from "../../../audit/report/model/reporter.ts";
import { describeStep } from "../../../audit/report/summary/steps.ts";
import type { Finding } from "../../../audit/report/model/types.ts";
import { errorsIn, groupFindings } from "../../../audit/report/summary/verdict.ts";
import { withCount } from "../../../audit/report/findings/warnings.ts";
import type { OutputLine, RunBeginEvent } from "../../../timeline/run-events.ts";
import type { EventSink, TimelineWriter } from "../../../timeline/writer.ts";
import { Forecast } from "./forecast.ts";
import { operatorOf } from "./operator.ts";
import type { OutputLog } from "./output-log.ts";
import { outputRecorderOf } from "./output-recorder.ts";
import { aimedAt } from "../phases/aim.ts";
import { waitForCheck } from "../phases/check.ts";
import { FaultPhase } from "../phases/faults.ts";
import { Monitor } from "../phases/monitor.ts";
import { Phases } from "../phases/phases.ts";
import { Recovery } from "../phases/recovery.ts";
import { soleBootstrapNodeOf } from "../config/ports.ts";
import type { Reporters } from "./reporters.ts";
import { redactReport } from "../secrets/redacted.ts";
import type { Redactor } from "../secrets/secrets.ts";
import { ADDED_PARTITION_STEP, startAtEndWarningOf } from "./start-at-end.ts";
import type { Strategy } from "../strategies/strategy.ts";
import { clientOf, type TrialCluster } from "./trial-cluster.ts";

const MAX_WARNING_COUNT = 100;

const clock = new SystemClock();

/** Tells a trial's progress to its timeline and its reporters. */
export class Announcer {
  phase: RunPhase = "starting";
  readonly reporters: Reporters;
  readonly #warningCounts = new Map<string, number>();
  readonly #timeline: EventSink;
  #lastSuspicion = Promise.resolve();

  constructor(timeline: EventSink, reporters: Reporters) {
    this.#timeline = timeline;
    this.reporters = reporters;
  }

  /** The distinct warnings so far, each with its count. */
  get warnings(): string[] {
    return Array.from(this.#warningCounts, ([sentence, count]) => withCount(sentence, count));
  }

  enter(phase: RunPhase): void {
    this.phase = phase;
    this.#timeline.append({ kind: "phase", phase });
    this.reporters.emit((each) => each.onPhase?.(phase));
  }

  /** Reports each likely finding in order, once `explain` has settled. The final report makes a later one needless. */
  suspect(
    finding: LikelyFinding | null,
    explain: (finding: LikelyFinding) => Promise<Finding | undefined>,
  ): void {
    if (!this.reporters.has("onLikelyFinding")) return;
    const isOver = (): boolean => ["stopping", "auditing", "finished"].includes(this.phase);
    this.#lastSuspicion = this.#lastSuspicion.then(async () => {
      if (isOver()) return;
      // A fault can make the audit fail. The finding is worth knowing even without its cause.
      const audited = finding === null ? undefined : await explain(finding).catch(() => undefined);
      if (!isOver()) this.reporters.emit((each) => each.onLikelyFinding?.(finding, audited));
    });
  }

  notify(sentence: string): void {
    const count = this.#warningCounts.get(sentence) ?? 0;
    if (count > 0 || this.#warningCounts.size < MAX_WARNING_COUNT)
      this.#warningCounts.set(sentence, count + 1);
    this.reporters.emit((each) => each.onWarning?.(sentence));
  }
}

/** The destinations of a trial's events. */
export interface TrialOutputs {
  readonly timeline: Pick<TimelineWriter, "append" | "follow" | "nowMs">;
  readonly views: RunViews;
  readonly announcer: Announcer;
  readonly redactor: Redactor;
  readonly outputLog: OutputLog | undefined;
  readonly saved: Saved;
}

export interface TrialParts extends TrialOutputs {
  readonly application: Application;
  readonly dependencies: Dependencies;
  readonly schemaRegistry: SchemaRegistryRelay;
  readonly tracker: DeliveryTracker;
  readonly setup: Setup;
  readonly monitor: Monitor;
  readonly faults: FaultPhase;
  readonly recovery: Recovery;
  readonly phases: Phases;
  readonly forecast: Forecast;
}

/** Creates the parts, and records the first event. The monitor polls from now on, so stop it in the end. */
export function partsOf(
  cluster: TrialCluster,
  outputs: TrialOutputs,
  strategy: Strategy,
): TrialParts {
  const { config, owned } = cluster;
  const { timeline, announcer, views } = outputs;
  const parts = applicationPartsOf(cluster, outputs);
  const { application, dependencies, schemaRegistry, tracker, setup } = parts;
  const state = monitorOf(cluster, { ...outputs, ...parts });
  const notify = (sentence: string): void => announcer.notify(sentence);
  const operator = operatorOf(cluster, { application, tracker, state, notify });
  const recovery = new Recovery(state, views.liveness, operator);
  if (config.situation.isService) announceTimeout(outputs);
  // This reader takes the entries of `known` from the first event.
  const likely = likelyFindingsOf(cluster, outputs);
  timeline.append(beginningOf(cluster));
  const faults = new FaultPhase(
    {
      timeline,
      state,
      recovery,
      strategy,
      likely,
      waitForCheck: (signal) => waitForCheck({ state, tracker, recovery }, signal),
      target: aimedAt(state, owned.target),
      application: {
        ...withDraining(application.control, tracker),
        dependencies: dependencies.control,
        schemaRegistry,
        output: earlyCommitsOf(cluster, outputs),
        survivesKill: config.situation.survivesKill,
        soleBootstrapNode: soleBootstrapNodeOf(config, owned.cluster.nodes),
        warn: notify,
      },
      onNext: (names) => announcer.reporters.emit((each) => each.onNextSteps?.(names)),
      onResult: (result) => announcer.reporters.emit((each) => each.onStepEnd?.(result)),
    },
    config,
  );
  const phases = new Phases(
    {
      application,
      tracker,
      state,
      faults,
      recovery,
      setUp: (run) => setUp({ setup, tracker, saved: outputs.saved }, run),
      enter: (phase) => announcer.enter(phase),
      notify,
    },
    config,
  );
  if (faults.names.includes(ADDED_PARTITION_STEP)) warnOfStartAtEnd(cluster, outputs);
  const forecast = forecastOf(cluster, outputs, { faults, likely });
  return { ...outputs, ...parts, monitor: state, faults, recovery, phases, forecast };
}

/** Runs the option `setup`, and resolves with whether it has succeeded. */
async function setUp(
  { setup, tracker, saved }: Pick<TrialParts, "setup" | "tracker" | "saved">,
  run: SetupRun,
): Promise<boolean> {
  if (!(await setup.run(run))) return false;
  saved.endSetup();
  await tracker.afterSetup();
  return true;
}

/** Follows the steps, and reports the result of each. */
function forecastOf(
  { config }: TrialCluster,
  { timeline, announcer, views: { liveness } }: TrialOutputs,
  parts: { readonly faults: FaultPhase; readonly likely: LikelyFindings },
): Forecast {
  const steps = new Steps(liveness, (step) =>
    announcer.reporters.emit((each) => each.onStepResult?.(describeStep(step), forecast.stepCount)),
  );
  const forecast: Forecast = new Forecast(
    { ...parts, steps: timeline.follow(steps), liveness },
    config,
  );
  return forecast;
}

/** Reports the recovery timeout at the first step, and whenever it has grown. */
function announceTimeout({ timeline, announcer, views: { liveness } }: TrialOutputs): void {
  let announcedMs = 0;
  timeline.follow({
    read({ kind }) {
      if ((kind !== "step-begin" && kind !== "step-end") || liveness.timeoutMs <= announcedMs)
        return;
      announcedMs = liveness.timeoutMs;
      announcer.reporters.emit((each) => each.onRecoveryTimeout?.(announcedMs));
    },
  });
}

/** Warns right after the baseline, because the step that shows the loss is among the last. */
function warnOfStartAtEnd(
  cluster: TrialCluster,
  { timeline, announcer, views }: TrialOutputs,
): void {
  timeline.follow({
    read(event) {
      if (event.kind !== "phase" || event.phase !== "faults") return;
      const lines = startAtEndWarningOf(cluster, views.deliveries.source?.topic);
      if (lines.length > 0) announcer.notify(lines.map((line) => line.trim()).join(" "));
    },
  });
}

function earlyCommitsOf(
  { config }: TrialCluster,
  { timeline, views }: TrialOutputs,
): EarlyCommits | undefined {
  if (config.situation.sink === null) return undefined;
  return timeline.follow(new EarlyCommits(views.deliveries, views.traffic));
}

function likelyFindingsOf(
  { config, owned }: TrialCluster,
  { timeline, announcer, views, redactor }: TrialOutputs,
): LikelyFindings {
  const explain = async ({ kind, awaited }: LikelyFinding): Promise<Finding | undefined> => {
    const audit = await owned.auditSoFar(config.audit, awaited?.inputs ?? []);
    // A log that could not be copied would look like a loss by the cluster.
    if (audit.doubts.some(({ code }) => code === "incomplete-evidence")) return undefined;
    const errors = errorsIn(redactReport(audit, redactor.redactSaved));
    return groupFindings(errors.filter((each) => each.kind === kind))[0]?.findings[0];
  };
  return timeline.follow(
    new LikelyFindings(views, config.audit, (finding) => announcer.suspect(finding, explain)),
  );
}

/** Creates the application, and what surrounds it: its input, its output and its dependencies. */
function applicationPartsOf(cluster: TrialCluster, outputs: TrialOutputs) {
  const { timeline } = outputs;
  const dependencies: Dependencies = new Dependencies(cluster.config.dependencies, {
    timeline,
    inputs: () => tracker,
  });
  const schemaRegistry: SchemaRegistryRelay = new SchemaRegistryRelay(
    cluster.config.schemaRegistry,
    {
      timeline,
      clusterUrl: cluster.owned.cluster.schemaRegistryUrl,
      instanceAt: (clientPort) => withDraining(application.control, tracker).instanceAt(clientPort),
    },
  );
  const routes = routesOf(dependencies, schemaRegistry);
  const application: Application = applicationOf(cluster, outputs, routes, (line) =>
    tracker.onOutput(line),
  );
  timeline.follow({
    read(event) {
      // A fault has ended, or another input is tried. The baseline's check waits for a start, which keeps its backoff.
      if (event.kind === "wait-begin" && event.goal !== "check") application.resetBackoff();
    },
  });
  const tracker = trackerOf(cluster, outputs, { application, dependencies, schemaRegistry });
  const setup = new Setup(cluster.config.application.setup, {
    ...commandContextOf(cluster, routes),
    timeline,
    saved: outputs.saved,
    routes,
    timeoutMs: cluster.config.startTimeoutMs,
  });
  return { application, dependencies, schemaRegistry, tracker, setup };
}

function routesOf(dependencies: Routes, schemaRegistry: Routes): Routes {
  return {
    direct: (program) => schemaRegistry.direct(dependencies.direct(program)),
    relayed: (program) => schemaRegistry.relayed(dependencies.relayed(program)),
  };
}

function monitorOf(
  cluster: TrialCluster,
  parts: Pick<
    TrialParts,
    "timeline" | "views" | "application" | "dependencies" | "schemaRegistry" | "tracker" | "setup"
  >,
): Monitor {
  const { owned } = cluster;
  const { timeline, application, dependencies, schemaRegistry, tracker, setup } = parts;
  return new Monitor({
    timeline,
    traffic: parts.views.traffic,
    requestLogPaths: owned.cluster.nodes.map(({ id }) =>
      requestLogPathOf(owned.cluster.dataDir, id),
    ),
    ownPorts: () => [
      ...clusterPortsOf(cluster),
      ...(cluster.stack?.ownPorts ?? []),
      ...dependencies.relayPorts,
      ...schemaRegistry.relayPorts,
    ],
    application,
    tracker,
    setup,
    client: clientOf(cluster, SUPERVISOR_CLIENT_ID),
  });
}

function clusterPortsOf({ owned: { cluster } }: TrialCluster): number[] {
  return [...cluster.brokers, new URL(cluster.controlUrl).host].flatMap(
    (address) => parseAddress(address)?.port ?? [],
  );
}

function applicationOf(
  { config, owned, clientEnvironment, stack }: TrialCluster,
  { timeline, announcer, redactor, outputLog, saved }: TrialOutputs,
  routes: Routes,
  onLine: (line: OutputLine) => void,
): Application {
  const { bootstrapServers, controlUrl } = owned.cluster;
  const recordLine = outputRecorderOf(timeline, redactor.redactOutput);
  const emit = (text: string, stream: OutputLine["stream"]): void =>
    announcer.reporters.emit((each) => each.onOutput?.(text, stream));
  const isPrinted = ["inherit", "stderr"].includes(config.application.stdio);
  return new Application({
    timeline,
    application: config.application,
    isFedOnStdin: config.delivery.feed?.usesStdin === true,
    startTimeoutMs: config.startTimeoutMs,
    bootstrapServers,
    deployment: stack,
    routes,
    env: { ...clientEnvironment, HOLDFAST_CONTROL_URL: controlUrl },
    onLine: (line) => {
      onLine(line);
      const timeMs = timeline.nowMs();
      saved.whenKnown(() => {
        recordLine({ ...line, timeMs });
        outputLog?.append({ ...line, timeMs });
      });
    },
    onOutput: isPrinted
      ? emit
      : (text, stream) => saved.whenKnown(() => emit(redactor.redactSaved(text), stream)),
    onWarning: (sentence) => announcer.notify(sentence),
    onCrash: () => timeline.append({ kind: "crash" }),
    expireClients: (expiry) => owned.target.expireClients(expiry),
  });
}

function trackerOf(
  cluster: TrialCluster,
  { timeline, views, saved }: TrialOutputs,
  {
    application,
    dependencies,
    schemaRegistry,
  }: Pick<TrialParts, "application" | "dependencies" | "schemaRegistry">,
): DeliveryTracker {
  const { delivery, catchUp, application: spec } = cluster.config;
  const targets = targetsOf(spec);
  const routes = routesOf(dependencies, schemaRegistry);
  return new DeliveryTracker(delivery, {
    clock,
    timeline,
    deliveries: views.deliveries,
    catchUp,
    env: routes.direct({ command: [], env: spec.env }).env,
    saved: saved.values,
    secrets: saved,
    checkContext: commandContextOf(cluster, routes),
    schemaRegistryUrl: schemaRegistry.url,
    instanceCount: targets.flatMap(({ instances }) => instances).length,
    hasDriver: targets.length < spec.processes.length,
    connect: (clientId) => clientOf(cluster, clientId),
    requestsTo: (variable) => dependencies.requestsTo(variable),
    writeStdin: (line) => application.writeStdin(line),
  });
}

/** Returns the cluster as the commands of the options `check` and `setup` get it. */
function commandContextOf(
  { config: { application, audit }, owned, clientEnvironment }: TrialCluster,
  routes: Routes,
) {
  const { guarantee = ["at-least-once"] } = audit;
  const brokers = owned.cluster.bootstrapServers;
  const own = { ...clientEnvironment, HOLDFAST_GUARANTEE: guarantee.join(",") };
  const env = sharedEnvironmentOf(application, brokers, own);
  return { brokers, env: routes.direct({ command: [], env }).env };
}

function beginningOf({ config, owned, stack }: TrialCluster): RunBeginEvent {
  const { situation, recoveryTimeoutMs, startTimeoutMs, commandTimeoutMs } = config;
  // JSON has no Infinity.
  const finite = (timeoutMs: number): number => Math.min(timeoutMs, Number.MAX_SAFE_INTEGER);
  return {
    kind: "run-begin",
    isService: situation.isService,
    securityProtocol: owned.cluster.security.protocol,
    containerAddress: stack?.brokerAddress ?? null,
    startTimeoutMs: finite(startTimeoutMs),
    recoveryTimeoutMs: recoveryTimeoutMs === null ? null : finite(recoveryTimeoutMs),
    commandTimeoutMs: finite(commandTimeoutMs),
    dependencies: [...config.dependencies.map(describeDependency), ...(stack?.unrelayed ?? [])],
    known: config.known,
    givenSinks: config.givenSinks,
  };
}

/** Adds the feed to the control of the application, and lets it drain before an instance gets SIGTERM. */
function withDraining(control: ApplicationControl, tracker: DeliveryTracker): ApplicationControl {
  return {
    feed: tracker.feedControl,
    hasPendingInput: () => {
      const { sinks, firstPending, ids } = tracker.deliveries;
      return sinks.length === 0 || firstPending < ids.length;
    },
    async instanceAt(clientPort, program) {
      const instance = await control.instanceAt(clientPort, program);
      if (instance === null) return null;
      const interrupt: InstanceControl["interrupt"] = (signal) =>
        signal === "SIGTERM"
          ? tracker.duringShutdown(() => instance.interrupt(signal))
          : instance.interrupt(signal);
      return { ...instance, interrupt };
    },
  };
}

import { SystemClock } from "../../../base/clock.ts";
import { DeliveryTracker } from "../../application/delivery/tracker.ts";
import { Dependencies } from "../../application/dependencies/dependencies.ts";
import { SchemaRegistryRelay } from "../../application/dependencies/schema-registry.ts";
import { Application } from "../../application/processes/application.ts";
import { type Routes, sharedEnvironmentOf, targetsOf } from "../../application/processes/spec.ts";
import { Setup } from "../../application/processes/setup.ts";
import type { ApplicationControl, InstanceControl } from "../../../faults/model/application.ts";
import type { OutputLine } from "../../../timeline/run-events.ts";
import { outputRecorderOf } from "./output-recorder.ts";
import { clientOf, type TrialCluster } from "./trial-cluster.ts";
import type { TrialOutputs } from "./announcer.ts";

const clock = new SystemClock();

export interface ApplicationParts {
  readonly application: Application;
  readonly dependencies: Dependencies;
  readonly schemaRegistry: SchemaRegistryRelay;
  readonly tracker: DeliveryTracker;
  readonly setup: Setup;
}

/** Creates the application, and what surrounds it: its input, its output and its dependencies. */
export function applicationPartsOf(cluster: TrialCluster, outputs: TrialOutputs): ApplicationParts {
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
  }: Pick<ApplicationParts, "application" | "dependencies" | "schemaRegistry">,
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
    cwd: spec.cwd,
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
  return { brokers, cwd: application.cwd, env: routes.direct({ command: [], env }).env };
}

/** Adds the feed to the control of the application, and lets it drain before an instance gets SIGTERM. */
export function withDraining(
  control: ApplicationControl,
  tracker: DeliveryTracker,
): ApplicationControl {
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

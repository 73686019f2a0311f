// Runs an application briefly without faults, to learn how to describe it. `holdfast init` guesses from the result.
import { ignore } from "../../../base/ignore.ts";
import type { ClusterClient } from "../../../client/cluster-client.ts";
import { CommittedReader, type ReadBatch, recordsOf } from "../../../client/committed-reader.ts";
import { describeTopic } from "../../../client/live-topic.ts";
import { Deadline, sleep } from "../../../client/wait.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../intercept/call.ts";
import { type DeliverySpec, hasOwnIds } from "../../application/delivery/spec.ts";
import { kindOf } from "../../../audit/checks/processes/messages.ts";
import { DependencyUse } from "../../../audit/checks/applications/dependency-use.ts";
import { fedIdsIn } from "../../../audit/checks/evidence/fed-ids.ts";
import { TIMES } from "../../../audit/checks/common/times.ts";
import { withoutRisks } from "../../../audit/report/combine.ts";
import { RunViews } from "../../../audit/checks/trial/views.ts";
import type { DependencyProtocol } from "../../../faults/model/dependency.ts";
import type { DependencyCallEvent, RunEvent } from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import { configOf, configOfJob } from "../config/config.ts";
import type { RunOptions } from "../options/options.ts";
import { FAILURE, fileSinksOf, isResult, reportsFailure, stdoutSinksOf } from "./output-search.ts";
import { ADDED_PARTITION_STEP, startAtEndWarningOf } from "../trial/start-at-end.ts";
import { FixedPlan } from "../strategies/fixed-plan.ts";
import { searchTables } from "./table-search.ts";
import { clientOf, type TrialCluster } from "../trial/trial-cluster.ts";
import type { TrialParts } from "../trial/trial-parts.ts";
import { trial } from "../trial/trial.ts";

const POLL_MS = 250;
/** A trial ends when the application has shown nothing new for this long: once it waits for input, and once it has started. */
const QUIET_MS = { idle: 2_000, started: 10_000 };
/** The topics that Kafka, Streams and Connect keep for themselves. */
const INTERNAL_TOPIC = /^_|-(changelog|repartition)$|connect[-_.](config|offset|status)/;
/** A usual address of a developer's broker, such as localhost:9092 or 127.0.0.1:29092. */
const LOCAL_BROKER = /(?:localhost|127\.0\.0\.1|::1\]?):([1-5]?909[2-4])\b/;
const READS: ReadonlySet<string> = new Set(["GET", "HEAD", "SELECT"]);
/** Overrides the options that would make a trial play faults, or save a report. */
const WITHOUT_FAULTS: RunOptions = {
  faults: ["none"],
  jobs: 1,
  plan: undefined,
  shard: undefined,
  durationMs: undefined,
  report: undefined,
};

/** The facts that are known while the application runs. */
interface Activity {
  readonly read: readonly string[];
  readonly written: readonly string[];
  /** The topics that it has looked up, but neither read nor written. */
  readonly lookedUp: readonly string[];
  readonly groups: readonly string[];
  readonly isTransactional: boolean;
  /** Whether it has sent any request to a broker. */
  readonly hasConnected: boolean;
  /** The port of a local broker that its output names. Most clients log the address that they cannot reach. */
  readonly loggedBrokerPort: number | undefined;
  /** The TCP ports on which it listens, or that its containers publish. */
  readonly ports: readonly number[];
  /** The `IP:PORT` or the Unix socket of the servers to which it was connected without a relay. */
  readonly servers: readonly string[];
  /** The dependencies and Compose services that it has called. */
  readonly called: readonly string[];
  /** Set if it has ended by itself. */
  readonly exit: { readonly status: string; readonly code: number } | undefined;
}

/** A dependency to which the application has written the id of an input. */
export interface Store {
  readonly name: string;
  readonly protocol: DependencyProtocol;
  /** Why its tables could not be searched, as a sentence. */
  readonly error?: string;
}

/** The behaviour of an application in a trial without faults. */
export interface Observation extends Activity {
  /** The topics that it has looked up, and that nothing has created. */
  readonly missing: readonly string[];
  /** The sinks in which an id has arrived: those of the options, or else the topics and tables that a search has found. */
  readonly reached: readonly string[];
  /** The sinks for the files and for the lines of stdout that have an id. Either may be a log. */
  readonly files: readonly string[];
  readonly lines: readonly string[];
  readonly stores: readonly Store[];
  /** Why the last input was not accepted, if none was. */
  readonly inputError: string | null;
  /** Whether its output reports a failure for most inputs. */
  readonly rejectsInput: boolean;
  /** The lines of the warning about a consumer that starts at the end of the log. Empty if its step is skipped. */
  readonly startAtEndWarning: readonly string[];
  /** Why a run without faults would not pass, in sentences. Without a described output, only why it would not start. */
  readonly problems: readonly string[];
  /** A sentence for each API version that the brokers have rejected. */
  readonly rejections: readonly string[];
}

/**
 * Runs the application once. If the options describe its output, that is an ordinary run without faults. Otherwise the
 * output is searched for. Rejects with the reason of the option `signal` if that aborts.
 */
export async function observe(options: RunOptions): Promise<Observation> {
  const config = await configOfJob(configOf({ ...options, ...WITHOUT_FAULTS }), 1);
  const isDescribed = config.delivery.sinks.length > 0 || config.delivery.check !== null;
  const views = new RunViews();
  const observer = new Observer(views);
  const { report } = await trial(config, {
    views,
    strategy: new FixedPlan([], config.startTimeoutMs),
    readers: [observer],
    phases: (cluster, parts, signal) => observer.run({ cluster, parts, signal }, isDescribed),
  });
  options.signal?.throwIfAborted();
  const errors = report.findings.filter(({ severity }) => severity === "error");
  const problems = [
    ...errors.map(({ message }) => `Without any fault: ${message}`),
    ...withoutRisks(report).doubts.map(({ reason, remedy }) => `${reason} ${remedy}`),
  ];
  return {
    ...observer.result(config.delivery),
    problems: isDescribed || observer.hasStartFailed ? problems : [],
    rejections: report.warnings.flatMap(({ code, message }) =>
      code === "unsupported-request" ? message : [],
    ),
  };
}

interface RunningTrial {
  readonly cluster: TrialCluster;
  readonly parts: TrialParts;
  readonly signal: AbortSignal;
}

/** Sums up the timeline of one trial, and decides when that has shown enough. */
class Observer implements EventReader {
  /** Whether a readiness check or the option `setup` has failed. */
  hasStartFailed = false;
  readonly #views: RunViews;
  readonly #dependencies = new DependencyUse();
  readonly #namedTopics = new Set<string>();
  readonly #ports = new Set<number>();
  readonly #stdout: string[] = [];
  /** By dependency, the first call that has written an id. */
  readonly #firstWrites = new Map<string, DependencyCallEvent>();
  readonly #found = new Set<string>();
  readonly #missing: string[] = [];
  readonly #stores: Store[] = [];
  #startAtEndWarning: readonly string[] = [];
  #startMs = Infinity;
  #failureLineCount = 0;
  #loggedBrokerPort: number | undefined;
  #isTransactional = false;
  #exit: Activity["exit"];

  constructor(views: RunViews) {
    this.#views = views;
  }

  read(event: RunEvent): void {
    this.#dependencies.read(event);
    if (event.kind === "output") this.#readLine(event.text, event.stream);
    else if (event.kind === "dependency-call") this.#readCall(event);
    else if (event.kind === "not-ready" || event.kind === "setup-failed")
      this.hasStartFailed = true;
    else if (event.kind === "request") {
      for (const { topic } of event.request.topics) this.#namedTopics.add(topic);
      this.#isTransactional ||= event.request.transactionalIds.length > 0;
    }
  }

  /** Runs the application, and then looks at the topics and tables while the cluster and the containers still exist. */
  async run(running: RunningTrial, isDescribed: boolean): Promise<void> {
    const { cluster, parts, signal } = running;
    const ended = new AbortController();
    void parts.application.exited.then(() => ended.abort());
    this.#startMs = parts.monitor.nowMs;
    if (isDescribed) await parts.phases.run(signal);
    else await this.#watch({ ...running, signal: AbortSignal.any([ended.signal, signal]) });
    if (ended.signal.aborted) this.#exit = await parts.application.exited;
    if (!cluster.config.skip.includes(ADDED_PARTITION_STEP))
      this.#startAtEndWarning = startAtEndWarningOf(cluster, this.#views.deliveries.source?.topic);
    // Docker publishes a port whether or not anything listens, so these are no sign of a start.
    for (const port of cluster.stack?.applicationPorts ?? []) this.#ports.add(port);
    const client = clientOf(cluster, SUPERVISOR_CLIENT_ID);
    try {
      for (const topic of this.#activity.lookedUp)
        await client
          .withAnyBroker((send) => describeTopic(send, topic, null))
          .catch(() => this.#missing.push(topic));
      if (isDescribed || hasOwnIds(cluster.config.delivery)) return;
      await this.#searchTopics(client, signal);
      await this.#searchStores(running);
    } finally {
      client.close();
    }
  }

  /** Call it when the application has ended, and so has flushed its output. */
  result({ feed, sinks }: DeliverySpec): Omit<Observation, "problems" | "rejections"> {
    const { ids, sinks: outputs, inputError } = this.#views.deliveries;
    // The timeline has only the short names of the sinks.
    const reached = sinks.filter((_, index) => outputs[index]?.arrivalCount);
    const fedPath = feed?.path;
    return {
      ...this.#activity,
      missing: this.#missing,
      reached: [...this.#found, ...reached.map(({ name }) => name)],
      files: ids.length === 0 ? [] : fileSinksOf(".", { sinceMs: this.#startMs, ids, fedPath }),
      lines: stdoutSinksOf(this.#stdout, ids),
      stores: this.#stores,
      startAtEndWarning: this.#startAtEndWarning,
      inputError: ids.length === 0 ? inputError : null,
      rejectsInput: ids.length > 0 && this.#failureLineCount >= ids.length / 2,
    };
  }

  get #activity(): Activity {
    const own = (topics: Iterable<string>): string[] =>
      [...topics].filter((topic) => !INTERNAL_TOPIC.test(topic));
    const { firstFetchesMs, writtenTopics, groups, processes } = this.#views.traffic;
    const read = own(firstFetchesMs.keys());
    const written = own(writtenTopics);
    const { undescribed: servers = [], spared: called = [] } = this.#dependencies.scope ?? {};
    return {
      read,
      written,
      lookedUp: own(this.#namedTopics).filter((topic) => ![...read, ...written].includes(topic)),
      groups: [...groups.keys()],
      isTransactional: this.#isTransactional,
      hasConnected: processes.size > 0,
      loggedBrokerPort: this.#loggedBrokerPort,
      ports: [...this.#ports],
      servers,
      called,
      exit: this.#exit,
    };
  }

  #readLine(text: string, stream: "stdout" | "stderr"): void {
    if (stream === "stdout" && fedIdsIn(text).length > 0) this.#stdout.push(text);
    const isFailure = reportsFailure(text) && kindOf({ text, stream }) !== "node-warning";
    if (isFailure && this.#views.traffic.isActive) this.#failureLineCount += 1;
    const port = LOCAL_BROKER.exec(text)?.[1];
    if (port !== undefined) this.#loggedBrokerPort ??= Number(port);
  }

  #readCall(call: DependencyCallEvent): void {
    if (call.inputs.length === 0 || READS.has(call.operation) || call.effect === "none") return;
    if (!this.#firstWrites.has(call.endpoint)) this.#firstWrites.set(call.endpoint, call);
  }

  /** Starts the application, and resolves when it shows nothing new. */
  async #watch({ cluster, parts, signal }: RunningTrial): Promise<void> {
    const { application, tracker, monitor, announcer, setup, saved } = parts;
    const { startTimeoutMs } = cluster.config;
    announcer.enter("baseline");
    const deadlineMs = monitor.nowMs + startTimeoutMs + QUIET_MS.started;
    const problem = await application.start(startTimeoutMs, signal, () =>
      setup.run({ signal, onWait: ignore, isUnderFaults: false }),
    );
    saved.endSetup();
    if (problem !== null) monitor.append({ kind: "not-ready", problem });
    if (this.hasStartFailed) return;
    if (!signal.aborted) tracker.startFeed();
    let seen = "";
    let seenMs = monitor.nowMs;
    while (!signal.aborted) {
      for (const port of await application.listeningPorts()) this.#ports.add(port);
      const now = JSON.stringify(this.#activity);
      if (now !== seen) [seen, seenMs] = [now, monitor.nowMs];
      if (monitor.nowMs > Math.min(deadlineMs, seenMs + this.#quietMs(application.names))) break;
      await sleep(POLL_MS, signal);
    }
  }

  #quietMs(instances: readonly string[]): number {
    const { read, hasConnected, loggedBrokerPort, ports } = this.#activity;
    const { isActive, processes } = this.#views.traffic;
    const { source } = this.#views.deliveries;
    if (!hasConnected && loggedBrokerPort !== undefined) return QUIET_MS.started;
    const hasStarted = source?.topic ? read.length > 0 : hasConnected || ports.length > 0;
    if (!hasStarted) return Infinity;
    const isIdle = source === null && isActive && processes.size >= instances.length;
    return isIdle ? QUIET_MS.idle : QUIET_MS.started;
  }

  /** It also reads open transactions. A topic that cannot be read counts as not reached. */
  async #searchTopics(client: ClusterClient, signal: AbortSignal): Promise<void> {
    const { ids, source } = this.#views.deliveries;
    for (const topic of this.#activity.written) {
      if (topic === source?.topic || FAILURE.test(topic)) continue;
      const visit = (batch: ReadBatch): void => {
        for (const { key, value, headers } of recordsOf(batch)) {
          const fields = [key, value, ...headers.flatMap((each) => [each.key, each.value])];
          const present = fields.filter((field) => field !== null);
          if (isResult(present, ids)) this.#found.add(`topic:${topic}`);
        }
      };
      const reader = new CommittedReader(client, topic);
      const deadline = new Deadline(signal, TIMES.ownRequestTimeoutMs);
      await reader
        .read(deadline, visit)
        .then(() => reader.readUnstable(deadline, visit))
        .catch(ignore);
    }
  }

  async #searchStores({ cluster: { config }, parts }: RunningTrial): Promise<void> {
    for (const spec of config.dependencies) {
      const call = this.#firstWrites.get(spec.name);
      if (call === undefined) continue;
      const id = this.#views.deliveries.ids[Math.min(...call.inputs)] ?? "";
      const { sinks, ...failure } =
        call.protocol === "postgresql"
          ? await searchTables(spec, id, { ...config, routes: parts.dependencies })
          : { sinks: [] };
      for (const sink of sinks) this.#found.add(sink);
      this.#stores.push({ name: spec.name, protocol: call.protocol, ...failure });
    }
  }
}

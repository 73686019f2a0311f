// Runs an application briefly without faults, to learn how to describe it. `holdfast init` writes the result down.
import { lookup } from "node:dns/promises";
import { type Address, parseAddress } from "../../base/address.ts";
import { ignore } from "../../base/ignore.ts";
import type { ClusterClient } from "../../client/cluster-client.ts";
import { CommittedReader, type ReadBatch, recordsOf } from "../../client/committed-reader.ts";
import { Deadline, sleep } from "../../client/wait.ts";
import { SUPERVISOR_CLIENT_ID } from "../../intercept/call.ts";
import { parseLocation } from "../application/dependencies/location.ts";
import type { Environment } from "../application/processes/spec.ts";
import { DependencyUse } from "../checks/dependency-use.ts";
import { TIMES } from "../checks/times.ts";
import type { Traffic } from "../checks/traffic.ts";
import { RunViews } from "../checks/views.ts";
import { checkPlatform } from "../control/client/start-cluster.ts";
import type { RunEvent } from "../timeline/run-events.ts";
import type { EventReader } from "../timeline/writer.ts";
import { configOf, configOfJob } from "./config.ts";
import type { RunOptions } from "./options.ts";
import { FAILURE, fileSinksOf, isResult, stdoutSinksOf } from "./output-search.ts";
import { FixedPlan } from "./strategies/fixed-plan.ts";
import { clientOf, type TrialCluster } from "./trial-cluster.ts";
import type { TrialParts } from "./trial-parts.ts";
import { trial } from "./trial.ts";

const POLL_MS = 250;
/** A trial ends when the application has shown nothing new for this long: once it works, and once it has started. */
const QUIET_MS = { working: 2_000, started: 10_000 };
/** The topics that Kafka, Streams and Connect keep for themselves. */
const INTERNAL_TOPIC = /^_|-(changelog|repartition)$|connect[-_.](config|offset|status)/;

/** The behaviour of an application in a trial without faults. */
export interface Observation {
  /** The topic that was fed, if any. */
  readonly fed: string | undefined;
  readonly read: readonly string[];
  readonly written: readonly string[];
  /** The sinks in which a fed id has arrived, without a word of failure. */
  readonly reached: readonly string[];
  /** The topics that it has looked up, but neither read nor written. They may not have existed. */
  readonly lookedUp: readonly string[];
  readonly groups: readonly string[];
  readonly isTransactional: boolean;
  /** Whether it has sent any request to a broker. */
  readonly hasConnected: boolean;
  /** The TCP ports on which it listens, or that its containers publish. */
  readonly ports: readonly number[];
  /** The other servers to which it was connected, each with the names of the variables that have its address. */
  readonly servers: readonly { readonly address: string; readonly variables: readonly string[] }[];
  /** The Compose services that it has called. */
  readonly services: readonly string[];
  /** Set if it has ended by itself. */
  readonly exit: { readonly status: string; readonly code: number } | undefined;
}

/**
 * Runs the application without input. A pipeline writes nothing then, so one that reads a topic is run again, and that
 * topic is fed. Rejects with the reason of the option `signal` if that aborts.
 */
export async function observe(
  options: RunOptions,
  onFeed: (topic: string) => void,
): Promise<Observation> {
  checkPlatform();
  const idle = await observeOnce(options);
  const topic = inputTopicOf(idle);
  if (topic === undefined) return idle;
  onFeed(topic);
  const fed = await observeOnce({ ...options, feed: `topic:${topic}` }, { topic, idle });
  return fed.read.includes(topic) ? fed : idle;
}

/**
 * Returns the topic from which an application most likely takes its input. If that does not exist, a consumer only looks
 * it up, and then waits or fails.
 */
export function inputTopicOf({
  read,
  written,
  lookedUp,
  groups,
  exit,
}: Observation): string | undefined {
  const mayLackTopic = groups.length > 0 || (exit !== undefined && exit.code !== 0);
  return [...read, ...(mayLackTopic ? lookedUp : [])].find(
    (topic) => !written.includes(topic) && !FAILURE.test(topic),
  );
}

/** The topic that a second trial feeds, and the result of the first. */
interface Feeding {
  readonly topic: string;
  readonly idle: Observation;
}

async function observeOnce(options: RunOptions, feeding?: Feeding): Promise<Observation> {
  const config = await configOfJob(configOf({ ...options, faults: ["none"], jobs: 1 }), 1);
  const views = new RunViews();
  const observer = new Observer(views, feeding);
  await trial(config, {
    views,
    strategy: new FixedPlan([], config.startTimeoutMs),
    readers: [observer],
    phases: (cluster, parts, signal) => observer.watch(cluster, parts, signal),
  });
  options.signal?.throwIfAborted();
  const servers = observer.addresses.map(async (address) => ({
    address,
    variables: await variablesNaming(address, process.env),
  }));
  return { ...observer.facts, reached: observer.reached(), servers: await Promise.all(servers) };
}

/** Sums up the timeline of one trial, and decides when that has shown enough. */
class Observer implements EventReader {
  readonly #feeding: Feeding | undefined;
  readonly #traffic: Traffic;
  readonly #dependencies = new DependencyUse();
  readonly #namedTopics = new Set<string>();
  readonly #ports = new Set<number>();
  readonly #ids: readonly string[];
  readonly #stdout: string[] = [];
  readonly #reachedTopics = new Set<string>();
  #startMs = Infinity;
  #isTransactional = false;
  #exit: Observation["exit"];

  constructor({ traffic, deliveries }: RunViews, feeding: Feeding | undefined) {
    this.#traffic = traffic;
    this.#ids = deliveries.ids;
    this.#feeding = feeding;
  }

  get addresses(): readonly string[] {
    return this.#dependencies.scope?.undescribed ?? [];
  }

  get facts(): Omit<Observation, "servers" | "reached"> {
    const own = (topics: Iterable<string>): string[] =>
      [...topics].filter((topic) => !INTERNAL_TOPIC.test(topic));
    const { firstFetchesMs, writtenTopics, groups, processes } = this.#traffic;
    const [read, written] = [own(firstFetchesMs.keys()), own(writtenTopics)];
    return {
      fed: this.#feeding?.topic,
      read,
      written,
      lookedUp: own(this.#namedTopics).filter((topic) => ![...read, ...written].includes(topic)),
      groups: [...groups.keys()],
      isTransactional: this.#isTransactional,
      hasConnected: processes.size > 0,
      ports: [...this.#ports],
      services: this.#dependencies.scope?.spared ?? [],
      exit: this.#exit,
    };
  }

  /** Call it when the application has ended, and so has flushed its output. */
  reached(): string[] {
    return [
      ...Array.from(this.#reachedTopics, (topic) => `topic:${topic}`),
      ...(this.#ids.length === 0 ? [] : fileSinksOf(".", this.#startMs, this.#ids)),
      ...stdoutSinksOf(this.#stdout, this.#ids),
    ];
  }

  read(event: RunEvent): void {
    if (event.kind === "output" && event.stream === "stdout" && /\d{14}/.test(event.text))
      this.#stdout.push(event.text);
    this.#dependencies.read(event);
    if (event.kind !== "request") return;
    for (const { topic } of event.request.topics) this.#namedTopics.add(topic);
    this.#isTransactional ||= event.request.transactionalIds.length > 0;
  }

  /** Starts the application, and resolves when it has ended or shows nothing new. */
  async watch(
    cluster: TrialCluster,
    { application, tracker, monitor, announcer }: TrialParts,
    interrupted: AbortSignal,
  ): Promise<void> {
    const [{ startTimeoutMs }, { stack }] = [cluster.config, cluster];
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, interrupted]);
    void application.exited.then(() => ended.abort());
    announcer.enter("baseline");
    this.#startMs = monitor.nowMs;
    const deadlineMs = monitor.nowMs + startTimeoutMs + QUIET_MS.started;
    await application.start(startTimeoutMs, signal);
    if (!signal.aborted) tracker.startFeed();
    let [seen, seenMs] = ["", monitor.nowMs];
    while (!signal.aborted) {
      for (const port of await application.listeningPorts()) this.#ports.add(port);
      const now = JSON.stringify([this.facts, this.addresses]);
      if (now !== seen) [seen, seenMs] = [now, monitor.nowMs];
      if (monitor.nowMs > Math.min(deadlineMs, seenMs + this.#quietMs(application.names))) break;
      await sleep(POLL_MS, signal);
    }
    // Docker publishes a port whether or not anything listens, so these are no sign of a start.
    for (const port of stack?.applicationPorts ?? []) this.#ports.add(port);
    if (ended.signal.aborted) this.#exit = await application.exited;
    await this.#searchTopics(clientOf(cluster, SUPERVISOR_CLIENT_ID), interrupted);
  }

  /** It also reads open transactions, and closes the client. A topic that cannot be read counts as not reached. */
  async #searchTopics(client: ClusterClient, signal: AbortSignal): Promise<void> {
    const { fed, written } = this.facts;
    for (const topic of written.filter(
      (each) => fed !== undefined && each !== fed && !FAILURE.test(each),
    )) {
      const visit = async (batch: ReadBatch): Promise<void> => {
        for (const { key, value, headers } of await recordsOf(batch)) {
          const fields = [key, value, ...headers.flatMap((each) => [each.key, each.value])];
          if (
            isResult(
              fields.map((field) => field ?? ""),
              this.#ids,
            )
          )
            this.#reachedTopics.add(topic);
        }
      };
      const reader = new CommittedReader(client, topic);
      const deadline = new Deadline(signal, TIMES.ownRequestTimeoutMs);
      await reader
        .read(deadline, visit)
        .then(() => reader.readUnstable(deadline, visit))
        .catch(ignore);
    }
    client.close();
  }

  #quietMs(instances: readonly string[]): number {
    const { fed, read, written, hasConnected, ports } = this.facts;
    const { isActive, processes } = this.#traffic;
    const hasStarted = fed === undefined ? hasConnected || ports.length > 0 : read.includes(fed);
    if (!hasStarted) return Infinity;
    const earlier = this.#feeding?.idle.written;
    const isWorking =
      earlier === undefined ? isActive : written.some((topic) => !earlier.includes(topic));
    return isWorking && processes.size >= instances.length ? QUIET_MS.working : QUIET_MS.started;
  }
}

/** Resolves with the names of the variables whose URL or `HOST:PORT` leads to `address`, which has an IP address. */
export async function variablesNaming(address: string, env: Environment): Promise<string[]> {
  const server = parseAddress(address);
  const names = Object.entries(env).map(async ([name, value = ""]) => {
    const named = addressIn(value);
    if (named === null || named.port !== server?.port) return [];
    const found = await lookup(named.host, { all: true }).catch(() => []);
    return found.some((each) => each.address === server.host) ? [name] : [];
  });
  return (await Promise.all(names)).flat();
}

function addressIn(text: string): Address | null {
  try {
    return parseLocation(text).address;
  } catch {
    return null;
  }
}

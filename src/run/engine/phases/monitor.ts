import { actsAs } from "../../../intercept/faults/rules.ts";
import { FEED_CLIENT_ID, type RunEvent, type RunFact } from "../../../timeline/run-events.ts";
import { addressText } from "../../../base/address.ts";
import { SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { hasFailed } from "../../../audit/checks/processes/calls.ts";
import type { ClusterClient } from "../../../client/cluster-client.ts";
import { groupLag } from "../../../client/group-lag.ts";
import { sleep } from "../../../client/wait.ts";
import { describeTopic } from "../../../client/live-topic.ts";
import { type RequestLogEntry, RequestLogTail } from "../../../intercept/supervised/request-log.ts";
import type { DeliveryTracker } from "../../application/delivery/tracker.ts";
import type { Application } from "../../application/processes/application.ts";
import { namesOf } from "../../application/addresses/server-names.ts";
import type { Environment } from "../../application/processes/spec.ts";
import type { Setup } from "../../application/processes/setup.ts";
import {
  type ObservedTraffic,
  UNKNOWN_PROCESS,
} from "../../../audit/checks/processes/process-traffic.ts";
import type { EventSink, TimelineWriter } from "../../../timeline/writer.ts";

const TRAFFIC_POLL_MS = 50;
const DELIVERY_POLL_MS = 100;
const LAG_POLL_MS = 500;
const TOPIC_POLL_MS = 250;
const SERVER_POLL_MS = 1_000;
/** A crawler connects to any number of servers. */
const MAX_SERVER_COUNT = 100;
const CONSUMER_APIS = ["Fetch", "JoinGroup", "ConsumerGroupHeartbeat"];

const clock = new SystemClock();

export interface MonitorDependencies {
  readonly timeline: Pick<TimelineWriter, "append" | "nowMs">;
  readonly traffic: ObservedTraffic;
  /** The path of each node's request log. */
  readonly requestLogPaths: readonly string[];
  readonly application: Pick<Application, "instanceAt" | "names" | "servers" | "unixServers">;
  /** Returns the ports at which the run serves the application now: those of the brokers, the relays and the control API. */
  readonly ownPorts: () => readonly number[];
  /** The variables in which the application may find the address of a server. */
  readonly variables: Environment;
  /** The entries of the option `allow`, which may name a server by its host. */
  readonly allow?: readonly string[] | undefined;
  readonly tracker: Pick<DeliveryTracker, "poll" | "check">;
  readonly setup?: Pick<Setup, "wasRunningAt">;
  /** A client whose requests get no faults. The monitor closes it. */
  readonly client: ClusterClient;
}

/** The live state of the application, on which the phases of a run base their decisions. */
export interface LiveState extends EventSink {
  readonly traffic: ObservedTraffic;
  /** The time on the clock of the timeline, in ms since the epoch. */
  readonly nowMs: number;
  /** Resolves when the inputs and arrivals from before the call are on the timeline, or when `signal` aborts. */
  syncDelivery(signal: AbortSignal): Promise<void>;
  /** Resolves with true once `condition` holds, or with false when `signal` aborts. */
  until(condition: (nowMs: number) => boolean, signal: AbortSignal): Promise<boolean>;
}

/** Polls the brokers and the sinks, and appends what it finds to the timeline. Each source is polled on its own, so that a slow sink delays no other. */
export class Monitor implements LiveState {
  readonly traffic: ObservedTraffic;
  /** The names of the clients that have consumed, but get no faults. Their requests are not on the timeline. */
  readonly sparedConsumers = new Set<string>();
  readonly #dependencies: MonitorDependencies;
  readonly #tails: readonly RequestLogTail[];
  readonly #ownPorts = new Set<number>();
  /** The client ports of the commands of `check` and `setup`. A search for the owner of a port is slow. */
  readonly #commandPorts = new Set<number>();
  readonly #servers = new Set<string>();
  readonly #stopped = new AbortController();
  readonly #loops: Promise<unknown>;
  /** Older log entries belong to an earlier cluster in the same directory. */
  readonly #startMs = clock.wallMs();
  /** The number of calls of `syncDelivery`, and of those after which a poll without a lag has begun and ended. */
  readonly #syncs = { requested: 0, done: 0 };
  #failure: { readonly error: unknown } | null = null;

  /** Starts to poll. Call `stop` in the end. */
  constructor(dependencies: MonitorDependencies) {
    this.#dependencies = dependencies;
    this.#tails = dependencies.requestLogPaths.map((path) => new RequestLogTail(path));
    this.traffic = dependencies.traffic;
    this.#loops = Promise.all([
      this.#every(TRAFFIC_POLL_MS, () => this.#readTraffic()),
      this.#every(DELIVERY_POLL_MS, () => this.#readDelivery()),
      this.#every(LAG_POLL_MS, () => this.#readLags()),
      this.#every(TOPIC_POLL_MS, () => this.#readTopicConfigs()),
      this.#every(SERVER_POLL_MS, () => this.#readServers()),
    ]);
  }

  get nowMs(): number {
    return this.#dependencies.timeline.nowMs();
  }

  append(fact: RunFact): void {
    this.#dependencies.timeline.append(fact);
  }

  /** Rejects if the state can no longer be kept current, which would otherwise look like a stall. */
  async until(condition: (nowMs: number) => boolean, signal: AbortSignal): Promise<boolean> {
    while (!signal.aborted) {
      if (this.#failure !== null) throw this.#failure.error;
      if (condition(this.nowMs)) return true;
      await sleep(TRAFFIC_POLL_MS, signal);
    }
    return false;
  }

  async syncDelivery(signal: AbortSignal): Promise<void> {
    const number = (this.#syncs.requested += 1);
    await this.until(() => this.#syncs.done >= number, signal);
  }

  /**
   * Whether an open connection is that of a driver, or of a command of the options `check` and `setup`. While such a
   * command runs, that includes a connection whose owner cannot be found, as that of an application behind a proxy.
   */
  async isBystander(clientPort: number): Promise<boolean> {
    const sender = await this.#senderOf(clientPort, this.nowMs, clock.nowMs());
    return sender === "other" || sender?.isDriver === true;
  }

  /** Records which instance has made each failed call, so that a stall can name that error. */
  read(event: RunEvent): void {
    if (event.kind !== "dependency-call" || !hasFailed(event)) return;
    const { clientPort } = event;
    // A flood of failures shares one search for the owners.
    const seenMs = clock.nowMs() - SERVER_POLL_MS;
    this.#dependencies.application.instanceAt(clientPort, { seenMs }).then((instance) => {
      if (instance !== null && !this.#stopped.signal.aborted)
        this.append({ kind: "call-owner", clientPort, process: instance.name });
    }, ignore);
  }

  /** Stops polling, and reads the last requests. */
  async stop(): Promise<void> {
    if (this.#stopped.signal.aborted) return;
    this.#stopped.abort();
    this.#dependencies.client.close();
    await this.#loops;
    try {
      await this.#readTraffic();
    } finally {
      for (const tail of this.#tails) tail.close();
    }
  }

  async #every(intervalMs: number, poll: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopped;
    try {
      while (!signal.aborted) {
        await poll();
        await sleep(intervalMs, signal);
      }
    } catch (error) {
      this.#failure ??= { error };
    }
  }

  async #readTraffic(): Promise<void> {
    const requests = this.#tails.flatMap((tail) => [...tail.read()]);
    const seenMs = clock.nowMs();
    for (const request of requests) {
      if (request.timestampMs < this.#startMs || request.clientId === FEED_CLIENT_ID) continue;
      const instance = await this.#senderOf(request.sender.port, request.timestampMs, seenMs);
      if (instance === "other") continue;
      if (instance?.isDriver !== true) this.#record(request, instance?.name);
      else if (CONSUMER_APIS.some((api) => actsAs(request, api)))
        this.sparedConsumers.add(instance.name);
    }
  }

  #record(request: RequestLogEntry, sender: string | undefined): void {
    const [only = UNKNOWN_PROCESS, ...others] = this.#dependencies.application.names;
    const process = sender ?? (others.length === 0 ? only : UNKNOWN_PROCESS);
    this.append({ kind: "request", process, request });
  }

  /** A command of the options `check` and `setup` may be a Kafka client too. While it runs, an unknown connection is taken for its own. */
  async #senderOf(port: number, timestampMs: number, seenMs: number) {
    const { application, tracker, setup } = this.#dependencies;
    if (![tracker.check, setup].some((each) => each?.wasRunningAt(timestampMs)))
      return await application.instanceAt(port, { seenMs });
    if (this.#commandPorts.has(port)) return "other";
    const instance = await application.instanceAt(port, { mayBeOther: true, seenMs });
    if (instance === null) this.#commandPorts.add(port);
    return instance ?? "other";
  }

  async #readDelivery(): Promise<void> {
    const { requested, done } = this.#syncs;
    await this.#dependencies.tracker.poll({ mayLag: requested === done });
    this.#syncs.done = requested;
  }

  async #readTopicConfigs(): Promise<void> {
    const { writtenTopics, fetches, topicConfigs } = this.traffic;
    for (const topic of writtenTopics.union(fetches)) {
      if (topicConfigs.has(topic)) continue;
      // During a fault no broker may respond. The next poll tries again.
      const described = await this.#dependencies.client
        .withAnyBroker((send) => describeTopic(send, topic, null))
        .catch(() => null);
      if (described === null) continue;
      const { config, isCompacted } = described;
      this.append({ kind: "topic-config", topic, config: { ...config, isCompacted } });
    }
  }

  async #readLags(): Promise<void> {
    const { client } = this.#dependencies;
    for (const each of this.traffic.committingGroups) {
      const { name: group, topics, apis } = each;
      const startMs = this.nowMs;
      // The records behind a replaced group's offsets are its successor's work.
      const lag = this.traffic.isReplaced(each)
        ? { pending: 0, committed: 0, offsets: [] }
        : await groupLag(client, group, [...topics], { isShareGroup: apis.has("ShareFetch") });
      if (lag !== null) this.append({ kind: "group-lag", group, startMs, ...lag });
    }
  }

  async #readServers(): Promise<void> {
    const { application, ownPorts, variables, allow = [] } = this.#dependencies;
    const servers = await application.servers();
    // A scenario may give a broker another port, and a connection to the old one may linger.
    for (const port of ownPorts()) this.#ownPorts.add(port);
    const others = servers.filter(({ port }) => !this.#ownPorts.has(port));
    for (const server of [...others, ...(await application.unixServers())]) {
      const address = typeof server === "string" ? server : addressText(server);
      if (this.#servers.has(address) || this.#servers.size >= MAX_SERVER_COUNT) continue;
      this.#servers.add(address);
      const names = typeof server === "string" ? {} : await namesOf(server, variables, allow);
      this.append({ kind: "other-server", address, ...names });
    }
  }
}

import type { TrafficView, Writer } from "../../../faults/selection.ts";
import type { FetchSummary, Interval } from "../../../faults/model/traffic-summary.ts";
import type { TopicFilter } from "../../../faults/model/types.ts";
import { actsAs } from "../../../intercept/faults/rules.ts";
import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import type { GroupLagEvent, RunEvent, TopicConfigEvent } from "../../../timeline/run-events.ts";
import { type Call, type CallName, Calls, hasFailed, nameOf } from "./calls.ts";
import { Occurrences } from "../common/occurrences.ts";
import { Programs } from "./programs.ts";
import { WorkClock } from "../common/work-clock.ts";

/** The process name for a request whose connection closed before the run could find out which process owned it. */
export const UNKNOWN_PROCESS = "the application";

/** The APIs by which a consumer is a member of its group. */
export const MEMBER_APIS: ReadonlySet<string> = new Set([
  "JoinGroup",
  "Heartbeat",
  "ConsumerGroupHeartbeat",
  "ShareGroupHeartbeat",
]);
const COMMIT_APIS: ReadonlySet<string> = new Set(["OffsetCommit", "TxnOffsetCommit"]);
/** The errors that are a regular part of joining a group, or of opening a connection. */
const HANDSHAKE_ERRORS: readonly string[] = ["MEMBER_ID_REQUIRED", "UNSUPPORTED_VERSION"];

/** The requests of one instance of the application, across its restarts. */
export interface ProcessTraffic {
  readonly name: string;
  /** The Produce requests that have succeeded, by their arrival. */
  readonly writes: Occurrences;
  readonly fetches: Occurrences;
  lastWrite: RequestLogEntry | null;
  lastRequest: RequestLogEntry;
  /** For each API whose last response had an error: that request, and how many have failed in a row. */
  readonly failures: Map<string, { readonly request: RequestLogEntry; readonly count: number }>;
  /** Its first Fetch request since it was restarted or has joined its group again, or Infinity if it has sent none. */
  assignedMs: number;
  /** The last error that a broker or a dependency has given its current process. */
  lastError: LastError | undefined;
}

/** An error in the response to a Kafka request or to a call. */
export interface LastError {
  readonly timeMs: number;
  /** Kafka's name of the error, an HTTP status or an SQLSTATE. Null for a call that got no response. */
  readonly error: string | null;
  readonly api?: string;
  readonly call?: CallName;
}

/** The last Fetch request for a partition that has succeeded. */
export interface ServedFetch {
  readonly topic: string;
  readonly partition: number;
  readonly process: string;
  /** When the run saw its response. A long poll also delivers the records that have come since its arrival. */
  readonly timeMs: number;
}

/** The requests of one consumer group. */
export interface GroupTraffic {
  readonly name: string;
  readonly apis: Set<string>;
  /** The topics whose offsets it has looked up or committed. */
  readonly topics: Set<string>;
  readonly processes: Set<ProcessTraffic>;
  readonly firstMs: number;
  lastMs: number;
  /** The APIs of the requests that have named a member. */
  readonly memberApis: Set<string>;
}

/** Learns from a timeline which processes use which APIs, topics and groups. */
export class ObservedTraffic implements TrafficView {
  readonly processes = new Map<string, ProcessTraffic>();
  readonly groups = new Map<string, GroupTraffic>();
  /** The first Fetch request for each topic. */
  readonly firstFetchesMs = new Map<string, number>();
  /** A summary of the Fetch requests for each topic. */
  readonly fetches = new Map<string, FetchSummary>();
  /** By `TOPIC-PARTITION`. */
  readonly servedFetches = new Map<string, ServedFetch>();
  /** The configs of the written and fetched topics, as far as they have been read. */
  readonly topicConfigs = new Map<string, TopicConfigEvent["config"]>();
  /** Whether a service has exited by itself with an error. */
  hasCrashed = false;
  /** The longest session or transaction timeout that a client has announced, or lock of a share group. */
  maxTimeoutMs = 0;
  /** The shortest session timeout and poll interval that any group member has announced, or 0. */
  readonly memberTimeouts = { sessionMs: 0, pollIntervalMs: 0 };
  /** The last measurement of each group. Only groups that have committed have one. */
  readonly lags = new Map<string, GroupLagEvent>();
  #isService = false;
  readonly #clock = new WorkClock();
  readonly #calls = new Calls(this.#clock);
  readonly #programs = new Programs();
  /** The last failed call on each connection, until the run has found its owner. */
  readonly #failedCalls = new Map<number, Call>();
  readonly #apis = new Map<string, Occurrences>();
  /** The number of writes by topic, for those with acks=all and those without. */
  readonly #writtenTopics = new Map<boolean, Map<string, number>>();

  get programs(): TrafficView["programs"] {
    return this.#programs.running;
  }

  get calls(): TrafficView["calls"] {
    return this.#calls.byEndpoint;
  }

  /** Whether the application has fetched or has written successfully. */
  get isActive(): boolean {
    return [...this.processes.values()].some(
      ({ writes, fetches }) => writes.count + fetches.count > 0,
    );
  }

  get writtenTopics(): Set<string> {
    return new Set([...this.#writtenTopics.values()].flatMap((counts) => [...counts.keys()]));
  }

  /** The topics to which the application has written with acks=0 or 1. */
  get topicsWithWeakAcks(): Set<string> {
    return new Set(this.#writtenTopics.get(false)?.keys());
  }

  /** The groups that have members, and could still commit for the first time. */
  get uncommittedGroups(): GroupTraffic[] {
    return [...this.groups.values()].filter(
      (group) => hasAny(group, MEMBER_APIS) && !hasAny(group, COMMIT_APIS),
    );
  }

  get committingGroups(): GroupTraffic[] {
    return [...this.groups.values()].filter((group) => hasAny(group, COMMIT_APIS));
  }

  /** If nothing was ever fetched, the groups for which a client has only looked up the coordinator. */
  get unusedGroups(): GroupTraffic[] {
    if (this.#apis.has("Fetch")) return [];
    return [...this.groups.values()].filter(
      ({ apis }) => apis.size === 1 && apis.has("FindCoordinator"),
    );
  }

  /** Whether a member has left its group for a new one with the same topics, as a random group id does at each start. */
  isReplaced(group: GroupTraffic): boolean {
    const succeeds = (next: GroupTraffic): boolean =>
      next.firstMs > group.lastMs &&
      group.topics.isSubsetOf(next.topics) &&
      !group.processes.isDisjointFrom(next.processes);
    return hasAny(group, MEMBER_APIS) && this.committingGroups.some(succeeds);
  }

  read(event: RunEvent): void {
    this.#clock.read(event);
    this.#calls.read(event);
    this.#programs.read(event);
    this.#readFailedCall(event);
    this.#readServedFetch(event);
    if (event.kind === "request") this.#addRequest(event.request, event.process);
    else if (event.kind === "topic-config") this.topicConfigs.set(event.topic, event.config);
    else if (event.kind === "run-begin") this.#isService = event.isService;
    else if (event.kind === "crash") this.hasCrashed = true;
    else if (event.kind === "process-start") {
      const process = this.processes.get(event.process);
      if (process !== undefined) [process.assignedMs, process.lastError] = [Infinity, undefined];
      process?.failures.clear();
    } else if (event.kind === "write-held") {
      this.#addOccurrence("Produce", event.timeMs);
      this.#addWriter(event);
    } else if (event.kind === "group-lag") {
      this.lags.set(event.group, event);
    }
  }

  intervalOf(apis: readonly string[]): Interval | null {
    const seen = apis.flatMap((api) => this.#apis.get(api) ?? this.#announcementOf(api) ?? []);
    if (seen.length === 0) return null;
    return {
      lastMs: Math.max(...seen.map(({ lastMs }) => lastMs)),
      // An API that was seen only once may recur slowly, like a commit every 30 seconds. Use the time until that request as
      // its gap.
      maxGapMs: Math.min(
        ...seen.map((each) => (each.count > 1 ? each.maxGapMs : each.firstMs - this.#firstMs)),
      ),
      isSteady: seen.some(({ isSteady }) => isSteady),
    };
  }

  writers(filter?: TopicFilter): Writer[] {
    const isWanted = ([topic]: readonly [string, number]): boolean => {
      const config = this.topicConfigs.get(topic);
      return filter === undefined || (config !== undefined && filter(config));
    };
    return [...this.#writtenTopics].flatMap(([isAcksAll, counts]) => {
      const [busiest] = [...counts].filter(isWanted).sort(([, a], [, b]) => b - a);
      return busiest === undefined ? [] : { isAcksAll, topic: busiest[0] };
    });
  }

  #readFailedCall(event: RunEvent): void {
    if (event.kind === "dependency-call" && hasFailed(event))
      this.#failedCalls.set(event.clientPort, event);
    if (event.kind !== "call-owner") return;
    const call = this.#failedCalls.get(event.clientPort);
    const process = this.processes.get(event.process);
    this.#failedCalls.delete(event.clientPort);
    if (call === undefined || process === undefined) return;
    noteError(process, { timeMs: call.timeMs, error: call.status, call: nameOf(call) });
  }

  get #firstMs(): number {
    return Math.min(...Array.from(this.#apis.values(), ({ firstMs }) => firstMs));
  }

  /**
   * Returns the requests which show that an API is about to be used. The first heartbeat of a service follows its SyncGroup
   * request by some seconds, and the steps of a run must not depend on whether the baseline has lasted that long.
   */
  #announcementOf(api: string): Occurrences | undefined {
    return api === "Heartbeat" && this.#isService ? this.#apis.get("SyncGroup") : undefined;
  }

  #addRequest(request: RequestLogEntry, processName: string): void {
    const process = this.processes.get(processName) ?? {
      name: processName,
      writes: new Occurrences(),
      fetches: new Occurrences(),
      lastWrite: null,
      lastRequest: request,
      failures: new Map(),
      assignedMs: -Infinity,
      lastError: undefined,
    };
    this.processes.set(processName, process);
    // The logs of the nodes are read one after another, so a request may be older than the last one.
    if (request.timestampMs >= process.lastRequest.timestampMs) process.lastRequest = request;
    noteResponse(request, process);
    if (losesAssignment(request)) process.assignedMs = Infinity;
    if (request.api === "Produce") this.#addWrite(request, process);
    if (request.errors === null) this.#addArrival(request, process);
  }

  #readServedFetch(event: RunEvent): void {
    if (event.kind !== "request") return;
    const { request, process, timeMs } = event;
    if (!actsAs(request, "Fetch") || request.errors?.length !== 0) return;
    for (const { topic, partitions } of request.topics)
      for (const partition of partitions)
        this.servedFetches.set(`${topic}-${partition}`, { topic, partition, process, timeMs });
  }

  #addWrite(request: RequestLogEntry, process: ProcessTraffic): void {
    const { timestampMs, errors, sender, fault } = request;
    if (timestampMs >= (process.lastWrite?.timestampMs ?? 0)) process.lastWrite = request;
    if (sender.acks === 0 ? fault === null : errors?.length === 0) process.writes.add(timestampMs);
    if (errors === null)
      for (const { topic } of request.topics)
        this.#addWriter({ isAcksAll: sender.acks === -1, topic });
  }

  #addWriter({ isAcksAll, topic }: Writer): void {
    const counts = this.#writtenTopics.get(isAcksAll) ?? new Map<string, number>();
    this.#writtenTopics.set(isAcksAll, counts.set(topic, (counts.get(topic) ?? 0) + 1));
  }

  #addFetch(topic: string, sender: RequestLogEntry["sender"]): void {
    const { maxBytes = 0, isReadCommitted = true } = this.fetches.get(topic) ?? {};
    this.fetches.set(topic, {
      maxBytes: Math.max(maxBytes, sender.fetchBytes ?? 0),
      isReadCommitted: isReadCommitted && sender.isReadCommitted === true,
    });
  }

  #addOccurrence(api: string, timeMs: number): void {
    const occurrences = this.#apis.get(api) ?? new Occurrences();
    this.#apis.set(api, occurrences);
    occurrences.add(timeMs, this.#clock.at(timeMs));
  }

  #addArrival(request: RequestLogEntry, process: ProcessTraffic): void {
    const { api, timestampMs, topics, sender } = request;
    const apis = new Set([api, ...(sender.roles ?? [])]);
    for (const each of apis) this.#addOccurrence(each, timestampMs);
    if (api !== "Produce") this.maxTimeoutMs = Math.max(this.maxTimeoutMs, sender.timeoutMs);
    if (sender.pollIntervalMs !== undefined) {
      const known = this.memberTimeouts;
      known.sessionMs = Math.min(known.sessionMs || Infinity, sender.timeoutMs);
      known.pollIntervalMs = Math.min(known.pollIntervalMs || Infinity, sender.pollIntervalMs);
    }
    if (apis.has("Fetch")) {
      process.fetches.add(timestampMs);
      process.assignedMs = Math.min(process.assignedMs, timestampMs);
      for (const { topic } of topics) {
        this.firstFetchesMs.getOrInsert(topic, timestampMs);
        this.#addFetch(topic, sender);
      }
    }
    this.#addToGroups(request, apis, process);
  }

  #addToGroups(
    { api, timestampMs, topics, groups, sender }: RequestLogEntry,
    apis: ReadonlySet<string>,
    process: ProcessTraffic,
  ): void {
    for (const name of groups) {
      const group = this.groups.get(name) ?? {
        name,
        apis: new Set(),
        memberApis: new Set(),
        topics: new Set(),
        processes: new Set(),
        firstMs: timestampMs,
        lastMs: timestampMs,
      };
      this.groups.set(name, group);
      group.lastMs = Math.max(group.lastMs, timestampMs);
      for (const each of apis) group.apis.add(each);
      if (sender.memberId !== undefined) group.memberApis.add(api);
      group.processes.add(process);
      for (const { topic } of topics) group.topics.add(topic);
    }
  }
}

function noteError(process: ProcessTraffic, error: LastError): void {
  if (error.timeMs >= (process.lastError?.timeMs ?? 0)) process.lastError = error;
}

function noteResponse(request: RequestLogEntry, process: ProcessTraffic): void {
  const { api, errors, timestampMs: timeMs } = request;
  const { failures } = process;
  if (errors === null) return;
  const error = errors.find((each) => !HANDSHAKE_ERRORS.includes(each));
  if (error !== undefined) noteError(process, { timeMs, error, api });
  if (errors.length === 0) failures.delete(api);
  else failures.set(api, { request, count: (failures.get(api)?.count ?? 0) + 1 });
}

/**
 * Whether a request shows that a member needs a new assignment: JoinGroup or, in the consumer protocol (KIP-848), a fenced
 * heartbeat.
 */
export function losesAssignment(request: RequestLogEntry): boolean {
  if (!actsAs(request, "ConsumerGroupHeartbeat")) return request.api === "JoinGroup";
  return (request.errors ?? []).some(
    (each) => each === "UNKNOWN_MEMBER_ID" || each === "FENCED_MEMBER_EPOCH",
  );
}

function hasAny({ apis }: GroupTraffic, wanted: ReadonlySet<string>): boolean {
  return !apis.isDisjointFrom(wanted);
}

import type { LivenessResult } from "../../../../../src/audit/checks/liveness/liveness.ts";
import type { WaitStatus } from "../../../../../src/audit/checks/results/liveness.ts";
import { RunViews } from "../../../../../src/audit/checks/trial/views.ts";
import type { ActionName } from "../../../../../src/intercept/faults/actions.ts";
import type {
  DescriptionEvent,
  RunBeginEvent,
  RunEvent,
  RunFact,
  WaitGoal,
} from "../../../../../src/timeline/run-events.ts";
import type { IrregularVariant } from "../../../../../src/timeline/variants.ts";

export interface RequestOptions {
  readonly partition?: number;
  readonly topic?: string;
  readonly group?: string;
  readonly transactionalIds?: readonly string[];
  readonly acks?: number;
  readonly timeoutMs?: number;
  readonly pollIntervalMs?: number;
  readonly isLeaving?: true;
  readonly isFromStart?: true;
  /** The errors of the response, or null for none. Default: a success. */
  readonly errors?: readonly string[] | null;
  /** The action of the fault that it gets. */
  readonly fault?: ActionName;
  readonly clientId?: string;
  readonly memberId?: string;
  readonly process?: string;
}

/** Returns the arrival of a request and, unless it gets none, its response. */
export function requestFacts(api: string, timestampMs: number, options: RequestOptions): RunFact[] {
  const {
    topic = "orders",
    partition = 0,
    group,
    timeoutMs = 0,
    errors = [],
    clientId = "app",
    process = "application",
    pollIntervalMs,
    isLeaving,
  } = options;
  const acks = api === "Produce" ? (options.acks ?? -1) : null;
  const arrival = {
    api,
    apiVersion: 1,
    clientId,
    correlationId: 1,
    timestampMs,
    fault: options.fault === undefined ? null : { id: 1, action: options.fault },
    errors: null,
    topics: [{ topic, partitions: [partition] }],
    groups: group === undefined ? [] : [group],
    transactionalIds: options.transactionalIds ?? [],
    sender: {
      port: 40_000,
      isFromStart: options.isFromStart,
      acks,
      timeoutMs,
      pollIntervalMs,
      isLeaving,
      memberId: options.memberId,
      roles: api === "ShareFetch" ? ["Fetch"] : undefined,
    },
  };
  const requests = errors === null ? [arrival] : [arrival, { ...arrival, errors }];
  return requests.map((request) => ({ kind: "request", process, request }));
}

/** How a run differs from that of a service that reads the topic `orders` from a feed, and has one sink. */
export interface RunChanges extends Partial<RunBeginEvent> {
  /** Null if the application's input is not described. */
  readonly source?: Partial<DescriptionEvent["source"]> | null;
  readonly sinks?: DescriptionEvent["sinks"];
}

const SOURCE = { name: "topic:orders", topic: "orders", isFed: true, hasDriver: false };
const SINK = { name: "sink", topic: null, isAlternative: false };
const SERVICE: RunBeginEvent = {
  kind: "run-begin",
  isService: true,
  securityProtocol: "PLAINTEXT",
  containerAddress: null,
  startTimeoutMs: 60_000,
  recoveryTimeoutMs: null,
  commandTimeoutMs: 600_000,
  dependencies: [],
};
const MAX_TICK_COUNT = 5_000;

/** The events of a run on a scripted clock. Each tick takes a second, runs `onTick`, and measures the groups' lags. */
export class ScriptedRun {
  readonly events: RunEvent[] = [];
  readonly views = new RunViews();
  readonly liveness = this.views.liveness;
  readonly lags = new Map<string, { pending: number; committed: number }>();
  /** The partition of each input that has not arrived, by its number. */
  readonly pending = new Map<number, number>();
  nowMs: number;
  /** How long the last wait took. */
  waitedMs = 0;
  onTick = (): void => undefined;
  #inputCount = 0;
  #outputCount = 0;

  constructor({ source, sinks = [SINK], ...changes }: RunChanges = {}, nowMs = 1_000_000) {
    this.nowMs = nowMs;
    this.append({ ...SERVICE, ...changes });
    if (source !== null)
      this.append({ kind: "description", source: { ...SOURCE, ...source }, sinks });
  }

  append(fact: RunFact): void {
    const event = { ...fact, timeMs: this.nowMs };
    this.events.push(event);
    this.views.read(event);
  }

  tick(count = 1): void {
    for (let index = 0; index < count; index += 1) {
      this.nowMs += 1_000;
      this.onTick();
      for (const [group, lag] of this.lags)
        this.append({ kind: "group-lag", group, startMs: this.nowMs, offsets: [], ...lag });
    }
  }

  /** Accepts an input for each of these partitions. */
  accept(...partitions: readonly number[]): void {
    this.acceptAfter(0, partitions);
  }

  /** Like `known`, for inputs that were sent `latencyMs` ago. */
  acceptAfter(latencyMs: number, partitions: readonly number[], variant?: IrregularVariant): void {
    for (const partition of partitions) {
      this.pending.set(this.#inputCount, partition);
      this.append({ kind: "input", id: String(this.#inputCount++), partition, latencyMs, variant });
    }
  }

  /** Reads the sink, and finds the pending inputs that pass the filter, and some repeated outputs. */
  deliver(
    filter: (partition: number, input: number) => boolean = () => true,
    { repeatCount = 0, repeated = [] as number[], error = null as string | null } = {},
  ): void {
    const arrived = [...this.pending].flatMap(([input, partition]) =>
      filter(partition, input) ? input : [],
    );
    for (const input of arrived) this.pending.delete(input);
    this.#outputCount += arrived.length + repeatCount + repeated.length;
    this.append({
      kind: "sink-read",
      sink: "sink",
      arrived,
      repeated,
      arrivalCount: this.#outputCount,
      error,
    });
  }

  send(api: string, options: RequestOptions = {}): void {
    for (const fact of requestFacts(api, this.nowMs, options)) this.append(fact);
  }

  /** Sends a request each second, for long enough that the requests are steady. */
  sendSteadily(api: string, options: RequestOptions = {}): void {
    for (let count = 0; count < 5; count += 1) {
      this.send(api, options);
      this.tick();
    }
  }

  restart(process = "application"): void {
    this.append({ kind: "process-exit", process });
    this.append({ kind: "process-start", process });
  }

  /** Waits as the engine does, and calls `onSecond` with the number of each second of the wait. */
  wait(
    goal: WaitGoal | "recovery" | "catch-up" | "input" | "end",
    onSecond: (second: number) => void = () => undefined,
  ): WaitStatus {
    const beginMs = this.nowMs;
    this.append({ kind: "wait-begin", ...(typeof goal === "string" ? { goal } : goal) });
    this.onTick = () => onSecond((this.nowMs - beginMs) / 1_000);
    while (this.liveness.wait?.isOverAt(this.nowMs) === false) {
      if (this.nowMs > beginMs + MAX_TICK_COUNT * 1_000) throw new Error("The wait does not end.");
      this.tick();
    }
    this.onTick = () => undefined;
    this.waitedMs = this.nowMs - beginMs;
    this.append({ kind: "wait-end" });
    return this.liveness.lastStatus;
  }

  /** Stops the application, and returns the result of a new check that has read the events back, as an audit does. */
  finish({ isReadable = true } = {}): LivenessResult {
    this.append({ kind: "phase", phase: "stopping" });
    const views = new RunViews();
    for (const event of structuredClone(this.events)) views.read(event);
    const absentCount = this.pending.size;
    const sinks = {
      hasComeThrough: this.#inputCount > absentCount,
      isReadable,
    };
    return views.liveness.result(this.#inputCount === 0 ? null : sinks);
  }
}

/**
 * Returns the events of a service that has finished its work or, with `isStalled`, of one that has stopped at the time
 * 1100, with 99 records pending.
 */
export function eventsOfRun({
  isStalled = false,
  hasSink = true,
  recoveryTimeoutMs = null as number | null,
} = {}): RunEvent[] {
  const run = new ScriptedRun({ recoveryTimeoutMs, source: hasSink ? {} : null }, 1_100);
  if (isStalled) {
    const member = { process: "worker#2", group: "billing" };
    run.send("Fetch", member);
    run.send("Heartbeat", { ...member, errors: ["NOT_COORDINATOR"] });
    run.lags.set("billing", { pending: 99, committed: 2 });
    run.append({
      kind: "group-lag",
      group: "billing",
      startMs: run.nowMs,
      pending: 99,
      committed: 2,
      offsets: [],
    });
    run.accept(0);
  }
  run.wait("end");
  return run.events;
}

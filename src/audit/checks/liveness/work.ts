import { must } from "../../../base/assert.ts";
import type { RunBeginEvent, RunEvent } from "../../../timeline/run-events.ts";
import { Aggregate } from "../inputs/aggregate.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import type { ObservedTraffic } from "../processes/process-traffic.ts";
import { TIMES } from "../common/times.ts";
import { Memberships } from "./memberships.ts";
import { RequestTimeout } from "./request-timeout.ts";
import { ServedRequests } from "./served-requests.ts";
import { Starts } from "../processes/starts.ts";

/** The state that all waits share: the input that the application has been given, its output and requests, and the timeouts. */
export class Work {
  readonly traffic: ObservedTraffic;
  readonly deliveries: Deliveries;
  readonly aggregate = new Aggregate();
  readonly starts = new Starts();
  readonly memberships = new Memberships();
  /** The partitions that have got input. */
  readonly partitions = new Set<number>();
  /** The newest input of each partition that has come through every expected sink. */
  readonly newestThrough = new Map<number, number>();
  readonly requestTimeout = new RequestTimeout();
  readonly served = new ServedRequests();
  #run: RunBeginEvent | undefined;
  #hasHadFault = false;
  #maxLatencyMs = 0;

  constructor(traffic: ObservedTraffic, deliveries: Deliveries) {
    this.traffic = traffic;
    this.deliveries = deliveries;
  }

  get run(): RunBeginEvent {
    return must(this.#run, "a run's timeline begins with its description");
  }

  /** Whether the run has both a feed and a sink. Arrivals then show all progress. Otherwise the waits rely on client requests too. */
  get isFed(): boolean {
    return this.hasFeed && this.hasSink;
  }

  get hasFeed(): boolean {
    return this.deliveries.source?.isFed === true;
  }

  get hasSink(): boolean {
    return this.deliveries.sinks.length > 0;
  }

  /** The topic of a `topic:` feed. */
  get inputTopic(): string | null {
    return this.deliveries.source?.topic ?? null;
  }

  get inputCount(): number {
    return this.deliveries.acceptedMs.length;
  }

  /** The number of the oldest input that has not arrived, or `inputCount` if there is none or no sink. */
  get oldestPending(): number {
    return this.hasSink ? this.deliveries.firstPending : this.inputCount;
  }

  get groupsWithLag(): string[] {
    return [...this.traffic.lags.values()].flatMap(({ group, pending }) =>
      pending > 0 ? group : [],
    );
  }

  /** The longest time that an input took to arrive, or the option `check` to pass, before the first fault. */
  get baselineLatencyMs(): number {
    return Math.max(this.#maxLatencyMs, this.aggregate.maxLatencyMs);
  }

  /** The recovery timeout: how long the application may make no progress. */
  get timeoutMs(): number {
    return this.timeoutCovering(this.requestTimeout.runningMs);
  }

  /** The recovery timeout that applies unless the user has set one. */
  get defaultTimeoutMs(): number {
    return this.#defaultCovering(this.requestTimeout.runningMs);
  }

  /** Returns the recovery timeout for a client that may wait this long for a response. */
  timeoutCovering(requestTimeoutMs: number): number {
    return this.run.recoveryTimeoutMs ?? this.#defaultCovering(requestTimeoutMs);
  }

  #defaultCovering(requestTimeoutMs: number): number {
    const clientMs = Math.max(this.traffic.maxTimeoutMs, requestTimeoutMs) + TIMES.retryMarginMs;
    const neededMs = Math.max(TIMES.minRecoveryMs, clientMs, 2 * this.baselineLatencyMs);
    return Math.min(neededMs, TIMES.maxRecoveryMs);
  }

  read(event: RunEvent): void {
    const { deliveries, aggregate, starts, memberships, requestTimeout } = this;
    for (const reader of [aggregate, starts, memberships, requestTimeout]) reader.read(event);
    if (event.kind === "run-begin") this.#run = event;
    else if (event.kind === "request") this.served.add(event.request);
    else if (event.kind === "step-begin") this.#hasHadFault = true;
    else if (event.kind === "input" && event.failure === undefined)
      this.partitions.add(this.deliveries.partitionOf(this.inputCount - 1));
    else if (event.kind === "sink-read") this.#noteThrough(event.arrived);
    const { justArrived, acceptedMs } = deliveries;
    for (const input of this.#hasHadFault ? [] : justArrived) {
      const latencyMs = event.timeMs - (acceptedMs[input] ?? Infinity);
      this.#maxLatencyMs = Math.max(this.#maxLatencyMs, latencyMs);
    }
  }

  #noteThrough(inputs: readonly number[]): void {
    const { deliveries, newestThrough } = this;
    for (const input of inputs) {
      if (deliveries.expectedSinks.some((sink) => sink.seenCount(input) === 0)) continue;
      const partition = deliveries.partitionOf(input);
      newestThrough.set(partition, Math.max(newestThrough.get(partition) ?? -1, input));
    }
  }
}

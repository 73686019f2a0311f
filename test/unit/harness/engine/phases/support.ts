import type { GroupLag, LiveState } from "../../../../../src/harness/engine/phases/monitor.ts";
import { Traffic } from "../../../../../src/harness/checks/traffic.ts";
import type { RunFact } from "../../../../../src/harness/timeline/run-events.ts";

export interface RequestOptions {
  readonly partition?: number;
  readonly topic?: string;
  readonly group?: string;
  readonly acks?: number;
  readonly timeoutMs?: number;
  /** The errors of the response, or null for none. Default: a success. */
  readonly errors?: readonly string[] | null;
  readonly process?: string;
}

/** A live state on a scripted clock. Each tick of a wait takes a second, and runs `onTick`. */
export class ScriptedState implements LiveState {
  readonly traffic = new Traffic();
  readonly lags = new Map<string, GroupLag>();
  delivery: LiveState["delivery"] = {
    accepted: 0,
    arrived: 0,
    arrivals: 0,
    firstPendingIndex: 0,
    lastArrivedIndex: -1,
    feedError: null,
    sinkError: null,
    timeMs: 0,
  };
  nowMs = 1_000_000;
  restartCount = 0;
  backlogProgress = 0;
  onTick = (): void => undefined;

  append(fact: RunFact): void {
    this.traffic.read({ ...fact, timeMs: this.nowMs });
  }

  /** The ids that have not arrived follow each other from `firstPendingIndex` on. */
  countPending(count: number): number {
    const { accepted, arrived, firstPendingIndex } = this.delivery;
    return Math.max(0, Math.min(accepted - arrived, count - firstPendingIndex));
  }

  until(condition: (nowMs: number) => boolean): Promise<boolean> {
    while (!condition(this.nowMs)) this.tick();
    return Promise.resolve(true);
  }

  tick(count = 1): void {
    for (let index = 0; index < count; index += 1) {
      this.nowMs += 1_000;
      this.onTick();
      this.delivery = { ...this.delivery, timeMs: this.nowMs };
      for (const [name, lag] of this.lags) this.lags.set(name, { ...lag, timeMs: this.nowMs });
    }
  }

  /** Sets the number of accepted ids, and of the oldest ones that have arrived. */
  deliver(accepted: number, arrived: number): void {
    const counts = { accepted, arrived, arrivals: arrived, firstPendingIndex: arrived };
    this.delivery = { ...this.delivery, ...counts, lastArrivedIndex: arrived - 1 };
  }

  send(api: string, options: RequestOptions = {}): void {
    const {
      topic = "orders",
      partition = 0,
      group,
      timeoutMs = 0,
      errors = [],
      process = "application",
    } = options;
    const acks = api === "Produce" ? (options.acks ?? -1) : null;
    const arrival = {
      ...{
        api,
        apiVersion: 1,
        clientId: "app",
        correlationId: 1,
        timestampMs: this.nowMs,
        fault: null,
        errors: null,
      },
      topics: [{ topic, partitions: [partition] }],
      groups: group === undefined ? [] : [group],
      transactionalIds: [],
      sender: { port: 40_000, acks, timeoutMs },
    };
    this.append({ kind: "request", process, request: arrival });
    if (errors !== null) this.append({ kind: "request", process, request: { ...arrival, errors } });
  }

  /** Sends a request each second, for long enough that the requests are steady. */
  sendSteadily(api: string, options: RequestOptions = {}): void {
    for (let count = 0; count < 5; count += 1) {
      this.send(api, options);
      this.tick();
    }
  }
}

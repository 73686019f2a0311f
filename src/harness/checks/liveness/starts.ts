import type { RunEvent } from "../../timeline/run-events.ts";

/** One start of a process. It ends with the first Fetch or Produce request, or with an exit. */
export interface Start {
  readonly process: string;
  readonly beginMs: number;
  endMs: number | null;
  /** Whether the process has sent any request since. */
  hasConnected: boolean;
}

/** Measures how long the application's processes take to start (rule `slow-is-not-stalled`). */
export class Starts {
  /** The starts in progress, by process. */
  readonly open = new Map<string, Start>();
  /** How long a start may take: the start timeout, and at least twice the longest start so far. */
  timeoutMs = 0;
  /**
   * The time by which output must reach a sink after the latest restart. A restart gets twice the time that the first start
   * took until its first output. The first Fetch can come much earlier: Kafka Connect fetches its configs before it starts a task.
   */
  outputDueMs = -Infinity;
  #firstBeginMs: number | null = null;
  /** The time from the first start to the first output in a sink. */
  #untilOutputMs: number | null = null;

  read(event: RunEvent): void {
    this.#readOutputTimes(event);
    if (event.kind === "run-begin") this.timeoutMs = event.startTimeoutMs;
    else if (event.kind === "process-start") {
      const { process, timeMs: beginMs } = event;
      this.open.set(process, { process, beginMs, endMs: null, hasConnected: false });
    } else if (event.kind === "process-exit") this.#end(event.process, event.timeMs);
    else if (event.kind === "request") {
      const { api, timestampMs } = event.request;
      const start = this.open.get(event.process);
      if (start === undefined || timestampMs < start.beginMs) return;
      start.hasConnected = true;
      if (api !== "Fetch" && api !== "Produce") return;
      this.#end(event.process, timestampMs);
      // An instance that was idle until a rebalance has not been starting all that time.
      const durationMs = timestampMs - start.beginMs;
      if (durationMs <= this.timeoutMs) this.timeoutMs = Math.max(this.timeoutMs, 2 * durationMs);
    }
  }

  #readOutputTimes(event: RunEvent): void {
    if (event.kind === "process-start") {
      this.#firstBeginMs ??= event.timeMs;
      if (this.#untilOutputMs !== null) this.outputDueMs = event.timeMs + 2 * this.#untilOutputMs;
    } else if (event.kind === "sink-read" && event.arrived.length > 0)
      this.#untilOutputMs ??= event.timeMs - (this.#firstBeginMs ?? event.timeMs);
  }

  #end(process: string, timeMs: number): void {
    const start = this.open.get(process);
    if (start !== undefined) start.endMs = timeMs;
    this.open.delete(process);
  }
}

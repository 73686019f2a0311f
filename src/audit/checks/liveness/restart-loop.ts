import type { RunEvent } from "../../../timeline/run-events.ts";

/** The number of restarts without progress that prove a block. */
const RESTART_COUNT = 3;

/** The time from one exit of a process to its next. */
interface Attempt {
  readonly process: string;
  readonly beginMs: number;
  endMs: number;
  hasFetched: boolean;
}

/**
 * Recognizes a consumer that starts, fetches and exits again and again, although it gets no fault. A share consumer does not
 * count, because its group gives a record up at the limit of deliveries.
 */
export class RestartLoop {
  #attempts: Attempt[] = [];

  /** Returns when enough restarts since `sinceMs` had failed, or Infinity. One that has not fetched may have another cause. */
  provenAtMs(sinceMs: number): number {
    const failed = this.#attempts.filter((each) => each.hasFetched && each.beginMs >= sinceMs);
    return failed.map(({ endMs }) => endMs).sort((a, b) => a - b)[RESTART_COUNT - 1] ?? Infinity;
  }

  read(event: RunEvent): void {
    const fact = event.kind === "request" ? event.request : event;
    if (event.kind === "wait-begin" || ("fault" in fact && fact.fault !== null)) {
      this.#attempts = [];
    } else if (event.kind === "process-exit" && event.ownCode !== undefined) {
      const { process, timeMs } = event;
      const last = this.#attemptAt(process, Infinity);
      if (last !== undefined) last.endMs = timeMs;
      this.#attempts.push({ process, beginMs: timeMs, endMs: Infinity, hasFetched: false });
    } else if (event.kind === "request" && event.request.api === "Fetch") {
      // The run may read a request from a broker's log only after the exit that followed it.
      const attempt = this.#attemptAt(event.process, event.request.timestampMs);
      if (attempt !== undefined) attempt.hasFetched = true;
    }
  }

  #attemptAt(process: string, timeMs: number): Attempt | undefined {
    return this.#attempts.findLast((each) => each.process === process && each.beginMs < timeMs);
  }
}

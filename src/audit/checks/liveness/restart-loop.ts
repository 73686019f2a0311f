import type { RunEvent } from "../../../timeline/run-events.ts";
import { endsMembership } from "./memberships.ts";

/** The number of restarts without progress that prove a block. */
const RESTART_COUNT = 3;

/** The time from one stop of a consumer to its next. */
interface Attempt {
  readonly process: string;
  readonly beginMs: number;
  endMs: number;
  hasFetched: boolean;
}

/**
 * Recognizes a consumer that starts, fetches and stops again and again. It stops when its process exits by itself, or when
 * it leaves its group, as a kafkajs consumer does before it restarts.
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
      this.#noteStop(event.process, event.timeMs);
    } else if (event.kind === "request" && event.request.errors === null) {
      const { api, timestampMs } = event.request;
      if (endsMembership(event.request)) this.#noteStop(event.process, timestampMs);
      // The run may read a request from a broker's log only after the exit that followed it.
      const attempt = api === "Fetch" ? this.#attemptAt(event.process, timestampMs) : undefined;
      if (attempt !== undefined) attempt.hasFetched = true;
    }
  }

  #noteStop(process: string, timeMs: number): void {
    const last = this.#attemptAt(process, Infinity);
    if (last !== undefined && timeMs < last.beginMs) return;
    if (last !== undefined) last.endMs = timeMs;
    this.#attempts.push({ process, beginMs: timeMs, endMs: Infinity, hasFetched: false });
  }

  #attemptAt(process: string, timeMs: number): Attempt | undefined {
    return this.#attempts.findLast((each) => each.process === process && each.beginMs < timeMs);
  }
}

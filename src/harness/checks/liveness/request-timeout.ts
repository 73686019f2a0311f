import type { RequestEvent, RunEvent } from "../../timeline/run-events.ts";
import { UNKNOWN_PROCESS } from "../traffic.ts";

/** The part of a request timeout that always counts. It covers the defaults of the common clients. */
const USUAL_TIMEOUT_MS = 60_000;
/** The faults that leave a client waiting for a response on an open connection. */
const WITHHOLDING_ACTIONS: ReadonlySet<string | undefined> = new Set([
  "blackhole",
  "stall",
  "delay-request",
  "delay-response",
]);

/**
 * Decides how much of the clients' request timeout the recovery timeout must cover (rule `slow-is-not-stalled`). Only Produce
 * requests announce it. It can be as long as Faust's 20 minutes, but a client waits for it only if a request gets no response.
 */
export class RequestTimeout {
  #announcedMs = 0;
  /** The requests whose responses a fault has withheld, by connection and correlation id. */
  readonly #unanswered = new Map<string, RequestEvent>();
  /** The longest time for which such a request has waited, until its response came or its process exited. */
  #maxWaitedMs = 0;
  /** The last exit of each process. For `UNKNOWN_PROCESS`, it is the last of any. */
  readonly #exitsMs = new Map<string, number>();
  /** Whether the run waits for the retry of a request whose node is down. */
  #isFailover = false;

  get timeoutMs(): number {
    if (this.#isFailover || this.#unanswered.size > 0) return this.#announcedMs;
    // The time already waited still counts, or the deadline of a wait in progress would move into the past.
    return Math.min(this.#announcedMs, USUAL_TIMEOUT_MS + this.#maxWaitedMs);
  }

  read(event: RunEvent): void {
    if (event.kind === "request") this.#readRequest(event, event.timeMs);
    else if (event.kind === "process-exit")
      this.#exitsMs.set(event.process, event.timeMs).set(UNKNOWN_PROCESS, event.timeMs);
    else if (event.kind === "wait-begin") this.#isFailover = event.goal === "failover";
    else if (event.kind === "wait-end") this.#isFailover = false;
    // A request may be read from its log before or after the exit of its process.
    for (const [key, { process, request }] of this.#unanswered) {
      const exitMs = this.#exitsMs.get(process) ?? -Infinity;
      if (exitMs >= request.timestampMs) this.#endWait(key, exitMs - request.timestampMs);
    }
  }

  #readRequest(event: RequestEvent, timeMs: number): void {
    const { api, sender, fault, errors, correlationId, timestampMs } = event.request;
    if (api === "Produce") this.#announcedMs = Math.max(this.#announcedMs, sender.timeoutMs);
    if (!WITHHOLDING_ACTIONS.has(fault?.action) || sender.acks === 0) return;
    const key = `${sender.port} ${correlationId}`;
    if (errors === null) this.#unanswered.set(key, event);
    else this.#endWait(key, timeMs - timestampMs);
  }

  #endWait(key: string, waitedMs: number): void {
    if (this.#unanswered.delete(key)) this.#maxWaitedMs = Math.max(this.#maxWaitedMs, waitedMs);
  }
}

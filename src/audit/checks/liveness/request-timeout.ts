import type { RequestEvent, RunEvent } from "../../../timeline/run-events.ts";
import { UNKNOWN_PROCESS } from "../processes/process-traffic.ts";

/** The faults that leave a client waiting for a response on an open connection. */
const WITHHOLDING_ACTIONS: ReadonlySet<string | undefined> = new Set([
  "blackhole",
  "stall",
  "delay-request",
  "delay-response",
]);

/**
 * The clients' request timeout, which only Produce requests announce. It can be as long as Faust's 20 minutes, so it
 * prolongs the recovery timeout only while a request has no response.
 */
export class RequestTimeout {
  announcedMs = 0;
  /** The requests whose responses a fault has withheld, by connection and correlation id. */
  readonly #unanswered = new Map<string, RequestEvent>();
  /** The time of each process's last exit. The entry for `UNKNOWN_PROCESS` has the last exit of any process. */
  readonly #exitsMs = new Map<string, number>();

  /** The timeout if a client may be waiting for it to expire, and otherwise 0. */
  get runningMs(): number {
    return this.#unanswered.size > 0 ? this.announcedMs : 0;
  }

  read(event: RunEvent): void {
    if (event.kind === "request") this.#readRequest(event);
    else if (event.kind === "process-exit")
      this.#exitsMs.set(event.process, event.timeMs).set(UNKNOWN_PROCESS, event.timeMs);
    else if (event.kind === "wait-begin") this.#forgetExpired(event.timeMs);
    // A process that has exited waits for no response. Check after every event, because the run may read a request from the
    // broker's request log only after it has recorded the exit.
    for (const [key, { process, request }] of this.#unanswered)
      if ((this.#exitsMs.get(process) ?? 0) >= request.timestampMs) this.#unanswered.delete(key);
  }

  /**
   * Forgets the requests that the client has timed out by now. This happens only when a wait begins, so that a wait in
   * progress keeps the longer timeout, which includes the time for the client's retry.
   */
  #forgetExpired(nowMs: number): void {
    if (this.announcedMs === 0) return;
    for (const [key, { request }] of this.#unanswered)
      if (request.timestampMs + this.announcedMs < nowMs) this.#unanswered.delete(key);
  }

  #readRequest(event: RequestEvent): void {
    const { api, sender, fault, errors, correlationId } = event.request;
    if (api === "Produce") this.announcedMs = Math.max(this.announcedMs, sender.timeoutMs);
    if (!WITHHOLDING_ACTIONS.has(fault?.action) || sender.acks === 0) return;
    const key = `${sender.port} ${correlationId}`;
    if (errors === null) this.#unanswered.set(key, event);
    else this.#unanswered.delete(key);
  }
}

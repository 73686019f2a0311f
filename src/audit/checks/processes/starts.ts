import { actsAs } from "../../../intercept/faults/rules.ts";
import type { ProcessEvent, RequestEvent, RunEvent } from "../../../timeline/run-events.ts";

/** One start of a process. It ends with the first Fetch or Produce request, or with an exit. */
export interface Start {
  readonly process: string;
  readonly beginMs: number;
  /**
   * Whether the run has caused this start by stopping a process that had fetched or produced. Only such a start pauses the
   * recovery timeout. An idle standby is excluded, because it may never send the request that ends a start.
   */
  readonly isCausedByRun: boolean;
  /** Whether the process has sent any request since it started. */
  hasConnected: boolean;
}

/** Follows the starts of the application's processes. */
export class Starts {
  /** The starts in progress, by process. */
  readonly open = new Map<string, Start>();
  readonly #haveWorked = new Set<string>();
  /** The processes whose last exit the run has requested. */
  readonly #stopped = new Set<string>();
  /** The shortest time from a start to the first request, by process. A fault may have delayed the other starts. */
  readonly #connectsMs = new Map<string, number>();
  #timeoutMs = 0;
  #lastEndMs = -Infinity;

  /** How long the slowest process takes from its start to its first request. */
  get connectMs(): number {
    return Math.max(0, ...this.#connectsMs.values());
  }

  /** The starts in progress that the run has caused. */
  get causedByRun(): Start[] {
    return [...this.open.values()].filter(({ isCausedByRun }) => isCausedByRun);
  }

  /**
   * The time until which the recovery timeout is paused: the end of the latest start that the run has caused. For a start
   * that is still in progress, that is when its start timeout expires.
   */
  get excusedUntilMs(): number {
    return Math.max(
      this.#lastEndMs,
      ...this.causedByRun.map(({ beginMs }) => beginMs + this.#timeoutMs),
    );
  }

  read(event: RunEvent): void {
    if (event.kind === "run-begin") this.#timeoutMs = event.startTimeoutMs;
    else if (event.kind === "process-start") this.#begin(event.process, event.timeMs);
    else if (event.kind === "process-exit") this.#readExit(event, event.timeMs);
    else if (event.kind === "request") this.#readRequest(event);
  }

  #begin(process: string, beginMs: number): void {
    const isCausedByRun = this.#stopped.delete(process) && this.#haveWorked.has(process);
    this.open.set(process, { process, beginMs, isCausedByRun, hasConnected: false });
  }

  #readExit({ process, ownCode }: ProcessEvent, timeMs: number): void {
    if (ownCode === undefined) this.#stopped.add(process);
    this.#end(process, timeMs);
  }

  #readRequest({ process, request }: RequestEvent): void {
    const { timestampMs } = request;
    const isWork = actsAs(request, "Fetch") || request.api === "Produce";
    if (isWork) this.#haveWorked.add(process);
    const start = this.open.get(process);
    if (start === undefined || timestampMs < start.beginMs) return;
    start.hasConnected = true;
    const knownMs = this.#connectsMs.get(process) ?? Infinity;
    this.#connectsMs.set(process, Math.min(knownMs, timestampMs - start.beginMs));
    if (isWork) this.#end(process, timestampMs);
  }

  #end(process: string, timeMs: number): void {
    const start = this.open.get(process);
    this.open.delete(process);
    if (start?.isCausedByRun !== true) return;
    this.#lastEndMs = Math.max(this.#lastEndMs, Math.min(timeMs, start.beginMs + this.#timeoutMs));
  }
}

import type { ProcessEvent, RequestEvent, RunEvent } from "../../timeline/run-events.ts";

/** One start of a process. It ends with the first Fetch or Produce request, or with an exit. */
export interface Start {
  readonly process: string;
  readonly beginMs: number;
  /** Whether the run has stopped the previous process, which had been working. An idle instance may never end its start. */
  readonly isOurs: boolean;
  /** Whether the process has sent any request since. */
  hasConnected: boolean;
}

/** Follows the starts of the application's processes. */
export class Starts {
  /** The starts in progress, by process. */
  readonly open = new Map<string, Start>();
  readonly #haveWorked = new Set<string>();
  /** The processes whose last exit the run has requested. */
  readonly #stopped = new Set<string>();
  #timeoutMs = 0;
  #lastEndMs = -Infinity;

  /** The starts in progress that the run has caused. */
  get ours(): Start[] {
    return [...this.open.values()].filter(({ isOurs }) => isOurs);
  }

  /** When the last start that the run has caused has ended, or will have had the start timeout. */
  get excusedUntilMs(): number {
    return Math.max(this.#lastEndMs, ...this.ours.map(({ beginMs }) => beginMs + this.#timeoutMs));
  }

  read(event: RunEvent): void {
    if (event.kind === "run-begin") this.#timeoutMs = event.startTimeoutMs;
    else if (event.kind === "process-start") this.#begin(event.process, event.timeMs);
    else if (event.kind === "process-exit") this.#readExit(event, event.timeMs);
    else if (event.kind === "request") this.#readRequest(event);
  }

  #begin(process: string, beginMs: number): void {
    const isOurs = this.#stopped.delete(process) && this.#haveWorked.has(process);
    this.open.set(process, { process, beginMs, isOurs, hasConnected: false });
  }

  #readExit({ process, ownCode }: ProcessEvent, timeMs: number): void {
    if (ownCode === undefined) this.#stopped.add(process);
    this.#end(process, timeMs);
  }

  #readRequest({ process, request: { api, timestampMs } }: RequestEvent): void {
    const isWork = api === "Fetch" || api === "Produce";
    if (isWork) this.#haveWorked.add(process);
    const start = this.open.get(process);
    if (start === undefined || timestampMs < start.beginMs) return;
    start.hasConnected = true;
    if (isWork) this.#end(process, timestampMs);
  }

  #end(process: string, timeMs: number): void {
    const start = this.open.get(process);
    this.open.delete(process);
    if (start?.isOurs !== true) return;
    this.#lastEndMs = Math.max(this.#lastEndMs, Math.min(timeMs, start.beginMs + this.#timeoutMs));
  }
}

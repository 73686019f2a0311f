import type { RunEvent } from "../../timeline/run-events.ts";
import { hasFailed } from "../calls.ts";
import type { Start } from "./starts.ts";
import type { Pause } from "./types.ts";
import type { Work } from "./work.ts";

/** A client that still retries gets this many recovery timeouts. */
export const RETRY_TIMEOUT_FACTOR = 2;
/** The starts of one process that prolong a wait. More of them are a crash loop, which is a stall. */
const MAX_START_COUNT = 3;
/** The requests with which a client looks for a broker to retry at. */
const DISCOVERY_APIS: ReadonlySet<string> = new Set(["Metadata", "FindCoordinator"]);

/** Decides when a wait for the application has lasted long enough (rule `slow-is-not-stalled`). */
export class Deadline {
  /** The times without progress that exceeded the recovery timeout, and ended. */
  readonly pauses: Pause[] = [];
  readonly #work: Work;
  readonly #starts: Start[] = [];
  #progressMs: number;
  #retryMs = -Infinity;
  #outputDueMs: number;
  #restartCount = 0;

  constructor(work: Work, beginMs: number) {
    this.#work = work;
    this.#progressMs = beginMs;
    this.#outputDueMs = work.starts.outputDueMs;
    for (const process of work.starts.open.keys()) this.#addStart(process);
  }

  /** The time of the last progress. The end of a start counts as progress. */
  get lastProgressMs(): number {
    return Math.max(this.#progressMs, ...this.#starts.map(({ endMs }) => endMs ?? 0));
  }

  /** The time after which the application has made no progress for too long. */
  get timeMs(): number {
    const [{ timeoutMs, starts }, { lastProgressMs }] = [this.#work, this];
    // Every client retries right after a fault. That says nothing about whether it still does.
    const isRetrying = this.#retryMs > lastProgressMs + timeoutMs / 2;
    return Math.max(
      lastProgressMs + timeoutMs * (isRetrying ? RETRY_TIMEOUT_FACTOR : 1),
      this.#outputDueMs,
      ...this.#starts.map(({ beginMs, endMs }) => endMs ?? beginMs + starts.timeoutMs),
    );
  }

  /** A process that is starting, and has not reached a broker yet. */
  get unconnectedStart(): Start | undefined {
    return this.#starts.find(({ endMs, hasConnected }) => endMs === null && !hasConnected);
  }

  read(event: RunEvent): void {
    if (event.kind === "process-start") {
      this.#addStart(event.process);
      this.#restartCount += 1;
      if (this.#restartCount <= MAX_START_COUNT) this.#outputDueMs = this.#work.starts.outputDueMs;
    }
    if (event.kind === "dependency-call" && hasFailed(event)) this.#retryMs = event.timeMs;
    if (event.kind !== "request") return;
    const { api, errors } = event.request;
    if (DISCOVERY_APIS.has(api) || (errors ?? []).length > 0) this.#retryMs = event.timeMs;
  }

  onProgress(endMs: number): void {
    const { lastProgressMs } = this;
    if (endMs > Math.max(lastProgressMs + this.#work.timeoutMs, this.#outputDueMs))
      this.pauses.push({ lastProgressMs, endMs });
    this.#progressMs = endMs;
  }

  /** A process that has never used Kafka, such as an idle instance, owes nothing. */
  #addStart(name: string): void {
    const { starts, traffic } = this.#work;
    const [start, process] = [starts.open.get(name), traffic.processes.get(name)];
    if (start === undefined || process === undefined) return;
    if (process.fetches.count + process.writes.count === 0) return;
    if (this.#starts.filter((each) => each.process === name).length < MAX_START_COUNT)
      this.#starts.push(start);
  }
}

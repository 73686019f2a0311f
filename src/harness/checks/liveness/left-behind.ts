import type { RunEvent } from "../../timeline/run-events.ts";
import { hasFailed } from "../calls.ts";
import type { Deliveries } from "../deliveries.ts";
import type { Starts } from "./starts.ts";

/** An application that delivers nothing for longer than this is disturbed, and a retry of these inputs may fail. */
const MAX_GAP_MS = 3_000;

/** The inputs that one recovery has left behind. An input is known by its number. */
export interface Stragglers {
  /** The names of the steps before that recovery. */
  readonly steps: readonly string[];
  /** When the application worked again. */
  readonly timeMs: number;
  /** Those that are still pending. */
  inputs: readonly number[];
  /** Whether a rule may let the application drop them: `too-large-may-be-dropped` or `fatal-exit`. */
  readonly mayBeExcused: boolean;
  /** Whether they have had their time. */
  isOverdue: boolean;
}

/**
 * Rule `left-behind`: follows the inputs that were still pending when the application had recovered from a fault. They
 * may wait in an outbox or for a retry, so they get the recovery timeout, but it runs while later faults are played.
 */
export class LeftBehind {
  /** Oldest first. Each has a pending input. */
  all: readonly Stragglers[] = [];
  /** When one of them last arrived. */
  lastArrivalMs = -Infinity;
  /** The longest time after its recovery at which one of them has arrived. */
  maxDelayMs = 0;
  readonly #deliveries: Deliveries;
  readonly #starts: Starts;
  /** The inputs before this one have been through a recovery. */
  #recoveredCount = 0;
  /** The time from which the timeout runs. */
  #sinceMs = -Infinity;
  #lastOutputMs = -Infinity;
  #steps: readonly string[] = [];
  #mayBeExcused = false;

  /** `deliveries` and `starts` must read each event before this does. */
  constructor(deliveries: Deliveries, starts: Starts) {
    this.#deliveries = deliveries;
    this.#starts = starts;
  }

  /** Those that have not had their time yet. */
  get awaited(): Stragglers[] {
    return this.all.filter(({ isOverdue }) => !isOverdue);
  }

  /** Whether no other input is pending. */
  get areOnlyOnesPending(): boolean {
    const deliveries = this.#deliveries;
    for (let input = this.#recoveredCount; input < deliveries.ids.length; input += 1)
      if (deliveries.isPending(input)) return false;
    return this.all.length > 0;
  }

  /** Returns the time after which all have had `timeoutMs`. */
  deadlineOf(timeoutMs: number): number {
    return this.awaited.length === 0 ? -Infinity : this.#sinceMs + timeoutMs;
  }

  read(event: RunEvent): void {
    if (event.kind === "step-begin") this.#steps = event.names;
    this.#mayBeExcused ||= isExcuse(event);
    if (this.#deliveries.justArrived.length > 0) this.#readArrivals(event.timeMs);
    // A process may look for such inputs on a timer, which restarts with the process.
    if (this.#starts.open.size > 0) this.#sinceMs = event.timeMs;
    // The call may have been a retry, after which the process waits for its timer again.
    if (event.kind === "dependency-call" && hasFailed(event)) this.#sinceMs = event.timeMs;
  }

  /** The application works again, and has had the inputs before `inputCount` since before it did. */
  onRecovery(inputCount: number, timeMs: number): void {
    const inputs: number[] = [];
    for (; this.#recoveredCount < inputCount; this.#recoveredCount += 1)
      if (this.#deliveries.isPending(this.#recoveredCount)) inputs.push(this.#recoveredCount);
    const [steps, mayBeExcused] = [this.#steps, this.#mayBeExcused];
    this.#mayBeExcused = false;
    if (inputs.length === 0) return;
    this.all = [...this.all, { steps, timeMs, inputs, mayBeExcused, isOverdue: false }];
    // The fault that has left these behind may also have spoiled a retry of the earlier ones.
    this.#sinceMs = timeMs;
  }

  /** A wait for them has run out. */
  onOverdue(): void {
    for (const each of this.all) each.isOverdue = true;
  }

  #readArrivals(timeMs: number): void {
    if (timeMs - this.#lastOutputMs > MAX_GAP_MS) this.#sinceMs = timeMs;
    this.#lastOutputMs = timeMs;
    if (this.#deliveries.justArrived.every((input) => input >= this.#recoveredCount)) return;
    for (const each of this.all) {
      const inputs = each.inputs.filter((input) => this.#deliveries.isPending(input));
      if (inputs.length === each.inputs.length) continue;
      each.inputs = inputs;
      this.maxDelayMs = Math.max(this.maxDelayMs, timeMs - each.timeMs);
      this.#sinceMs = this.lastArrivalMs = timeMs;
      // The application has only been slower than the timeout, so the others get their time again.
      if (each.isOverdue) for (const other of this.all) other.isOverdue = false;
    }
    this.all = this.all.filter(({ inputs }) => inputs.length > 0);
  }
}

function isExcuse(event: RunEvent): boolean {
  if (event.kind === "request") return event.request.errors?.includes("MESSAGE_TOO_LARGE") === true;
  return event.kind === "step-end" && event.isFatal === true;
}

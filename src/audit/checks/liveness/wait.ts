// Rule `one-wait`: every wait ends when its goal is met or is known to be out of reach, or after one timeout without progress.
import type { RunEvent } from "../../../timeline/run-events.ts";
import type { Silence, WaitStatus } from "../results/liveness.ts";
import type { Work } from "./work.ts";

/** The condition that a wait is for. */
export interface Goal {
  readonly isMet: boolean;
  /** The time without progress after which the wait times out. Default: the recovery timeout. */
  readonly timeoutMs?: number | undefined;
  /** The time of the observation behind `isMet`, if it lags the present. The wait times out only once this is past the deadline. */
  readonly observedMs?: number;
  /** Returns the inputs that have yet to arrive. Only a goal that waits for a fixed set of inputs has this method. */
  awaited?(): readonly number[];
  /**
   * Returns whether the event is progress, which restarts the timeout. Only finitely many events may count, or the wait
   * might never end.
   */
  read(event: RunEvent): boolean;
  /** Returns the status of a wait that has timed out without meeting this goal. */
  label(silence: Silence): WaitStatus;
}

/** A goal and its timeout. A wait begins only when the cluster can serve the application, so an outage uses none of the timeout. */
export class Wait {
  readonly goal: Goal;
  /** The time at which the evidence ends the wait before its timeout, or Infinity. */
  provenAtMs = Infinity;
  readonly #work: Work;
  #progressMs: number;
  /** The recovery timeout. Invariant: it never shrinks, which would move the deadline into the past. */
  #timeoutMs: number;

  constructor(work: Work, goal: Goal, beginMs: number) {
    this.goal = goal;
    this.#work = work;
    this.#progressMs = beginMs;
    this.#timeoutMs = work.timeoutMs;
  }

  /** The time at which the wait ends without its goal, unless there is progress before then. */
  get deadlineMs(): number {
    return Math.min(this.timeoutAtMs, this.provenAtMs);
  }

  get timeoutAtMs(): number {
    return this.clockStartMs + (this.goal.timeoutMs ?? this.#timeoutMs);
  }

  /** The time from which the timeout counts: the last progress or, if later, the end of a restart that the run has caused. */
  get clockStartMs(): number {
    return Math.max(this.#progressMs, this.#work.starts.excusedUntilMs);
  }

  read(event: RunEvent): void {
    if (this.goal.read(event)) this.#progressMs = event.timeMs;
    this.#timeoutMs = Math.max(this.#timeoutMs, this.#work.timeoutMs);
  }

  isOverAt(nowMs: number): boolean {
    return this.goal.isMet || (this.goal.observedMs ?? nowMs) > this.deadlineMs;
  }

  silenceUntil(endMs: number): Silence {
    const { timeoutMs, defaultTimeoutMs } = this.#work;
    const silence = { lastProgressMs: this.#progressMs, endMs };
    return timeoutMs < defaultTimeoutMs
      ? { ...silence, shortenedTimeout: { timeoutMs, defaultTimeoutMs } }
      : silence;
  }
}

// Rule `one-wait`: a wait ends when its goal is met, or when none of it has come for the recovery timeout.
import type { RunEvent } from "../../timeline/run-events.ts";
import type { Silence, WaitStatus } from "./types.ts";
import type { Work } from "./work.ts";

/** The condition that a wait is for. */
export interface Goal {
  readonly isMet: boolean;
  /** Replaces the recovery timeout. */
  readonly timeoutMs?: number | undefined;
  /** The time up to which `isMet` is known, if that is not the present. */
  readonly observedMs?: number;
  /** Returns the inputs that are left, if the goal is that they arrive. */
  awaited?(): readonly number[];
  /** Returns whether the event is progress. Only finitely many are, so every wait ends. */
  read(event: RunEvent): boolean;
  /** Says afterwards what it means that the wait has run out. */
  label(silence: Silence): WaitStatus;
}

/** A goal and its clock. A wait begins when the cluster can serve the application, so a fault's time never counts. */
export class Wait {
  readonly goal: Goal;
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

  /** The time at which the wait runs out, unless there is progress. */
  get deadlineMs(): number {
    return this.clockStartMs + (this.goal.timeoutMs ?? this.#timeoutMs);
  }

  /** The time of the last progress. The clock is paused during a start that the run has caused. */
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
    return { lastProgressMs: this.#progressMs, endMs };
  }
}

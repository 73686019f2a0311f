import type { Liveness } from "../../../audit/checks/liveness/liveness.ts";
import type { PlanStep } from "../../../faults/model/plan.ts";
import type { RunEvent, StepOutcome } from "../../../timeline/run-events.ts";
import type { Point, Strategy } from "../strategies/strategy.ts";
import type { SearchPoint } from "./point.ts";
import { RequestSample } from "./survey.ts";

/** A point, and what the timeline of its trial shows about it. Times are in ms since the epoch. */
export interface Attempt {
  readonly point: SearchPoint;
  /** Null if the trial ended before the point began. */
  startMs: number | null;
  /** One for each step that has ended. */
  readonly outcomes: StepOutcome[];
  /** For each step that had nothing to test but has disturbed the application, a step that does as much. */
  readonly substitutes: Map<PlanStep, PlanStep>;
  readonly requests: RequestSample;
  /** When the application worked again, and all input so far had reached the sink. Null if it never did. */
  recoveredMs: number | null;
}

/**
 * The strategy of an exploration: plays the points that `take` supplies, until that returns null. It plans none,
 * because a point that misses in this trial gets another.
 */
export class Attempts implements Strategy {
  readonly named = [];
  readonly fromSets = [];
  readonly all: Attempt[] = [];
  readonly #take: (earlier: readonly Attempt[]) => SearchPoint | null;
  /** Null before the first point and after the last. */
  #current: Attempt | null = null;
  readonly #liveness: Liveness;
  /** The wait that ends a point. A command need not catch up. */
  #lastGoal: "catch-up" | "recovery" = "catch-up";

  constructor(liveness: Liveness, take: (earlier: readonly Attempt[]) => SearchPoint | null) {
    this.#liveness = liveness;
    this.#take = take;
  }

  read(event: RunEvent): void {
    if (event.kind === "run-begin" && !event.isService) this.#lastGoal = "recovery";
    const attempt = this.#current;
    if (attempt === null) return;
    if (event.kind === "step-begin") attempt.startMs ??= event.timeMs;
    if (attempt.startMs === null) return;
    if (event.kind === "step-end") attempt.outcomes.push(event.outcome);
    else if (event.kind === "request" && event.request.timestampMs >= attempt.startMs)
      attempt.requests.add(event.request);
    else if (this.#endsRecovery(event, attempt)) attempt.recoveredMs ??= event.timeMs;
  }

  noteSubstitute(step: PlanStep, substitute: PlanStep): void {
    this.#current?.substitutes.set(step, substitute);
  }

  planned(): readonly Point[] {
    return [];
  }

  next(): readonly Point[] {
    if (this.#current === null && this.all.length > 0) return [];
    const point = this.#take(this.all);
    this.#current = point && {
      point,
      startMs: null,
      outcomes: [],
      substitutes: new Map(),
      requests: new RequestSample(),
      recoveredMs: null,
    };
    if (this.#current === null) return [];
    this.all.push(this.#current);
    return [this.#current.point];
  }

  #endsRecovery(event: RunEvent, { outcomes }: Attempt): boolean {
    // A block ends the trial, so that no later point inherits it. It leaves nothing unknown about its own point.
    if (event.kind === "given-up") return true;
    const { goalName, lastStatus, expiredWaitCount } = this.#liveness;
    // A step may have waits of its own.
    const isLastWait =
      event.kind === "wait-end" && goalName === this.#lastGoal && outcomes.length > 0;
    return isLastWait && lastStatus.state === "recovered" && expiredWaitCount === 0;
  }
}

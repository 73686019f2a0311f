import type { Clock } from "../../../base/clock.ts";
import type { Reporter } from "../../report/reporter.ts";
import type { PlanStep } from "../../faults/plan.ts";
import type { ScenarioResult } from "../../faults/types.ts";
import type { RequestLogEntry } from "../../../intercept/supervised/request-log.ts";
import type { Guide } from "../phases/guide.ts";
import type { Point } from "./point.ts";
import { RequestSample } from "./survey.ts";

/** A point, and the events while it was played. */
export interface Attempt {
  readonly point: Point;
  readonly steps: readonly PlanStep[];
  /** In ms since the epoch. Null if the run ended before the point began. */
  startMs: number | null;
  readonly results: ScenarioResult[];
  readonly requests: RequestSample;
  /** Whether the application has exited with an error. */
  hasCrashed: boolean;
  /** When the application worked again, and all input so far had reached the sink. Null if it never did. */
  recoveredMs: number | null;
}

/** Guides a run through the points that `take` supplies, until that returns null. */
export class Series implements Guide {
  readonly attempts: Attempt[] = [];
  /** The run must have this among its reporters. */
  readonly reporter: Reporter = {
    onNextSteps: () => this.#update((attempt) => (attempt.startMs ??= this.#clock.wallMs())),
    onStepEnd: (result) => this.#update((attempt) => attempt.results.push(result)),
  };
  readonly #take: (attempts: readonly Attempt[]) => Pick<Attempt, "point" | "steps"> | null;
  readonly #clock: Pick<Clock, "wallMs">;
  #hasEnded = false;

  constructor(
    take: (attempts: readonly Attempt[]) => Pick<Attempt, "point" | "steps"> | null,
    clock: Pick<Clock, "wallMs">,
  ) {
    this.#take = take;
    this.#clock = clock;
  }

  nextSteps(): readonly PlanStep[] | null {
    if (this.#hasEnded) return null;
    this.#update((attempt) => (attempt.recoveredMs = this.#clock.wallMs()));
    const next = this.#take(this.attempts);
    this.#hasEnded = next === null;
    if (next === null) return null;
    this.attempts.push({
      ...next,
      startMs: null,
      results: [],
      requests: new RequestSample(),
      hasCrashed: false,
      recoveredMs: null,
    });
    return next.steps;
  }

  onRequest(request: RequestLogEntry): void {
    this.#update(({ startMs, requests }) => {
      if (request.timestampMs >= (startMs ?? Infinity)) requests.add(request);
    });
  }

  onCrash(): void {
    this.#update((attempt) => (attempt.hasCrashed = true));
  }

  #update(change: (attempt: Attempt) => unknown): void {
    const current = this.attempts.at(-1);
    if (current !== undefined && !this.#hasEnded) change(current);
  }
}

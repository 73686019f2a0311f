// The order in which an exploration tries its points.
import { TIMES } from "../../../audit/checks/common/times.ts";
import { pointsOf } from "./enumeration.ts";
import { isInShard, type SearchPoint, stateOf } from "./point.ts";
import type { State } from "./state.ts";

/** A point that takes longer than this waits for a client's timeout, and comes after the quick ones. */
const SLOW_MS = 15_000;
/** The amounts by which a slow point, and one whose group has failed already, fall behind in rank. */
const DEMOTION = { slow: 2, failedGroup: 5 };

/** A point that must be the first of a run may overtake this many others, which is about what one run plays. */
const LOOKAHEAD = 20;

/** The situation of a job that takes a point. */
export interface Taker {
  /** Whether the application has not started yet. */
  readonly isFirstOfRun: boolean;
  /** Whether other jobs try the quick points meanwhile. */
  readonly prefersLong: boolean;
}

/** Hands out the untried points of a state, each to one job at a time. */
export class Search {
  readonly #state: State;
  /** The ids of the points that a run has taken, and whose results are not known yet. */
  readonly #taken = new Set<string>();
  #points: readonly SearchPoint[] = [];
  #queue: readonly SearchPoint[] = [];

  constructor(state: State) {
    this.#state = state;
    this.update();
  }

  /** The points of the exploration's own shard. */
  get points(): readonly SearchPoint[] {
    return this.#points;
  }

  /** The untried points that no run has taken, in the order of the search. */
  get open(): SearchPoint[] {
    return this.#queue.filter(({ id }) => !this.#taken.has(id));
  }

  /** Call it when the state has changed. */
  update(): void {
    const state = this.#state;
    this.#points = pointsOf(state).filter((point) => isInShard(point, state));
    const failedGroups = new Set(
      this.#points.filter((point) => stateOf(point, state) === "failed").map(({ group }) => group),
    );
    const rankOf = ({ rank, estimatedMs, group }: SearchPoint): number =>
      rank +
      (estimatedMs > SLOW_MS ? DEMOTION.slow : 0) +
      (failedGroups.has(group) ? DEMOTION.failedGroup : 0);
    this.#queue = this.#points
      .filter((point) => stateOf(point, state) === "untried")
      .sort(
        (a, b) =>
          Number(b.isRoutine) - Number(a.isRoutine) ||
          a.faultCount - b.faultCount ||
          rankOf(a) - rankOf(b) ||
          a.estimatedMs - b.estimatedMs,
      );
  }

  /** Returns the next point, or null if there is none for such a job now. */
  take({ isFirstOfRun, prefersLong }: Taker): SearchPoint | null {
    const open = this.open;
    const mustBeFirst = (each: SearchPoint): boolean =>
      each.isAtFirstStart || this.needsOwnRun(each);
    const point =
      (isFirstOfRun ? open.slice(0, LOOKAHEAD).find(mustBeFirst) : undefined) ??
      (prefersLong
        ? open.find((each) => each.estimatedMs > TIMES.trialMs.later && !mustBeFirst(each))
        : undefined) ??
      open.find((each) => !mustBeFirst(each));
    if (point === undefined) return null;
    this.#taken.add(point.id);
    const { attemptCount = 0 } = this.#state.results[point.id] ?? {};
    return attemptCount % 2 === 0 ? point : { ...point, steps: point.otherSteps ?? point.steps };
  }

  /** Whether an attempt has left a doubt, which a run without other points may settle. */
  needsOwnRun({ id }: SearchPoint): boolean {
    return this.#state.results[id]?.doubt !== undefined;
  }

  /** Ends a run's claim on points, after it has recorded their results. */
  release(points: readonly SearchPoint[]): void {
    for (const { id } of points) this.#taken.delete(id);
    this.update();
  }
}

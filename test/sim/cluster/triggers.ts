import type { SimClock } from "../../../src/sim/runtime/clock.ts";

/**
 * Lets a fault wait for a moment that polling would miss, such as a request in flight. Conditions are
 * evaluated after every event.
 */
export class Triggers {
  readonly #clock: SimClock;
  readonly #waiting = new Set<() => void>();

  constructor(clock: SimClock) {
    this.#clock = clock;
  }

  /** Resolves with the first result of `find` that is not null, or with null after `timeoutMs`. */
  when<T>(find: () => T | null, timeoutMs: number): Promise<T | null> {
    return new Promise((resolve) => {
      const finish = (found: T | null): void => {
        this.#waiting.delete(evaluate);
        timer.cancel();
        // In an event of its own: the driver starts the next event before it runs any microtask, and
        // a power loss in the middle of that one could find a disk call half applied.
        this.#clock.schedule("io", 0, () => resolve(found));
      };
      const evaluate = (): void => {
        const found = find();
        if (found !== null) finish(found);
      };
      const timer = this.#clock.schedule("io", timeoutMs, () => finish(null));
      this.#waiting.add(evaluate);
    });
  }

  /** Resolves with true once the condition holds, or with false after `timeoutMs`. */
  async whenTrue(condition: () => boolean, timeoutMs: number): Promise<boolean> {
    return (await this.when(() => (condition() ? true : null), timeoutMs)) ?? false;
  }

  afterEvent(): void {
    for (const evaluate of this.#waiting) evaluate();
  }
}

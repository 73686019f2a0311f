/** A semaphore that runs at most `limit` tasks concurrently. Further tasks wait in FIFO order. */
export class Limiter {
  readonly #limit: number;
  readonly #waiting: (() => void)[] = [];
  #runningCount = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Runs `task` for each item. If some fail, throws the first one's error after all have ended. */
  async runEach<T>(items: Iterable<T>, task: (item: T) => Promise<void>): Promise<void> {
    const tasks = Array.from(items, (item) => this.run(() => task(item)));
    await Promise.allSettled(tasks);
    await Promise.all(tasks);
  }

  /** Runs `task` once a slot is free and returns its result. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#runningCount >= this.#limit) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    } else {
      this.#runningCount += 1;
    }
    try {
      return await task();
    } finally {
      const next = this.#waiting.shift();
      // Hand the slot directly to the next waiter, so that a new caller cannot jump the queue.
      if (next === undefined) this.#runningCount -= 1;
      else next();
    }
  }
}

import type { Timer } from "../../base/clock.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";

/** Runs one-off and periodic background tasks, and waits for them on `close`. */
export class BackgroundTasks {
  readonly #timers: TimerQueue;
  readonly #armed = new Set<Timer>();
  readonly #running = new Set<Promise<void>>();
  #isClosed = false;

  constructor(timers: TimerQueue) {
    this.#timers = timers;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Runs `task` first after `delayMs`, and then `intervalMs` after each run has finished. */
  every(intervalMs: number, task: () => Promise<void>, delayMs = intervalMs): void {
    if (this.#isClosed) return;
    const timer = this.#timers.after(delayMs, () => {
      this.#armed.delete(timer);
      this.start(async () => {
        await task();
        this.every(intervalMs, task);
      });
    });
    this.#armed.add(timer);
  }

  start(task: () => Promise<void>): void {
    const running = task().finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /** Cancels the scheduled runs, and resolves once no task is running. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const timer of this.#armed) timer.cancel();
    this.#armed.clear();
    await Promise.allSettled(this.#running);
  }
}

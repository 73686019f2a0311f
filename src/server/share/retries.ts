import type { Clock } from "../../base/clock.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";

/** The time after which no attempt starts. It is the sum of the pauses between Kafka's five attempts. */
export const RETRY_TIMEOUT_MS = 15_000;
const MIN_PAUSE_MS = 2;
const MAX_PAUSE_MS = 500;

/**
 * Retries the requests that a broker sends to another for a share group. Each pause is a quarter of
 * the time spent so far: a new partition is ready within milliseconds, and a failover takes seconds.
 */
export class Retries {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #timers: TimerQueue;
  /** The functions that end the current pauses. */
  readonly #pauses = new Set<() => void>();
  #isClosed = false;

  constructor(clock: Pick<Clock, "nowMs">, timers: TimerQueue) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /** Runs `attempt` until it succeeds. Rejects with its last error if that is not retriable, or time is up. */
  async run<T>(attempt: () => Promise<T>, isRetriable: (error: KafkaError) => boolean): Promise<T> {
    const startMs = this.#clock.nowMs();
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        const elapsedMs = this.#clock.nowMs() - startMs;
        const isOver = this.#isClosed || elapsedMs >= RETRY_TIMEOUT_MS;
        if (isOver || !(error instanceof KafkaError && isRetriable(error))) throw error;
        await this.#pause(Math.min(Math.max(elapsedMs / 4, MIN_PAUSE_MS), MAX_PAUSE_MS));
      }
    }
  }

  /** Makes the next attempt of every request its last one, and starts it at once. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const end of this.#pauses) end();
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#pauses.delete(end);
        resolve();
      };
      const timer = this.#timers.after(delayMs, end);
      this.#pauses.add(end);
    });
  }
}

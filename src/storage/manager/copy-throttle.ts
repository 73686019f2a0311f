import { type Clock, delay } from "../../base/clock.ts";
import { RateLimit } from "../../base/rate-limit.ts";

/** Max length of one sleep, so that a canceled copy or a changed rate is noticed promptly. */
const MAX_WAIT_MS = 200;

/** Limits the combined rate of all log copies between the broker's log directories (KIP-113). */
export class CopyThrottle {
  readonly #clock: Clock;
  readonly #limit: RateLimit;

  /** `bytesPerSecond` is called on each use, so the limit can change at runtime. */
  constructor(clock: Clock, bytesPerSecond: () => number) {
    this.#clock = clock;
    this.#limit = new RateLimit(clock, bytesPerSecond);
  }

  /**
   * Accounts for copied bytes, and sleeps until the rate allows more or `isWanted` returns false.
   */
  async spend(byteCount: number, isWanted: () => boolean): Promise<void> {
    this.#limit.take(byteCount);
    for (let { waitMs } = this.#limit; waitMs > 0 && isWanted(); { waitMs } = this.#limit) {
      const delayMs = Math.min(waitMs, MAX_WAIT_MS);
      await delay(this.#clock, delayMs);
    }
  }
}

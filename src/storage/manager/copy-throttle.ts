import type { Clock } from "../../base/clock.ts";
import { RateLimit } from "../../base/rate-limit.ts";

/** Whoever waits looks again after so long: the copy may not be wanted any more, or the rate be another. */
const MAX_WAIT_MS = 200;

/** Keeps all copies that move between the directories of a node within one rate together (KIP-113). */
export class CopyPace {
  readonly #clock: Clock;
  readonly #limit: RateLimit;

  /** `bytesPerSecond` is read at each use. */
  constructor(clock: Clock, bytesPerSecond: () => number) {
    this.#clock = clock;
    this.#limit = new RateLimit(clock, bytesPerSecond);
  }

  /** So much was copied; waits until there may be more, or it is not wanted. */
  async spend(byteCount: number, isWanted: () => boolean): Promise<void> {
    this.#limit.take(byteCount);
    for (let { waitMs } = this.#limit; waitMs > 0 && isWanted(); { waitMs } = this.#limit) {
      const delayMs = Math.min(waitMs, MAX_WAIT_MS);
      await new Promise<void>((resolve) => void this.#clock.after(delayMs, resolve));
    }
  }
}

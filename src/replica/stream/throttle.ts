import type { Clock } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import { RateLimit } from "../../base/rate-limit.ts";

export interface ThrottledPartition {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
}

/** The rate limit of a Throttle and the partitions it applies to. */
export interface ThrottleOptions {
  /** Returns the current rate limit. Called on every use, so that config changes apply at once. */
  readonly bytesPerSecond: () => number;
  readonly isThrottled: (partition: ThrottledPartition) => boolean;
}

/** Max wait before a throttled partition is rechecked, in case the rate limit has changed. */
const MAX_WAIT_MS = 1_000;

/**
 * Limits the rate at which replicas catch up (KIP-73). A broker has one throttle for sending and
 * one for receiving. Only replicas that lack committed records are throttled, which excludes ISR
 * members, so throttling never delays the high watermark.
 */
export class Throttle {
  readonly #isThrottled: (partition: ThrottledPartition) => boolean;
  readonly #limit: RateLimit;

  constructor(clock: Pick<Clock, "nowMs">, { bytesPerSecond, isThrottled }: ThrottleOptions) {
    this.#isThrottled = isThrottled;
    this.#limit = new RateLimit(clock, bytesPerSecond);
  }

  /** Records bytes transferred to a replica that is catching up, if its partition is throttled. */
  record(partition: ThrottledPartition, byteCount: number): void {
    if (this.#isThrottled(partition)) this.#limit.take(byteCount);
  }

  /**
   * Returns how long to wait before transferring more of the partition, or 0 if no wait is needed.
   */
  waitMs(partition: ThrottledPartition): number {
    const { waitMs } = this.#limit;
    return waitMs > 0 && this.#isThrottled(partition) ? Math.min(waitMs, MAX_WAIT_MS) : 0;
  }
}

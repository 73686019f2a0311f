import type { Clock } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import { RateLimit } from "../../base/rate-limit.ts";

export interface ThrottledPartition {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
}

export interface ThrottleOptions {
  /** Read at each use. */
  readonly bytesPerSecond: () => number;
  readonly isThrottled: (partition: ThrottledPartition) => boolean;
}

/** Whoever waits looks again after so long at the latest: the rate may have changed. */
const MAX_WAIT_MS = 1_000;

/**
 * How fast replicas catch up (KIP-73): one for what this node sends them, one for what it receives. Only who
 * lacks committed records is ever asked to wait, and nobody in an ISR does: so no high watermark is held back.
 */
export class Throttle {
  readonly #isThrottled: (partition: ThrottledPartition) => boolean;
  readonly #limit: RateLimit;

  constructor(clock: Pick<Clock, "nowMs">, { bytesPerSecond, isThrottled }: ThrottleOptions) {
    this.#isThrottled = isThrottled;
    this.#limit = new RateLimit(clock, bytesPerSecond);
  }

  /** So much of the partition went to a replica that catches up. */
  note(partition: ThrottledPartition, byteCount: number): void {
    if (this.#isThrottled(partition)) this.#limit.take(byteCount);
  }

  /** For how long nothing more of it is to go; 0: it may. */
  waitMs(partition: ThrottledPartition): number {
    const { waitMs } = this.#limit;
    return waitMs > 0 && this.#isThrottled(partition) ? Math.min(waitMs, MAX_WAIT_MS) : 0;
  }
}

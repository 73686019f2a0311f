import type { Clock } from "../../base/clock.ts";
import { RecentValues } from "../../base/recent-values.ts";
import type { ResolvedQuota } from "./limits.ts";

/** How one kind of quota is enforced. */
export interface BucketOptions {
  /** How far a client may get ahead of its quota before it is throttled. */
  readonly burstMs: number;
  readonly maxThrottleMs: number;
}

/**
 * A leaky bucket for the clients that share one quota. Their usage fills it, it drains by `limit`
 * units per second, and they are throttled for as long as it overflows.
 */
export class QuotaBucket {
  readonly user: string;
  readonly clientId: string;
  readonly usage = new RecentValues();
  readonly throttleTimes = new RecentValues();
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #options: BucketOptions;
  #limit: number;
  /** The undrained usage as of `#recordedAtMs`. */
  #level = 0;
  #recordedAtMs: number;

  constructor(clock: Pick<Clock, "nowMs">, quota: ResolvedQuota, options: BucketOptions) {
    this.user = quota.user;
    this.clientId = quota.clientId;
    this.#clock = clock;
    this.#options = options;
    this.#limit = quota.limit;
    this.#recordedAtMs = clock.nowMs();
  }

  /** The usage that an idle client may have at once. */
  get capacity(): number {
    return (this.#limit * this.#options.burstMs) / 1000;
  }

  /** Whether the bucket is empty and has recorded nothing for `durationMs`. */
  isIdleFor(durationMs: number): boolean {
    const nowMs = this.#clock.nowMs();
    return nowMs - this.#recordedAtMs >= durationMs && this.#levelAt(nowMs) === 0;
  }

  /**
   * Applies a changed quota. What overflows is forgiven: usage that a high quota allowed could take
   * hours to drain at a low one.
   */
  setLimit(limit: number): void {
    if (limit === this.#limit) return;
    this.record(0);
    this.#limit = limit;
    this.#level = Math.min(this.#level, this.capacity);
  }

  record(amount: number): void {
    const nowMs = this.#clock.nowMs();
    const maxLevel = this.capacity + (this.#limit * this.#options.maxThrottleMs) / 1000;
    this.#level = Math.min(this.#levelAt(nowMs) + amount, maxLevel);
    this.#recordedAtMs = nowMs;
    this.usage.record(amount, nowMs);
  }

  /** Returns the whole milliseconds until the clients are within their quota again. */
  throttleMs(): number {
    const overflow = this.#levelAt(this.#clock.nowMs()) - this.capacity;
    return overflow > 0 ? Math.round((1000 * overflow) / this.#limit) : 0;
  }

  #levelAt(nowMs: number): number {
    return Math.max(0, this.#level - (this.#limit * (nowMs - this.#recordedAtMs)) / 1000);
  }
}

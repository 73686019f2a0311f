import type { Clock, Timer } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import { RateLimit } from "../../base/rate-limit.ts";
import type { FollowerLog } from "./replication-ports.ts";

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

/**
 * The follower-side replication throttle for one stream (KIP-73). It tracks the partitions that are
 * catching up faster than the limit, which the leader is asked to pause.
 */
export class PausedLogs {
  readonly #clock: Pick<Clock, "after">;
  readonly #throttle: Throttle | undefined;
  readonly #onChange: (log: FollowerLog) => void;
  readonly #paused = new Set<FollowerLog>();
  #timer: Timer | null = null;

  constructor(
    clock: Pick<Clock, "after">,
    throttle: Throttle | undefined,
    onChange: (log: FollowerLog) => void,
  ) {
    this.#clock = clock;
    this.#throttle = throttle;
    this.#onChange = onChange;
  }

  has(log: FollowerLog): boolean {
    return this.#paused.has(log);
  }

  /**
   * Records bytes received for a partition that still lacks committed records, and pauses it if the
   * limit is exceeded.
   */
  record(log: FollowerLog, byteCount: number): void {
    if (this.#throttle === undefined) return;
    this.#throttle.record(log, byteCount);
    if (this.#paused.has(log)) return;
    const waitMs = this.#throttle.waitMs(log);
    if (waitMs === 0) return;
    this.#paused.add(log);
    this.#onChange(log);
    this.#recheckAfter(waitMs);
  }

  /** Stops tracking a partition whose session has ended. */
  forget(log: FollowerLog): void {
    this.#paused.delete(log);
  }

  close(): void {
    this.#timer?.cancel();
    this.#paused.clear();
  }

  #recheckAfter(delayMs: number): void {
    this.#timer ??= this.#clock.after(delayMs, () => {
      this.#timer = null;
      this.#release();
    });
  }

  #release(): void {
    for (const log of this.#paused) {
      const waitMs = this.#throttle?.waitMs(log) ?? 0;
      if (waitMs > 0) {
        this.#recheckAfter(waitMs);
        continue;
      }
      this.#paused.delete(log);
      this.#onChange(log);
    }
  }
}

import type { Clock, Timer } from "../../base/clock.ts";
import type { FollowedLog } from "./replication-ports.ts";
import type { Throttle } from "./throttle.ts";

/**
 * The follower-side replication throttle for one stream (KIP-73). It tracks the partitions that are
 * catching up faster than the limit, which the leader is asked to pause.
 */
export class PausedLogs {
  readonly #clock: Pick<Clock, "after">;
  readonly #throttle: Throttle | undefined;
  readonly #onChange: (log: FollowedLog) => void;
  readonly #paused = new Set<FollowedLog>();
  #timer: Timer | null = null;

  constructor(
    clock: Pick<Clock, "after">,
    throttle: Throttle | undefined,
    onChange: (log: FollowedLog) => void,
  ) {
    this.#clock = clock;
    this.#throttle = throttle;
    this.#onChange = onChange;
  }

  has(log: FollowedLog): boolean {
    return this.#paused.has(log);
  }

  /**
   * Records bytes received for a partition that still lacks committed records, and pauses it if the
   * limit is exceeded.
   */
  record(log: FollowedLog, byteCount: number): void {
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
  forget(log: FollowedLog): void {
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

import type { Clock, Timer } from "../../base/clock.ts";
import type { FollowedLog } from "./replication-ports.ts";
import type { Throttle } from "./throttle.ts";

/**
 * The follower-side replication throttle for one stream (KIP-73). It tracks the partitions that are
 * catching up faster than the limit, which the leader is asked to pause.
 */
export class HeldLogs {
  readonly #clock: Pick<Clock, "after">;
  readonly #throttle: Throttle | undefined;
  readonly #onChange: (log: FollowedLog) => void;
  readonly #held = new Set<FollowedLog>();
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
    return this.#held.has(log);
  }

  /**
   * Records bytes received for a partition that still lacks committed records, and pauses it if the
   * limit is exceeded.
   */
  note(log: FollowedLog, byteCount: number): void {
    if (this.#throttle === undefined) return;
    this.#throttle.note(log, byteCount);
    if (this.#held.has(log)) return;
    const waitMs = this.#throttle.waitMs(log);
    if (waitMs === 0) return;
    this.#held.add(log);
    this.#onChange(log);
    this.#lookAgainIn(waitMs);
  }

  /** Stops tracking a partition whose session has ended. */
  forget(log: FollowedLog): void {
    this.#held.delete(log);
  }

  close(): void {
    this.#timer?.cancel();
    this.#held.clear();
  }

  #lookAgainIn(delayMs: number): void {
    this.#timer ??= this.#clock.after(delayMs, () => {
      this.#timer = null;
      this.#release();
    });
  }

  #release(): void {
    for (const log of this.#held) {
      const waitMs = this.#throttle?.waitMs(log) ?? 0;
      if (waitMs > 0) {
        this.#lookAgainIn(waitMs);
        continue;
      }
      this.#held.delete(log);
      this.#onChange(log);
    }
  }
}

import { schedulePeerTimeout, type Clock, type Timer } from "../../base/clock.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import type { TimerChange } from "./core.ts";

/**
 * Delay before a timer fires again, if its command was rejected or a change to the timer is still
 * pending.
 */
const RETRY_MS = 500;

/**
 * The timers of one coordinator shard: session timeouts, rebalance timeouts and offset expiration.
 * After an event loop stall, pending input is read before a timer fires, so that a member whose
 * heartbeat has arrived is not expired. There is one timer per member or pending member, plus a few
 * per group.
 */
export class ShardTimers<Command> {
  readonly #clock: Clock;
  readonly #hasPendingChange: (key: string) => boolean;
  readonly #run: (key: string, command: Command) => void;
  readonly #timers = new Map<string, Timer>();

  constructor(
    dependencies: { readonly clock: Clock; readonly timers: TimerQueue },
    hooks: {
      /** Whether the batch that has not been appended yet contains a change to this timer. */
      readonly hasPendingChange: (key: string) => boolean;
      readonly run: (key: string, command: Command) => void;
    },
  ) {
    const { clock, timers } = dependencies;
    // Give afterForPeer a clock that is backed by the shared timer queue, so that all timeouts use
    // one real timer.
    this.#clock = {
      nowMs: () => clock.nowMs(),
      wallMs: () => clock.wallMs(),
      after: (delayMs, callback) => timers.after(delayMs, callback),
      afterPoll: (callback) => clock.afterPoll(callback),
    };
    this.#hasPendingChange = hooks.hasPendingChange;
    this.#run = hooks.run;
  }

  apply(changes: readonly TimerChange<Command>[]): void {
    for (const change of changes) {
      if (change.kind !== "schedule") {
        this.#cancel(change.key);
      } else if (change.keepsExisting !== true || !this.#timers.has(change.key)) {
        this.#schedule(change.key, change.delayMs, change.command);
      }
    }
  }

  /**
   * Reschedules a timer whose command was rejected, unless the key has been scheduled again since.
   */
  retry(key: string, command: Command): void {
    if (!this.#timers.has(key)) this.#schedule(key, RETRY_MS, command);
  }

  close(): void {
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
  }

  #schedule(key: string, delayMs: number, command: Command): void {
    this.#cancel(key);
    const timer = schedulePeerTimeout(this.#clock, delayMs, () => {
      if (this.#timers.get(key) !== timer) return;
      this.#timers.delete(key);
      if (this.#hasPendingChange(key)) this.#schedule(key, RETRY_MS, command);
      else this.#run(key, command);
    });
    this.#timers.set(key, timer);
  }

  #cancel(key: string): void {
    this.#timers.get(key)?.cancel();
    this.#timers.delete(key);
  }
}

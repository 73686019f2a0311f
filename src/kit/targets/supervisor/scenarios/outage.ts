import { delay, SystemClock } from "../../../../base/clock.ts";
import type { TargetSession } from "../../../../faults/model/fault-target.ts";

const POLL_MS = 20;

const clock = new SystemClock();

/** The time for which a scenario keeps a node down at its caller's request. It is a lease, because the caller may die. */
export class Outage {
  /** The partitions that the node has led, while the scenario waits. */
  led: readonly string[] | null = null;
  readonly begun = Promise.withResolvers<null>();
  /** When the caller last asked for it, or -Infinity once the caller is done. */
  #renewedMs = 0;

  renew(isDone: boolean): void {
    this.#renewedMs = isDone ? -Infinity : clock.nowMs();
  }

  async hold(session: TargetSession, led: readonly string[], leaseMs: number): Promise<void> {
    [this.led, this.#renewedMs] = [led, clock.nowMs()];
    this.begun.resolve(null);
    while (clock.nowMs() < this.#renewedMs + leaseMs && !(await session.isCancelled()))
      await delay(clock, POLL_MS);
    this.led = null;
  }
}

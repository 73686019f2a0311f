import type { Clock } from "../../base/clock.ts";
import type { MetadataManager } from "./metadata-manager.ts";

/** Clients look for new leaders once a second, or more often. */
const KEPT_MS = 5_000;

/**
 * Brokers that were fenced a moment ago: clients are still told where they are. librdkafka (2.11 and later) forgets a
 * broker that Metadata no longer names, and with it the new leaders of its partitions if the same answer tells of them;
 * it asks again a second later, and all that time nothing is produced.
 */
export class LatelyFenced {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #fencedAtMs = new Map<number, number>();

  constructor(metadata: Pick<MetadataManager, "subscribe">, clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
    metadata.subscribe(({ brokers }, { previous }) => {
      for (const { brokerId, isFenced } of brokers.values()) {
        const wasFenced = previous.brokers.get(brokerId)?.isFenced ?? true;
        if (isFenced && !wasFenced) this.#fencedAtMs.set(brokerId, clock.nowMs());
      }
    });
  }

  /** Of one that is fenced. */
  has(brokerId: number): boolean {
    const fencedAtMs = this.#fencedAtMs.get(brokerId) ?? -Infinity;
    return this.#clock.nowMs() < fencedAtMs + KEPT_MS;
  }
}

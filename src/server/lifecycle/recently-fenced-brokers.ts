import type { Clock } from "../../base/clock.ts";
import type { MetadataManager } from "./metadata-manager.ts";

/**
 * How long a fenced broker is still advertised. Clients that are looking for a new leader refresh
 * at least once a second.
 */
const RETENTION_MS = 5_000;

/**
 * Tracks brokers that were fenced in the last few seconds, so that Metadata responses can still
 * list them. librdkafka 2.11 and later drops a broker that is missing from a response, and with it
 * the new leaders that the same response gives for its partitions. Producing then stalls until its
 * next refresh a second later.
 */
export class RecentlyFencedBrokers {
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

  /**
   * Whether the broker was fenced within the last few seconds. Only meaningful for a broker that is
   * still fenced.
   */
  has(brokerId: number): boolean {
    const fencedAtMs = this.#fencedAtMs.get(brokerId) ?? -Infinity;
    return this.#clock.nowMs() < fencedAtMs + RETENTION_MS;
  }
}

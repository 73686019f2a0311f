import type { Clock } from "../../base/clock.ts";
import type { ConnectionInfo } from "../network/connection.ts";
import type { QuotaBucket } from "./bucket.ts";

/** `request_percentage=1` allows this much processing time per second. */
const MS_PER_PERCENT = 10;

export interface RequestMeterDependencies {
  readonly clock: Pick<Clock, "nowMs">;
  readonly connection: ConnectionInfo;
  /** The connections whose last Fetch response was throttled. */
  readonly throttledFetchers: WeakSet<ConnectionInfo>;
}

/** The buckets that a request counts against. Each is null if no such quota applies. */
export type RequestBuckets = Readonly<Record<"produce" | "fetch" | "request", QuotaBucket | null>>;

/**
 * Counts one request against its client's quotas. A client that exceeds one gets its response at
 * once, with a throttle time. Its connection is muted for that time, because old clients and
 * producers with acks=0 do not wait by themselves (KIP-219). Muting begins as soon as the usage is
 * known, to hold back pipelined Produce requests.
 */
export class RequestMeter {
  readonly #dependencies: RequestMeterDependencies;
  readonly #buckets: RequestBuckets;

  constructor(dependencies: RequestMeterDependencies, buckets: RequestBuckets) {
    this.#dependencies = dependencies;
    this.#buckets = buckets;
  }

  /** The max size of a Fetch response, so that one response cannot cause a long throttle time. */
  get maxFetchBytes(): number {
    return Math.max(1, Math.floor(this.#buckets.fetch?.capacity ?? Infinity));
  }

  /** Counts the request's size. */
  recordRequest(byteCount: number): void {
    const { produce } = this.#buckets;
    if (produce === null) return;
    produce.record(byteCount);
    this.#dependencies.connection.mute(produce.throttleMs());
  }

  /** Counts the records of a Fetch response. */
  recordFetched(byteCount: number): void {
    this.#buckets.fetch?.record(byteCount);
  }

  /** Runs `work` and counts the time for which it occupies the event loop. */
  timed<T>(work: () => T): T {
    const { request } = this.#buckets;
    if (request === null) return work();
    const { clock, connection } = this.#dependencies;
    const startMs = clock.nowMs();
    const result = work();
    request.record((clock.nowMs() - startMs) / MS_PER_PERCENT);
    connection.mute(request.throttleMs());
    return result;
  }

  /**
   * Returns how long a consumer must wait before it gets records, so that it gains nothing by
   * reconnecting. A connection that has just waited is served regardless, or the other consumers of
   * a shared quota could starve it.
   */
  fetchThrottleMs(): number {
    const { connection, throttledFetchers } = this.#dependencies;
    return throttledFetchers.delete(connection) ? 0 : (this.#buckets.fetch?.throttleMs() ?? 0);
  }

  /** Mutes the connection until the client is within its quotas, and returns that time. */
  throttle(): number {
    const { clock, connection, throttledFetchers } = this.#dependencies;
    const { produce, fetch, request } = this.#buckets;
    let maxMs = 0;
    for (const bucket of [produce, fetch, request]) {
      const throttleMs = bucket?.throttleMs() ?? 0;
      if (throttleMs === 0) continue;
      bucket?.throttleTimes.record(throttleMs, clock.nowMs());
      if (bucket === fetch) throttledFetchers.add(connection);
      maxMs = Math.max(maxMs, throttleMs);
    }
    connection.mute(maxMs);
    return maxMs;
  }
}

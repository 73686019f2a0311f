import type { Clock } from "../../base/clock.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { type BucketOptions, QuotaBucket } from "./bucket.ts";
import { QuotaLimits } from "./limits.ts";

/** Max buckets per quota key. Under a default quota, every client id that appears gets one. */
export const MAX_BUCKETS = 10_000;

/** A client id may have 32 KiB. Ids that agree in this many bytes share a bucket. */
const MAX_CLIENT_ID_BYTES = 256;

/** How long an unused bucket stays in the metrics. */
const EXPIRY_MS = 300_000;

/** Tracks this broker's clients against one quota key, like Kafka's ClientQuotaManager. */
export class QuotaManager {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #key: string;
  readonly #options: BucketOptions;
  /** The buckets, least recently used first. */
  readonly #buckets = new Map<string, QuotaBucket>();
  #limits: QuotaLimits | null = null;

  constructor(clock: Pick<Clock, "nowMs">, key: string, options: BucketOptions) {
    this.#clock = clock;
    this.#key = key;
    this.#options = options;
  }

  /** Applies changed quotas. A quota that was removed and is set again starts with an empty bucket. */
  update(quotas: MetadataImage["clientQuotas"]): void {
    this.#limits = new QuotaLimits(quotas, this.#key);
    for (const [id, { user, clientId }] of this.#buckets) {
      if (this.#limits.resolve(user, clientId) === null) this.#buckets.delete(id);
    }
  }

  /** Returns the bucket that a client's usage counts against, or null if it has no quota. */
  bucketOf(user: string, clientId: string): QuotaBucket | null {
    const resolved = this.#limits?.resolve(user, clientId) ?? null;
    if (resolved === null) return null;
    const quota = { ...resolved, clientId: truncated(resolved.clientId) };
    const id = `${quota.user.length}:${quota.user}${quota.clientId}`;
    const bucket = this.#buckets.get(id) ?? new QuotaBucket(this.#clock, quota, this.#options);
    bucket.setLimit(quota.limit);
    this.#buckets.delete(id);
    this.#buckets.set(id, bucket);
    if (this.#buckets.size > MAX_BUCKETS) {
      const [oldestId = id] = this.#buckets.keys();
      this.#buckets.delete(oldestId);
    }
    return bucket;
  }

  /** Lists the buckets that have been used recently. */
  activeBuckets(): QuotaBucket[] {
    return [...this.#buckets.values()].filter((bucket) => !bucket.isIdleFor(EXPIRY_MS));
  }
}

function truncated(clientId: string): string {
  if (clientId.length <= MAX_CLIENT_ID_BYTES) return clientId;
  // The result of `slice` would keep the whole string in memory.
  return Buffer.from(clientId).toString("utf8", 0, MAX_CLIENT_ID_BYTES);
}

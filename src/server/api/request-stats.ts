/** Histogram resolution: the number of buckets per doubling of the duration. */
const BUCKETS_PER_DOUBLING = 4;
/** Enough buckets for about 70 minutes. Longer durations fall into the last one. */
const BUCKET_COUNT = BUCKETS_PER_DOUBLING * 32;
const MICROSECONDS = 1_000;

/** Length of a histogram window. Quantiles cover the current and the previous window. */
const WINDOW_MS = 60_000;

/**
 * A latency histogram with logarithmic buckets over a sliding window. Quantiles are accurate to
 * about 20%, and recording does not allocate.
 */
export class TimeHistogram {
  #current = new Uint32Array(BUCKET_COUNT);
  #previous = new Uint32Array(BUCKET_COUNT);
  #windowStartMs = -Infinity;
  #count = 0;

  /** The number of samples recorded since startup. */
  get count(): number {
    return this.#count;
  }

  record(durationMs: number, nowMs: number): void {
    this.#roll(nowMs);
    const bucket = Math.log2(1 + Math.max(0, durationMs) * MICROSECONDS) * BUCKETS_PER_DOUBLING;
    const index = Math.min(BUCKET_COUNT - 1, Math.floor(bucket));
    this.#current[index] = (this.#current[index] ?? 0) + 1;
    this.#count += 1;
  }

  /** Returns a quantile of the recent samples in milliseconds, or 0 if there are none. */
  quantile(fraction: number, nowMs: number): number {
    this.#roll(nowMs);
    let total = 0;
    for (let index = 0; index < BUCKET_COUNT; index += 1) total += this.#at(index);
    let rest = fraction * total;
    for (let index = 0; index < BUCKET_COUNT && total > 0; index += 1) {
      rest -= this.#at(index);
      if (rest <= 0) return (2 ** ((index + 0.5) / BUCKETS_PER_DOUBLING) - 1) / MICROSECONDS;
    }
    return 0;
  }

  #at(index: number): number {
    return (this.#current[index] ?? 0) + (this.#previous[index] ?? 0);
  }

  #roll(nowMs: number): void {
    if (nowMs - this.#windowStartMs < WINDOW_MS) return;
    const isStale = nowMs - this.#windowStartMs >= 2 * WINDOW_MS;
    [this.#current, this.#previous] = [this.#previous, this.#current];
    this.#current.fill(0);
    if (isStale) this.#previous.fill(0);
    this.#windowStartMs = nowMs;
  }
}

/** Request counts and latencies for one API. */
export class RequestStats {
  readonly api: string;
  /** The number of requests received, by API version. */
  readonly counts = new Map<number, number>();
  /** Time from starting a fully received request until its response is ready. */
  readonly times = new TimeHistogram();

  constructor(api: string) {
    this.api = api;
  }

  countRequest(version: number): void {
    this.counts.set(version, (this.counts.get(version) ?? 0) + 1);
  }
}

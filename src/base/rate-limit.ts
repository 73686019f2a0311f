import type { Clock } from "./clock.ts";

/**
 * A byte rate limiter. `take` records bytes as a debt that drains at the configured rate, and
 * `waitMs` is the time until that debt is paid.
 */
export class RateLimit {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #bytesPerSecond: () => number;
  #owedBytes = 0;
  #atMs: number;

  /**
   * `bytesPerSecond` must return a finite number. It is read on every use, so a rate change also
   * applies to the existing debt.
   */
  constructor(clock: Pick<Clock, "nowMs">, bytesPerSecond: () => number) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
    this.#atMs = clock.nowMs();
  }

  /** Milliseconds that callers should wait before taking more bytes, or 0 if they need not wait. */
  get waitMs(): number {
    this.#pay();
    if (this.#owedBytes === 0) return 0;
    return Math.floor((this.#owedBytes * 1000) / this.#bytesPerSecond());
  }

  take(byteCount: number): void {
    this.#pay();
    this.#owedBytes += byteCount;
  }

  #pay(): void {
    const nowMs = this.#clock.nowMs();
    const paidBytes = ((nowMs - this.#atMs) * this.#bytesPerSecond()) / 1000;
    this.#owedBytes = Math.max(0, this.#owedBytes - paidBytes);
    this.#atMs = nowMs;
  }
}

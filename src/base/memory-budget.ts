/**
 * Fraction of the available memory that one response may use, so that many clients can be served at
 * once.
 */
const MAX_SHARE_OF_AVAILABLE = 1 / 8;
/**
 * Min share per response, as a fraction of the whole budget. A smaller read would not be
 * worthwhile.
 */
const MIN_SHARE_OF_LIMIT = 1 / 256;

/**
 * Tracks the memory that this node holds for clients: requests being read or processed, and
 * responses not yet sent.
 *
 * It is the basis for backpressure, but never rejects an allocation itself. Callers that can wait
 * check `hasCapacity` and register with `whenAvailable`.
 */
export class MemoryBudget {
  readonly #limitBytes: number;
  #usedBytes = 0;
  /** Callbacks waiting for memory, in FIFO order. */
  readonly #waiters = new Set<() => boolean>();
  /** True while `#wakeSome` runs. It picks up memory that is released in the meantime. */
  #isWaking = false;
  #releaseCount = 0;
  #onPressure: () => void = () => undefined;

  /** A `limitBytes` of 0 or less means unlimited. */
  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes > 0 ? limitBytes : Infinity;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  get hasCapacity(): boolean {
    return this.#usedBytes < this.#limitBytes;
  }

  /** Bytes left in the budget, or 0 if usage exceeds the limit. */
  get availableBytes(): number {
    return Math.max(0, this.#limitBytes - this.#usedBytes);
  }

  /** Max bytes that one response may use right now, or 0 if the budget is exhausted. */
  get shareBytes(): number {
    const { availableBytes } = this;
    const share = Math.max(
      availableBytes * MAX_SHARE_OF_AVAILABLE,
      this.#limitBytes * MIN_SHARE_OF_LIMIT,
    );
    return Math.min(availableBytes, Math.ceil(share));
  }

  /**
   * Whether more than half of the budget is in use. Callers should then free memory that they do
   * not need.
   */
  get isUnderPressure(): boolean {
    return this.#usedBytes > this.#limitBytes / 2;
  }

  /** Whether any caller is waiting for memory. */
  get hasWaiters(): boolean {
    return this.#waiters.size > 0;
  }

  take(bytes: number): void {
    const wasUnderPressure: boolean = this.isUnderPressure;
    this.#usedBytes += bytes;
    if (!wasUnderPressure && this.isUnderPressure) this.#onPressure();
  }

  release(bytes: number): void {
    this.#usedBytes -= bytes;
    this.#releaseCount += 1;
    if (!this.#isWaking && this.#waiters.size > 0) this.#wakeSome();
  }

  /**
   * Registers a one-shot callback for when memory is available again. The callback must re-check
   * `hasCapacity`. It returns true if it will take memory, because its later release then wakes the
   * next waiters.
   */
  whenAvailable(callback: () => boolean): void {
    this.#waiters.add(callback);
  }

  /** Cancels a callback registered with `whenAvailable`. */
  removeWaiter(callback: () => boolean): void {
    this.#waiters.delete(callback);
  }

  /**
   * Sets the callback to run whenever usage rises above half of the budget, replacing any previous
   * one.
   */
  setPressureListener(onPressure: () => void): void {
    this.#onPressure = onPressure;
  }

  /**
   * Wakes only as many waiters as can each get a share of the available memory, which avoids a
   * thundering herd on every release. Their own releases wake the next ones.
   */
  #wakeSome(): void {
    this.#isWaking = true;
    try {
      let takerCount = 0;
      let seenCount: number;
      do {
        seenCount = this.#releaseCount;
        for (const wake of [...this.#waiters]) {
          if (!this.hasCapacity || takerCount * this.shareBytes >= this.availableBytes) return;
          if (this.#waiters.delete(wake) && wake()) takerCount += 1;
        }
        // A waiter may have re-registered before a later callback released memory, so go round
        // again.
      } while (this.#releaseCount > seenCount && this.#waiters.size > 0);
    } finally {
      this.#isWaking = false;
    }
  }
}

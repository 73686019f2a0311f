// How the monitor avoids waiting for a broker that is paused or cut off.
import type { Clock } from "../../../base/clock.ts";
import { within } from "../../../client/wait.ts";

/** How long a sample waits for one read. */
export const PATIENCE_MS = 1000;

/**
 * A value that is read again and again, one read at a time. A slow read delays only one sample; its
 * result appears in a later one.
 */
export class Poll<T> {
  /** The result of the last successful read. */
  value: T | null = null;
  /** Whether the last read has failed, or is still in flight when the next one is due. */
  hasFailed = false;
  /** Whether a read is in flight, so that `value` is that of an earlier one. */
  isReading = false;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Starts a read unless one is in flight. Waits a short time for it, unless the last one has failed. */
  async refresh(read: () => Promise<T>): Promise<void> {
    if (this.isReading) {
      this.hasFailed = true;
      return;
    }
    const reading = this.#read(read);
    if (!this.hasFailed) await within(PATIENCE_MS, reading, this.#clock);
  }

  async #read(read: () => Promise<T>): Promise<void> {
    this.isReading = true;
    // The read may outlast its caller, so no error may escape.
    const value = await read().catch(() => null);
    this.isReading = false;
    this.hasFailed = value === null;
    this.value = value ?? this.value;
  }
}

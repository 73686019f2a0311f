import type { Clock } from "../../base/clock.ts";
import type { Connection } from "../../base/net.ts";

/**
 * How long a client may read nothing of its responses while memory is tight, before it is
 * disconnected.
 */
const MAX_STALL_MS = 10_000;
/**
 * The stall limit while other connections wait for memory. A consumer that was merely busy
 * processing records reconnects.
 */
const MAX_STALL_WITH_WAITERS_MS = 2_000;
/**
 * How long a client may take to read one response while other connections wait for memory, even if
 * it makes progress.
 */
const MAX_SEND_MS = 10_000;

/**
 * Tracks the responses of one connection that have been written but not yet sent, to detect a
 * client that does not read them.
 */
export class UnsentResponses {
  readonly #clock: Clock;
  #bytes = 0;
  /**
   * When the current wait began: the last completed write, or the first write after the queue was
   * empty.
   */
  #sinceMs = 0;
  /**
   * Total bytes ever written. `#sentBytes` is how many of them had been sent at the last check, and
   * `#lastProgressMs` is when that last grew.
   */
  #writtenBytes = 0;
  #sentBytes = 0;
  #lastProgressMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get bytes(): number {
    return this.#bytes;
  }

  written(byteCount: number): void {
    if (this.#bytes === 0) this.#sinceMs = this.#lastProgressMs = this.#clock.nowMs();
    this.#bytes += byteCount;
    this.#writtenBytes += byteCount;
  }

  /** Records that all bytes of one `written` call have been sent or dropped. */
  sent(byteCount: number): void {
    this.#bytes -= byteCount;
    this.#sinceMs = this.#lastProgressMs = this.#clock.nowMs();
  }

  /**
   * Whether the client has left its responses unread for too long. Call it periodically: progress
   * is measured between calls.
   */
  isStuck({ queuedBytes }: Pick<Connection, "queuedBytes">, hasWaiters: boolean): boolean {
    if (this.#bytes === 0) return false;
    const nowMs = this.#clock.nowMs();
    const sentBytes = this.#writtenBytes - queuedBytes;
    if (sentBytes > this.#sentBytes) {
      this.#sentBytes = sentBytes;
      this.#lastProgressMs = nowMs;
    }
    if (hasWaiters && nowMs - this.#sinceMs > MAX_SEND_MS) return true;
    return nowMs - this.#lastProgressMs > (hasWaiters ? MAX_STALL_WITH_WAITERS_MS : MAX_STALL_MS);
  }
}

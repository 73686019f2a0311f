import type { Logger } from "./logger.ts";

/** Max number of client-triggered warnings logged per second. */
const MAX_LINES = 10;
const WINDOW_MS = 1_000;

/**
 * A logger for warnings that any client can trigger. It logs a few per second and only counts the
 * rest, so that a flood of bad requests cannot flood the log.
 */
export class RateLimitedLogger {
  readonly #clock: { nowMs(): number };
  readonly #logger: Logger;
  #windowStartMs = -Infinity;
  #lineCount = 0;
  #suppressedCount = 0;

  constructor(dependencies: { readonly clock: { nowMs(): number }; readonly logger: Logger }) {
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
  }

  warn(fields: object, message: string): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#windowStartMs >= WINDOW_MS) {
      this.#windowStartMs = nowMs;
      this.#lineCount = 0;
      if (this.#suppressedCount > 0) {
        const count = this.#suppressedCount;
        this.#logger.warn({ count }, `Suppressed ${count} more warnings about clients`);
      }
      this.#suppressedCount = 0;
    }
    if (this.#lineCount >= MAX_LINES) {
      this.#suppressedCount += 1;
      return;
    }
    this.#lineCount += 1;
    this.#logger.warn(fields, message);
  }
}

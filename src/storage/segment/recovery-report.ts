import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";

/** Statistics of one log's recovery. */
export interface RecoveryOutcome {
  readonly scannedBytes: number;
  readonly truncatedBytes: number;
  readonly corruptRangeCount: number;
}

const PROGRESS_INTERVAL_MS = 5_000;
/** Number of batches scanned between clock reads. */
const BATCHES_PER_CLOCK_CHECK = 256;

/**
 * Aggregates the recovery of all logs during startup. Logs progress periodically, and a summary at
 * the end.
 */
export class RecoveryReport {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #startMs: number;
  #lastLoggedMs: number;
  #batchCount = 0;
  #scannedBytes = 0;
  #truncatedBytes = 0;
  #corruptRangeCount = 0;
  #corruptLogs = 0;
  #recoveredLogs = 0;
  #truncatedLogs = 0;
  /** Number of logs still to be opened, per log directory. */
  readonly #logsLeft = new Map<string, number>();

  constructor(dependencies: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.#startMs = dependencies.clock.nowMs();
    this.#lastLoggedMs = this.#startMs;
  }

  /** Sets the number of logs to be opened in a log directory. */
  expect(logDirectory: string, logCount: number): void {
    this.#logsLeft.set(logDirectory, logCount);
  }

  /** Counts a scanned batch, and logs progress every five seconds. */
  scanned(logDirectory: string, byteCount: number): void {
    this.#scannedBytes += byteCount;
    this.#batchCount += 1;
    if (this.#batchCount % BATCHES_PER_CLOCK_CHECK !== 0) return;
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#lastLoggedMs < PROGRESS_INTERVAL_MS) return;
    this.#lastLoggedMs = nowMs;
    this.#logger.info(
      {
        directory: logDirectory,
        logsLeft: this.#logsLeft.get(logDirectory) ?? 0,
        scannedBytes: this.#scannedBytes,
        seconds: Math.round((nowMs - this.#startMs) / 1000),
      },
      "Recovering logs",
    );
  }

  /** Counts a log as opened. `outcome` is null if it needed no recovery. */
  opened(logDirectory: string, outcome: RecoveryOutcome | null): void {
    this.#logsLeft.set(logDirectory, Math.max(0, (this.#logsLeft.get(logDirectory) ?? 0) - 1));
    if (outcome === null) return;
    this.#recoveredLogs += 1;
    this.#truncatedBytes += outcome.truncatedBytes;
    this.#corruptRangeCount += outcome.corruptRangeCount;
    if (outcome.truncatedBytes > 0) this.#truncatedLogs += 1;
    if (outcome.corruptRangeCount > 0) this.#corruptLogs += 1;
  }

  /** Logs a summary if any log was recovered. Call it once all logs are open. */
  summarize(): void {
    if (this.#recoveredLogs === 0) return;
    const fields = {
      recoveredLogs: this.#recoveredLogs,
      scannedBytes: this.#scannedBytes,
      truncatedLogs: this.#truncatedLogs,
      truncatedBytes: this.#truncatedBytes,
      corruptLogs: this.#corruptLogs,
      corruptRangeCount: this.#corruptRangeCount,
      elapsedMs: Math.round(this.#clock.nowMs() - this.#startMs),
    };
    if (this.#corruptLogs > 0) {
      this.#logger.error(
        fields,
        "Log recovery finished; some logs are corrupt below their recovery point",
      );
    } else {
      this.#logger.info(fields, "Finished recovering logs after an unclean shutdown");
    }
  }
}

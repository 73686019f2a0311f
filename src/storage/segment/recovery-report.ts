import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";

/** Statistics of one log's recovery. */
export interface RecoveryOutcome {
  readonly scannedBytes: number;
  readonly cutBytes: number;
  readonly damagedStretches: number;
}

const PROGRESS_INTERVAL_MS = 5_000;
/** Number of batches scanned between clock reads. */
const BATCHES_PER_LOOK = 256;

/**
 * Aggregates the recovery of all logs during startup. Logs progress periodically, and a summary at
 * the end.
 */
export class RecoveryReport {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #startMs: number;
  #saidMs: number;
  #batchCount = 0;
  #scannedBytes = 0;
  #cutBytes = 0;
  #damagedStretches = 0;
  #damagedLogs = 0;
  #recoveredLogs = 0;
  #cutLogs = 0;
  /** Number of logs still to be opened, per log directory. */
  readonly #logsLeft = new Map<string, number>();

  constructor(dependencies: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.#startMs = dependencies.clock.nowMs();
    this.#saidMs = this.#startMs;
  }

  /** Sets the number of logs to be opened in a log directory. */
  expect(logDirectory: string, logCount: number): void {
    this.#logsLeft.set(logDirectory, logCount);
  }

  /** Counts a scanned batch, and logs progress every five seconds. */
  scanned(logDirectory: string, byteCount: number): void {
    this.#scannedBytes += byteCount;
    this.#batchCount += 1;
    if (this.#batchCount % BATCHES_PER_LOOK !== 0) return;
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#saidMs < PROGRESS_INTERVAL_MS) return;
    this.#saidMs = nowMs;
    this.#logger.info(
      {
        directory: logDirectory,
        logsLeft: this.#logsLeft.get(logDirectory) ?? 0,
        scannedBytes: this.#scannedBytes,
        seconds: Math.round((nowMs - this.#startMs) / 1000),
      },
      "recovering logs",
    );
  }

  /** Counts a log as opened. `outcome` is null if it needed no recovery. */
  opened(logDirectory: string, outcome: RecoveryOutcome | null): void {
    this.#logsLeft.set(logDirectory, Math.max(0, (this.#logsLeft.get(logDirectory) ?? 0) - 1));
    if (outcome === null) return;
    this.#recoveredLogs += 1;
    this.#cutBytes += outcome.cutBytes;
    this.#damagedStretches += outcome.damagedStretches;
    if (outcome.cutBytes > 0) this.#cutLogs += 1;
    if (outcome.damagedStretches > 0) this.#damagedLogs += 1;
  }

  /** Logs a summary if any log was recovered. Call it once all logs are open. */
  summarize(): void {
    if (this.#recoveredLogs === 0) return;
    const facts = {
      recoveredLogs: this.#recoveredLogs,
      scannedBytes: this.#scannedBytes,
      cutLogs: this.#cutLogs,
      cutBytes: this.#cutBytes,
      damagedLogs: this.#damagedLogs,
      damagedStretches: this.#damagedStretches,
      elapsedMs: Math.round(this.#clock.nowMs() - this.#startMs),
    };
    if (this.#damagedLogs > 0) {
      this.#logger.error(facts, "recovered; some logs are damaged where they were durable");
    } else {
      this.#logger.info(facts, "recovered the logs that were not stopped in order");
    }
  }
}

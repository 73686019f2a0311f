import type { LogStore } from "./log-store.ts";
import type { PartitionLog } from "./partition-log.ts";

/** Where logs start, and where they would after a crash: only that may others rely on. */
export class LogStarts {
  readonly #logs: Pick<LogStore, "checkpointLogStart">;
  /** Of logs whose start has moved and was not noted yet: the one before. */
  readonly #noted = new WeakMap<PartitionLog, number>();

  constructor(logs: Pick<LogStore, "checkpointLogStart">) {
    this.#logs = logs;
  }

  /** Where the log starts after any crash, or below. */
  durableStartOf(log: PartitionLog): number {
    return Math.min(log.logStartOffset, this.#noted.get(log) ?? Infinity);
  }

  /**
   * Deletes the records below the offset. They are out of sight before the call returns, and no crash brings them back when
   * the promise resolves. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  async advance(log: PartitionLog, offset: number): Promise<void> {
    this.#noted.set(log, this.durableStartOf(log));
    await log.advanceLogStartOffset(offset);
    const { logStartOffset } = log;
    await this.#logs.checkpointLogStart(log);
    if (log.logStartOffset === logStartOffset) this.#noted.delete(log);
    else this.#noted.set(log, logStartOffset);
  }
}

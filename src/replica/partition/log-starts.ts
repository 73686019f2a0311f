import type { LogStore, PartitionLog } from "./partition-log.ts";

/**
 * Advances log start offsets and tracks how much of each advance is checkpointed. Only the
 * checkpointed value survives a crash, so only that value may be reported to other brokers.
 */
export class LogStarts {
  readonly #logs: Pick<LogStore, "checkpointLogStart">;
  /**
   * The last checkpointed start offset of each log whose start has advanced beyond its checkpoint.
   */
  readonly #checkpointed = new WeakMap<PartitionLog, number>();

  constructor(logs: Pick<LogStore, "checkpointLogStart">) {
    this.#logs = logs;
  }

  /** Returns a log start offset that no crash can undo. */
  durableStartOf(log: PartitionLog): number {
    return Math.min(log.logStartOffset, this.#checkpointed.get(log) ?? Infinity);
  }

  /**
   * Deletes the records below `offset`. They become unreadable synchronously, and the deletion is
   * durable when the promise resolves. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  async advance(log: PartitionLog, offset: number): Promise<void> {
    this.#checkpointed.set(log, this.durableStartOf(log));
    await log.advanceLogStartOffset(offset);
    const { logStartOffset } = log;
    await this.#logs.checkpointLogStart(log);
    if (log.logStartOffset === logStartOffset) this.#checkpointed.delete(log);
    else this.#checkpointed.set(log, logStartOffset);
  }
}

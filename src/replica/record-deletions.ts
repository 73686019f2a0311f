import type { Logger } from "../base/logger.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import { AckGroup, type Deadlines } from "./partition/delayed.ts";
import type { LogStarts } from "./partition/log-starts.ts";
import type { LeaderPartition } from "./partition/leader-partition.ts";

export interface RecordDeletionsDependencies {
  readonly logStarts: LogStarts;
  readonly deadlines: Deadlines;
  readonly logger: Logger;
}

/** The result of deleting records from one partition. */
export interface DeletionOutcome {
  /** The lowest log start offset among the live replicas. */
  readonly lowWatermark: number;
  /** Whether some live replica did not confirm the deletion before the timeout. */
  readonly isTimedOut: boolean;
}

/** Executes DeleteRecords requests (KIP-107). */
export class RecordDeletions {
  readonly #dependencies: RecordDeletionsDependencies;

  constructor(dependencies: RecordDeletionsDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Deletes the partition's records below `offset`, where -1 means the high watermark. They become
   * unreadable on the leader at once. Unless the result is a timeout, the deletion is durable on
   * every live replica.
   *
   * Rejects with KafkaError: POLICY_VIOLATION, OFFSET_OUT_OF_RANGE, or an error from
   * `LeaderPartition.notServingError`.
   */
  async deleteBefore(
    partition: LeaderPartition,
    offset: number,
    timeoutMs: number,
  ): Promise<DeletionOutcome> {
    const { logStarts, deadlines, logger } = this.#dependencies;
    const startOffset = newLogStartOffset(partition, offset);
    await logStarts.advance(partition.log, startOffset);
    const { topic, partitionIndex } = partition;
    logger.info(
      { topic, partitionIndex, startOffset },
      "Advanced the log start offset for a DeleteRecords request",
    );
    const acks = new AckGroup();
    const ack = acks.add(partition, startOffset, "deletion");
    await acks.wait(deadlines, timeoutMs);
    const isTimedOut = ack.rejection?.errorName === "REQUEST_TIMED_OUT";
    if (ack.rejection !== null && !isTimedOut) throw ack.rejection;
    return { lowWatermark: partition.lowWatermark, isTimedOut };
  }
}

/** Validates a DeleteRecords offset and returns the new log start offset. Throws KafkaError. */
function newLogStartOffset(partition: LeaderPartition, offset: number): number {
  const rejection = partition.notServingError;
  if (rejection !== null) throw new KafkaError(rejection);
  if (!partition.config.log.cleanupPolicy.deletes) {
    throw new KafkaError(
      "POLICY_VIOLATION",
      "Cannot delete records: the topic's cleanup.policy does not include delete",
    );
  }
  const { highWatermark } = partition;
  // Uncommitted records must not be deleted (invariant `delete-only-committed`).
  if (offset < -1 || offset > highWatermark) {
    const range = `0 to ${highWatermark}`;
    throw new KafkaError(
      partition.beyondEndError,
      `Cannot delete records: offset ${offset} is outside the range ${range}`,
    );
  }
  return offset === -1 ? highWatermark : offset;
}

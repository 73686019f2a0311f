import type { Logger } from "../base/logger.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import { AckGroup, type Deadlines } from "./partition/delayed.ts";
import type { LogStarts } from "./partition/log-starts.ts";
import type { Partition } from "./partition/partition.ts";

export interface RecordDeletionsDependencies {
  readonly logStarts: LogStarts;
  readonly deadlines: Deadlines;
  readonly logger: Logger;
}

export interface DeletionOutcome {
  /** Where the first record is that some replica that is up still has. */
  readonly lowWatermark: number;
  /** Some of them have not said in time that theirs are gone. */
  readonly isTimedOut: boolean;
}

/** Deletions of records that clients ask for (KIP-107). */
export class RecordDeletions {
  readonly #dependencies: RecordDeletionsDependencies;

  constructor(dependencies: RecordDeletionsDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Deletes the records of the partition below the offset, -1: below its high watermark. They are out of sight here at once.
   * When it resolves in time, no crash brings them back on any replica that is up. Rejects with KafkaError: those of
   * `Partition.refusal`, POLICY_VIOLATION, OFFSET_OUT_OF_RANGE.
   */
  async deleteBefore(
    partition: Partition,
    offset: number,
    timeoutMs: number,
  ): Promise<DeletionOutcome> {
    const { logStarts, deadlines, logger } = this.#dependencies;
    const startOffset = startAfter(partition, offset);
    const advanced = logStarts.advance(partition.log, startOffset);
    partition.tellFollowers();
    await advanced;
    const { topic, partitionIndex } = partition;
    logger.info({ topic, partitionIndex, startOffset }, "records were deleted by a client");
    const acks = new AckGroup();
    const ack = acks.add(partition, startOffset, "deletion");
    await acks.wait(deadlines, timeoutMs);
    const isTimedOut = ack.refusal?.errorName === "REQUEST_TIMED_OUT";
    if (ack.refusal !== null && !isTimedOut) throw ack.refusal;
    return { lowWatermark: partition.lowWatermark, isTimedOut };
  }
}

/** Throws KafkaError. */
function startAfter(partition: Partition, offset: number): number {
  const refusal = partition.refusal(-1);
  if (refusal !== null) throw new KafkaError(refusal);
  if (!partition.config.log.cleanupPolicy.deletes) {
    throw new KafkaError("POLICY_VIOLATION", "the topic's cleanup.policy has no delete");
  }
  const { highWatermark } = partition;
  // Records above it are nobody's yet (S13).
  if (offset < -1 || offset > highWatermark) {
    const range = `0 to ${highWatermark}`;
    throw new KafkaError(partition.beyondEnd, `offset ${offset} is not within ${range}`);
  }
  return offset === -1 ? highWatermark : offset;
}

import type { Logger } from "../../base/logger.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { LeaderPartition } from "../../replica/partition/leader-partition.ts";
import type { AlterPartitionCommand } from "../controller/alter-partition.ts";

export interface LeaderEpochRaiserDependencies {
  /** Sends AlterPartition to the active controller. Rejects with KafkaError. */
  readonly alterPartition: (topics: AlterPartitionCommand["topics"]) => Promise<void>;
  readonly timers: TimerQueue;
  readonly logger: Logger;
}

const RETRY_MS = 1_000;
/** Max partitions per AlterPartition request. The rest wait for the next request. */
const MAX_PARTITIONS = 1_000;

/**
 * Asks the controller to raise a partition's leader epoch above the latest one in the leader's log.
 *
 * A log has a higher epoch than its partition if it was copied from another cluster, or if older
 * metadata was restored. Until the partition's epoch is raised, the leader cannot append and its
 * followers reject its batches (invariant `epoch-cache-matches-log`).
 */
export class LeaderEpochRaiser {
  readonly #dependencies: LeaderEpochRaiserDependencies;
  /** Invariant: a request or its timer is pending while this is not empty. */
  readonly #waiting = new Set<LeaderPartition>();

  constructor(dependencies: LeaderEpochRaiserDependencies) {
    this.#dependencies = dependencies;
  }

  /** Requests a higher leader epoch if the partition needs one, until the metadata shows it. */
  check(partition: LeaderPartition): void {
    if (!needsHigherEpoch(partition) || this.#waiting.has(partition)) return;
    const { timers, logger } = this.#dependencies;
    const { topic, partitionIndex, leaderEpoch, log } = partition;
    logger.warn(
      { topic, partitionIndex, leaderEpoch, logLeaderEpoch: log.latestLeaderEpoch },
      "Log has a higher leader epoch than its partition; asking the controller to raise the partition's epoch",
    );
    if (this.#waiting.size === 0) timers.after(0, () => void this.#request());
    this.#waiting.add(partition);
  }

  async #request(): Promise<void> {
    const { alterPartition, timers } = this.#dependencies;
    for (const partition of this.#waiting) {
      if (!needsHigherEpoch(partition)) this.#waiting.delete(partition);
    }
    if (this.#waiting.size === 0) return;
    try {
      await alterPartition([...this.#waiting].slice(0, MAX_PARTITIONS).map(requestOf));
    } catch (error) {
      // The partitions stay in the set, so the next request includes them again.
      if (!(error instanceof KafkaError)) throw error;
    }
    timers.after(RETRY_MS, () => void this.#request());
  }
}

function needsHigherEpoch({ isLeader, leaderEpoch, log }: LeaderPartition): boolean {
  return isLeader && log.latestLeaderEpoch > leaderEpoch;
}

function requestOf(partition: LeaderPartition): AlterPartitionCommand["topics"][number] {
  const { topicId, partitionIndex, leadership, log } = partition;
  const requested = {
    partitionIndex,
    leaderEpoch: log.latestLeaderEpoch + 1,
    partitionEpoch: leadership.partitionEpoch,
    newIsr: [],
    newIsrWithEpochs: [],
    leaderRecoveryState: 0,
  };
  return { topicId, partitions: [requested] };
}

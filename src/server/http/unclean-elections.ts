import type { MetadataDelta } from "../metadata/image-builder.ts";

/** Kafka's LeaderRecoveryState for a leader that may be missing committed records. */
const RECOVERING = 1;

/** Counts unclean leader elections by observing metadata changes. */
export class UncleanElections {
  #count = 0;

  /** The number of unclean elections observed since this process started. */
  get count(): number {
    return this.#count;
  }

  observe({ changedTopics, previous }: MetadataDelta): void {
    for (const { topicId, partitions } of changedTopics) {
      const before = previous.topicsById.get(topicId)?.partitions ?? [];
      for (const { partitionIndex, leaderRecoveryState, leaderEpoch } of partitions) {
        const isElected = leaderEpoch !== before[partitionIndex]?.leaderEpoch;
        if (isElected && leaderRecoveryState === RECOVERING) this.#count += 1;
      }
    }
  }
}

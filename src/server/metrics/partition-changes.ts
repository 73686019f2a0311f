import { RECOVERING } from "../controller/core/leader-election.ts";
import { NO_LEADER, type PartitionImage } from "../metadata/image.ts";
import type { MetadataDelta } from "../metadata/image-builder.ts";

export interface ElectionCounts {
  all: number;
  /** Elections of a leader that may be missing committed records. */
  unclean: number;
}

export interface IsrChangeCounts {
  shrinks: number;
  expands: number;
}

/** Adds the leader elections in a metadata change to `counts`. A new partition has had none. */
export function countElections(counts: ElectionCounts, delta: MetadataDelta): void {
  for (const [before, after] of changedPartitions(delta)) {
    if (after.leader === NO_LEADER || after.leaderEpoch === before?.leaderEpoch) continue;
    const isUnclean = after.leaderRecoveryState === RECOVERING;
    if (isUnclean) counts.unclean += 1;
    if (isUnclean || (before !== undefined && before.leader !== after.leader)) counts.all += 1;
  }
}

/**
 * Adds the ISR changes of the partitions that a broker leads to `counts`. Unlike in Kafka, that
 * includes those that the controller makes when it fences a broker, which are most shrinks here.
 */
export function countIsrChanges(
  counts: IsrChangeCounts,
  delta: MetadataDelta,
  nodeId: number,
): void {
  for (const [before, { leader, isr }] of changedPartitions(delta)) {
    if (before === undefined || leader !== nodeId) continue;
    if (before.isr.some((brokerId) => !isr.includes(brokerId))) counts.shrinks += 1;
    if (isr.some((brokerId) => !before.isr.includes(brokerId))) counts.expands += 1;
  }
}

function* changedPartitions({
  changedTopics,
  previous,
}: MetadataDelta): Iterable<readonly [before: PartitionImage | undefined, after: PartitionImage]> {
  for (const { topicId, partitions } of changedTopics) {
    const before = previous.topicsById.get(topicId)?.partitions ?? [];
    for (const after of partitions) {
      if (after !== before[after.partitionIndex]) yield [before[after.partitionIndex], after];
    }
  }
}

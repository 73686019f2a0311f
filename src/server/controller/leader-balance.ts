import type { ControllerResult } from "./controller.ts";
import { electionRecord } from "./elect-leaders.ts";
import { type MetadataImage, NO_LEADER } from "../metadata/image.ts";
import { changePartition, partitionChangeRecord, partitionRules } from "./partition-change.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

/** Max elections in one run of a periodic task, as in Kafka's ReplicationControlManager. */
export const MAX_ELECTIONS_PER_RUN = 1000;

/** The result of one run of elections. `hasMore` is true if the run stopped at the limit. */
type ElectionRunResult = ControllerResult<{ readonly hasMore: boolean }>;

/**
 * Moves leadership back to each partition's preferred replica if it has all committed records
 * (auto.leader.rebalance.enable). As in Kafka 4, there is no imbalance threshold.
 */
export function balanceLeaders(
  image: MetadataImage,
  topicConfigs: TopicConfigs,
  maxElections = MAX_ELECTIONS_PER_RUN,
): ElectionRunResult {
  const rulesOf = partitionRules(image, topicConfigs);
  const records: Buffer[] = [];
  for (const topic of image.topicsById.values()) {
    for (const partition of topic.partitions) {
      const [preferred] = partition.replicas;
      if (partition.leader === preferred) continue;
      if (records.length === maxElections) return { records, response: { hasMore: true } };
      const target = { election: { kind: "preferred" } } as const;
      const change = changePartition(image, partition, rulesOf(topic), target);
      if (change?.leader !== preferred || change === null) continue;
      records.push(partitionChangeRecord(topic, partition, change));
    }
  }
  return { records, response: { hasMore: false } };
}

/**
 * Tries to elect a leader for every leaderless partition. This completes the work of a controller
 * that failed between two batches, and picks up elections that have become possible since, such as
 * newly enabled unclean ones.
 */
export function electLeaderlessPartitions(
  image: MetadataImage,
  topicConfigs: TopicConfigs,
  maxElections = MAX_ELECTIONS_PER_RUN,
): ElectionRunResult {
  const rulesOf = partitionRules(image, topicConfigs);
  const records: Buffer[] = [];
  for (const topic of image.topicsById.values()) {
    for (const partition of topic.partitions) {
      if (partition.leader !== NO_LEADER) continue;
      if (records.length === maxElections) return { records, response: { hasMore: true } };
      const record = electionRecord(image, topic, partition, rulesOf(topic), { kind: "online" });
      if (record !== null) records.push(record);
    }
  }
  return { records, response: { hasMore: false } };
}

import type { StaleBroker } from "./fencing/heartbeat-manager.ts";
import type { ControllerResult } from "./core/controller.ts";
import { electionRecord } from "./elect-leaders.ts";
import {
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  type TopicImage,
} from "../metadata/image.ts";
import {
  changePartition,
  handOverLeadership,
  partitionChangeRecord,
  partitionRules,
} from "./core/partition-change.ts";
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
  const isImbalanced = ({ leader, replicas }: PartitionImage): boolean => leader !== replicas[0];
  return runElections(image, maxElections, isImbalanced, (topic, partition) => {
    const target = { election: { kind: "preferred" } } as const;
    const change = changePartition(image, partition, rulesOf(topic), target);
    if (change === null || change.leader !== partition.replicas[0]) return null;
    return partitionChangeRecord(topic, partition, change);
  });
}

/**
 * Tries to elect a leader for every leaderless partition. This completes the work of a controller
 * that failed between two batches, and picks up elections that have become possible since, such as
 * newly enabled unclean ones unless `kind` is "clean".
 */
export function electLeaderlessPartitions(
  image: MetadataImage,
  topicConfigs: TopicConfigs,
  maxElections = MAX_ELECTIONS_PER_RUN,
  kind: "online" | "clean" = "online",
): ElectionRunResult {
  const rulesOf = partitionRules(image, topicConfigs);
  const isLeaderless = ({ leader }: PartitionImage): boolean => leader === NO_LEADER;
  return runElections(image, maxElections, isLeaderless, (topic, partition) =>
    electionRecord(image, topic, partition, rulesOf(topic), { kind }),
  );
}

/**
 * Hands over the partitions that a stale broker leads, where they have a successor (rule
 * `resign-on-disk-failure`). The broker cannot resign by itself, because it may not know that it was
 * elected. It is not fenced, so that it keeps serving the partitions that no other broker can lead.
 * The response is the number of partitions moved.
 */
export function replaceStaleLeader(
  image: MetadataImage,
  { brokerId, lagging }: StaleBroker,
  topicConfigs: TopicConfigs,
): ControllerResult<number> {
  const rulesOf = partitionRules(image, topicConfigs);
  const isLed = ({ leader }: PartitionImage): boolean => leader === brokerId;
  const { records } = runElections(image, MAX_ELECTIONS_PER_RUN, isLed, (topic, partition) => {
    const isr = partition.isr.filter((id) => id !== brokerId);
    const change = handOverLeadership(image, partition, rulesOf(topic), { isr, lagging });
    return change && partitionChangeRecord(topic, partition, change);
  });
  return { records, response: records.length };
}

/** Calls `elect` for each partition that needs an election, until it has `maxElections` records. */
function runElections(
  image: MetadataImage,
  maxElections: number,
  needsElection: (partition: PartitionImage) => boolean,
  elect: (topic: TopicImage, partition: PartitionImage) => Buffer | null,
): ElectionRunResult {
  const records: Buffer[] = [];
  for (const topic of image.topicsById.values()) {
    for (const partition of topic.partitions) {
      if (!needsElection(partition)) continue;
      if (records.length === maxElections) return { records, response: { hasMore: true } };
      const record = elect(topic, partition);
      if (record !== null) records.push(record);
    }
  }
  return { records, response: { hasMore: false } };
}

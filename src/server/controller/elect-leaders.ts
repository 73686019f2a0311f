import { errorCode } from "../../protocol/errors/kafka-error.ts";
import type {
  ElectLeadersRequest,
  ElectLeadersResponse,
} from "../../protocol/messages/43-elect-leaders.ts";
import { type ApiError, apiError, type ControllerResult, errorFields } from "./core/controller.ts";
import {
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  type TopicImage,
} from "../metadata/image.ts";
import type { Election } from "./core/leader-election.ts";
import {
  changePartition,
  partitionChangeRecord,
  type PartitionRules,
  partitionRules,
  type RulesOf,
} from "./core/partition-change.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

export type TopicPartitions = NonNullable<ElectLeadersRequest["topicPartitions"]>[number];
export type ElectionResults = ElectLeadersResponse["replicaElectionResults"];
type PartitionResult = ElectionResults[number]["partitionResult"][number];

export type ElectionType = "preferred" | "unclean";

export interface ElectLeadersCommand {
  readonly electionType: ElectionType;
  /**
   * The partitions to elect leaders for. Null means all, and the response then omits partitions
   * that needed no election.
   */
  readonly topicPartitions: readonly TopicPartitions[] | null;
  /** Chooses the winner of an unclean election. By default, no log ends are known. */
  readonly bestAvailable?: BestAvailable;
}

/** Returns the live replica with the most complete log, or null if that is not known. */
export type BestAvailable = (
  image: MetadataImage,
  offline: { readonly topic: TopicImage; readonly partition: PartitionImage },
) => number | null;

interface Outcome {
  readonly record: Buffer | null;
  readonly error: ApiError | null;
}

/**
 * Handles ElectLeaders with the errors and messages of Kafka's ReplicationControlManager. A replica
 * whose log directory is gone has no data and is never elected, not even in an unclean election.
 */
export function electLeaders(
  image: MetadataImage,
  command: ElectLeadersCommand,
  topicConfigs: TopicConfigs,
): ControllerResult<ElectionResults> {
  const { topicPartitions } = command;
  const rulesOf = partitionRules(image, topicConfigs);
  // Keyed by partition, because a request may repeat one, and each record begins a leader epoch.
  const records = new Map<string, Buffer>();
  const elect = (topic: string, partitionId: number): PartitionResult => {
    const { record, error } = electLeader(image, topic, partitionId, command, rulesOf);
    if (record !== null) records.set(`${topic}-${partitionId}`, record);
    return { partitionId, ...errorFields(error) };
  };
  const response =
    topicPartitions?.map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map((partitionId) => elect(topic, partitionId)),
    })) ??
    [...image.topicsByName.values()].map((topic) => ({
      topic: topic.name,
      partitionResult: topic.partitions
        .map(({ partitionIndex }) => elect(topic.name, partitionIndex))
        .filter((result) => result.errorCode !== errorCode("ELECTION_NOT_NEEDED")),
    }));
  return { records: [...records.values()], response };
}

/** Builds ElectLeaders results in which every requested partition fails with `error`. */
export function electionErrors(
  topicPartitions: readonly TopicPartitions[] | null,
  error: ApiError,
): ElectionResults {
  return (topicPartitions ?? []).map(({ topic, partitions }) => ({
    topic,
    partitionResult: partitions.map((partitionId) => ({ partitionId, ...errorFields(error) })),
  }));
}

function electLeader(
  image: MetadataImage,
  name: string,
  partitionIndex: number,
  { electionType, bestAvailable }: ElectLeadersCommand,
  rulesOf: RulesOf,
): Outcome {
  const topic = image.topicsByName.get(name);
  if (topic === undefined) return unknown(`No such topic as ${name}`);
  const partition = topic.partitions[partitionIndex];
  if (partition === undefined) return unknown(`No such partition as ${name}-${partitionIndex}`);
  const isNotNeeded =
    electionType === "preferred"
      ? partition.leader === partition.replicas[0]
      : partition.leader !== NO_LEADER;
  if (isNotNeeded) return errorOutcome("ELECTION_NOT_NEEDED");
  const election: Election =
    electionType === "preferred"
      ? { kind: "preferred" }
      : { kind: "unclean", best: bestAvailable?.(image, { topic, partition }) ?? null };
  const record = electionRecord(image, topic, partition, rulesOf(topic), election);
  if (record !== null) return { record, error: null };
  return errorOutcome(
    electionType === "preferred"
      ? "PREFERRED_LEADER_NOT_AVAILABLE"
      : "ELIGIBLE_LEADERS_NOT_AVAILABLE",
  );
}

/**
 * Runs an election and returns the PartitionChangeRecord, or null if it does not produce a new
 * leader.
 */
export function electionRecord(
  image: MetadataImage,
  topic: TopicImage,
  partition: PartitionImage,
  rules: PartitionRules,
  election: Election,
): Buffer | null {
  const change = changePartition(image, partition, rules, { election });
  // Discard a change that elects no leader.
  if (change?.leader === undefined || change.leader === NO_LEADER) return null;
  return partitionChangeRecord(topic, partition, change);
}

function unknown(message: string): Outcome {
  return { record: null, error: apiError("UNKNOWN_TOPIC_OR_PARTITION", message) };
}

function errorOutcome(name: ApiError["name"]): Outcome {
  return { record: null, error: apiError(name) };
}

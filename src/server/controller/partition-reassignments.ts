import type {
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
} from "../../protocol/messages/45-alter-partition-reassignments.ts";
import type {
  ListPartitionReassignmentsRequest,
  ListPartitionReassignmentsResponse,
} from "../../protocol/messages/46-list-partition-reassignments.ts";
import {
  type ApiError,
  apiError,
  type ControllerResult,
  errorFields,
  MAX_RECORDS_PER_REQUEST,
} from "./core/controller.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import { validateReplicas } from "./new-partitions.ts";
import {
  changePartition,
  keepsEnoughCopies,
  partitionChangeRecord,
  type PartitionRules,
  partitionRules,
  type PartitionTarget,
} from "./core/partition-change.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

export type ReassignmentCommand = Pick<
  AlterPartitionReassignmentsRequest,
  "topics" | "allowReplicationFactorChange"
>;
export type ReassignmentResults = AlterPartitionReassignmentsResponse["responses"];
type PartitionRequest = ReassignmentCommand["topics"][number]["partitions"][number];

/**
 * Handles AlterPartitionReassignments with the errors and messages of Kafka's
 * ReplicationControlManager. New replicas are added first. Old ones are removed only after the
 * leader has added the new ones to the ISR (invariant `reassignment-keeps-replicas`). A rejected
 * partition does not affect the others.
 */
export function alterPartitionReassignments(
  image: MetadataImage,
  { topics, allowReplicationFactorChange }: ReassignmentCommand,
  topicConfigs: TopicConfigs,
): ControllerResult<ReassignmentResults> {
  const rulesOf = partitionRules(image, topicConfigs);
  const records: Buffer[] = [];
  const reassigned = new Set<PartitionImage>();
  const reassign = (name: string, requested: PartitionRequest): ApiError | null => {
    const topic = image.topicsByName.get(name);
    if (topic === undefined) return unknown(`Unable to find a topic named ${name}.`);
    const partition = topic.partitions[requested.partitionIndex];
    if (partition === undefined) {
      return unknown(`Unable to find partition ${name}:${requested.partitionIndex}.`);
    }
    if (reassigned.has(partition)) {
      return apiError("INVALID_REQUEST", "The partition is listed more than once in the request.");
    }
    const rules = rulesOf(topic);
    const target =
      requested.replicas === null
        ? cancellation(topic, partition, rules)
        : reassignment(image, partition, requested.replicas, allowReplicationFactorChange);
    if ("message" in target) return target;
    reassigned.add(partition);
    const change = changePartition(image, partition, rules, target);
    if (change !== null) records.push(partitionChangeRecord(topic, partition, change));
    return null;
  };
  const response = topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map((requested) => resultOf(requested, reassign(name, requested))),
  }));
  if (records.length <= MAX_RECORDS_PER_REQUEST) return { records, response };
  const error = apiError(
    "POLICY_VIOLATION",
    "Unable to perform excessively large batch operation.",
  );
  return { records: [], response: reassignmentErrors(topics, error) };
}

/**
 * Builds AlterPartitionReassignments results in which every requested partition fails with `error`.
 */
export function reassignmentErrors(
  topics: ReassignmentCommand["topics"],
  error: ApiError,
): ReassignmentResults {
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map((requested) => resultOf(requested, error)),
  }));
}

/**
 * Handles ListPartitionReassignments: lists the reassignments in progress for the given partitions,
 * or for all if `topics` is null.
 */
export function listPartitionReassignments(
  image: MetadataImage,
  topics: ListPartitionReassignmentsRequest["topics"],
): ListPartitionReassignmentsResponse["topics"] {
  const requested = topics?.flatMap(({ name, partitionIndexes }) => {
    const topic = image.topicsByName.get(name);
    const partitions = partitionIndexes.flatMap((index) => topic?.partitions[index] ?? []);
    return [{ name, partitions }];
  }) ?? [...image.topicsByName.values()];
  return requested
    .map(({ name, partitions }) => ({
      name,
      partitions: partitions.filter(isReassigned).map((partition) => ({
        partitionIndex: partition.partitionIndex,
        replicas: [...partition.replicas],
        addingReplicas: [...partition.addingReplicas],
        removingReplicas: [...partition.removingReplicas],
      })),
    }))
    .filter(({ partitions }) => partitions.length > 0);
}

function isReassigned({ addingReplicas, removingReplicas }: PartitionImage): boolean {
  return addingReplicas.length + removingReplicas.length > 0;
}

/**
 * Returns the target that cancels a reassignment by dropping the replicas being added, or the error
 * that prevents it.
 */
function cancellation(
  topic: TopicImage,
  partition: PartitionImage,
  rules: PartitionRules,
): PartitionTarget | ApiError {
  if (!isReassigned(partition)) return apiError("NO_REASSIGNMENT_IN_PROGRESS");
  const isOld = (id: number) => !partition.addingReplicas.includes(id);
  const { isr, eligibleLeaderReplicas, lastKnownElr, partitionIndex } = partition;
  const replicas = partition.replicas.filter(isOld);
  const copies = [...isr, ...eligibleLeaderReplicas];
  // These replicas may have committed records, whether or not they are online.
  const dropsNoCopy = [...copies, ...lastKnownElr].every(isOld);
  if (dropsNoCopy || keepsEnoughCopies(replicas, copies, rules) || rules.isUncleanElectionEnabled) {
    return { replicas, addingReplicas: [], removingReplicas: [] };
  }
  const behind = replicas.filter((id) => !copies.includes(id));
  const reason = copies.some(isOld)
    ? "it would leave committed records on fewer than min.insync.replicas replicas. Retry once " +
      `brokers [${behind.join(", ")}] are in sync, or reassign the partition to running brokers.`
    : "it would require an unclean leader election.";
  return apiError(
    "INVALID_REPLICA_ASSIGNMENT",
    `Unable to revert partition assignment for ${topic.name}:${partitionIndex} because ${reason}`,
  );
}

function reassignment(
  image: MetadataImage,
  partition: PartitionImage,
  requested: readonly number[],
  allowReplicationFactorChange: boolean,
): PartitionTarget | ApiError {
  const problem = validateReplicas(image, requested);
  if (problem !== null) return apiError("INVALID_REPLICA_ASSIGNMENT", problem);
  const original = partition.replicas.filter((id) => !partition.addingReplicas.includes(id));
  const leaving = new Set(partition.removingReplicas);
  const settledCount = isReassigned(partition)
    ? partition.replicas.filter((id) => !leaving.has(id)).length
    : partition.replicas.length;
  if (!allowReplicationFactorChange && requested.length !== settledCount) {
    return apiError(
      "INVALID_REPLICATION_FACTOR",
      `The replication factor is changed from ${settledCount} to ${requested.length}`,
    );
  }
  const removingReplicas = sorted(partition.replicas.filter((id) => !requested.includes(id)));
  return {
    replicas: [...requested, ...removingReplicas],
    removingReplicas,
    addingReplicas: sorted(requested.filter((id) => !original.includes(id))),
  };
}

function sorted(ids: readonly number[]): number[] {
  return [...ids].sort((a, b) => a - b);
}

function resultOf({ partitionIndex }: PartitionRequest, error: ApiError | null) {
  return { partitionIndex, ...errorFields(error) };
}

function unknown(message: string): ApiError {
  return apiError("UNKNOWN_TOPIC_OR_PARTITION", message);
}

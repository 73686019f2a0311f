import type {
  CreatePartitionsRequest,
  CreatePartitionsResponse,
} from "../../protocol/messages/37-create-partitions.ts";
import {
  type ApiError,
  apiError,
  type ControllerResult,
  errorFields,
  MAX_RECORDS_PER_REQUEST,
} from "./core/controller.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import { type Assignment, validateAssignment, newPartitionRecords } from "./new-partitions.ts";
import { placeReplicas } from "./core/placement.ts";
import {
  GROUP_METADATA_TOPIC,
  SHARE_GROUP_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../protocol/topic-names.ts";
import type { Access } from "../security/acl/access.ts";

/**
 * The coordinators' topics, with their names in messages. With more partitions, groups,
 * transactional ids and share partitions would hash to different ones and lose their state.
 */
const FIXED_SIZE_TOPICS: ReadonlyMap<string, string> = new Map([
  [GROUP_METADATA_TOPIC, "offsets topic"],
  [TRANSACTION_STATE_TOPIC, "transaction state topic"],
  [SHARE_GROUP_STATE_TOPIC, "share group state topic"],
]);

export type CreatePartitionsTopic = CreatePartitionsRequest["topics"][number];
export type CreatePartitionsTopicResult = CreatePartitionsResponse["results"][number];

export interface CreatePartitionsCommand {
  readonly topics: readonly CreatePartitionsTopic[];
  readonly validateOnly: boolean;
}

type Growth = { readonly assignment: Assignment } | { readonly error: ApiError };

/**
 * Handles CreatePartitions with the errors and messages of Kafka's ReplicationControlManager and
 * ControllerApis. A rejected topic does not affect the others. Results are in request order,
 * followed by errors for duplicate topic names.
 */
export function createPartitions(
  image: MetadataImage,
  command: CreatePartitionsCommand,
  access: Access,
): ControllerResult<readonly CreatePartitionsTopicResult[]> {
  const counts = new Map<string, number>();
  for (const { name } of command.topics) counts.set(name, (counts.get(name) ?? 0) + 1);
  const records: Buffer[] = [];
  const response: CreatePartitionsTopicResult[] = [];
  for (const requested of command.topics) {
    if (counts.get(requested.name) !== 1) continue;
    if (!access.authorize("Alter", "Topic", requested.name)) {
      response.push(createPartitionsError(requested.name, apiError("TOPIC_AUTHORIZATION_FAILED")));
      continue;
    }
    const topic = image.topicsByName.get(requested.name);
    if (topic === undefined) {
      response.push(createPartitionsError(requested.name, apiError("UNKNOWN_TOPIC_OR_PARTITION")));
      continue;
    }
    const growth = growthOf(image, topic, requested, MAX_RECORDS_PER_REQUEST - records.length);
    if ("error" in growth) {
      response.push(createPartitionsError(requested.name, growth.error));
      continue;
    }
    const { topicId, partitions } = topic;
    records.push(...newPartitionRecords(image, topicId, growth.assignment, partitions.length));
    response.push({ name: requested.name, errorCode: 0, errorMessage: null });
  }
  for (const [name, count] of counts) {
    if (count === 1) continue;
    response.push(
      createPartitionsError(name, apiError("INVALID_REQUEST", "Duplicate topic name.")),
    );
  }
  return { records: command.validateOnly ? [] : records, response };
}

/** Builds the CreatePartitions result for a topic that failed. */
export function createPartitionsError(name: string, error: ApiError): CreatePartitionsTopicResult {
  return { name, ...errorFields(error) };
}

function growthOf(
  image: MetadataImage,
  topic: TopicImage,
  { name, count, assignments }: CreatePartitionsTopic,
  recordsLeft: number,
): Growth {
  const before = topic.partitions.length;
  const invalid = (message: string): Growth => ({
    error: apiError("INVALID_PARTITIONS", message),
  });
  const fixed = FIXED_SIZE_TOPICS.get(name);
  if (fixed !== undefined)
    return invalid(`The number of partitions for the ${fixed} cannot be changed.`);
  if (count === before) return invalid(`Topic already has ${before} partition(s).`);
  if (count < before) {
    return invalid(
      `The topic ${name} currently has ${before} partition(s); ${count} would not be an increase.`,
    );
  }
  const added = count - before;
  if (assignments !== null && assignments.length !== added) {
    const message =
      `Attempted to add ${added} additional partition(s), but only ${assignments.length} ` +
      "assignment(s) were specified.";
    return { error: apiError("INVALID_REPLICA_ASSIGNMENT", message) };
  }
  // The client controls the count, so check it before allocating anything of that size.
  if (added > recordsLeft) {
    const message = "Excessively large number of partitions per request.";
    return { error: apiError("POLICY_VIOLATION", message) };
  }
  const replicationFactor = topic.partitions[0]?.replicas.length ?? 0;
  if (assignments === null) return placed(image, topic, added);
  const chosen = assignments.map(({ brokerIds }) => brokerIds);
  for (const [index, brokerIds] of chosen.entries()) {
    const problem = validateAssignment(image, before + index, brokerIds, replicationFactor);
    if (problem !== null) return { error: apiError("INVALID_REPLICA_ASSIGNMENT", problem) };
  }
  return { assignment: chosen };
}

function placed(image: MetadataImage, topic: TopicImage, partitionCount: number): Growth {
  const existing = topic.partitions.map(({ replicas }) => replicas);
  const { topicId } = topic;
  const replicationFactor = existing[0]?.length ?? 0;
  const params = { partitionCount, replicationFactor, topicId, existing };
  const result = placeReplicas(image, params);
  return result.kind === "placed"
    ? { assignment: result.placements }
    : { error: apiError("INVALID_REPLICATION_FACTOR", result.reason) };
}

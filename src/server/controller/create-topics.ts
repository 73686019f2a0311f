import { must } from "../../base/assert.ts";
import { type Uuid, ZERO_UUID } from "../../base/ids.ts";
import { errorCode } from "../../protocol/errors/kafka-error.ts";
import type {
  CreateTopicsRequest,
  CreateTopicsResponse,
} from "../../protocol/messages/19-create-topics.ts";
import {
  apiError,
  type ApiError,
  type ControllerResult,
  errorFields,
  MAX_RECORDS_PER_REQUEST,
  metadataRecord,
} from "./core/controller.ts";
import { type MetadataImage, TOPIC_RESOURCE } from "../metadata/image.ts";
import { type Assignment, validateAssignment, newPartitionRecords } from "./new-partitions.ts";
import { placeReplicas } from "./core/placement.ts";
import { fitsOneBatch } from "./core/record-batches.ts";
import { configSourceId, type TopicConfigs } from "../metadata/topic-configs.ts";
import {
  CLUSTER_METADATA_TOPIC,
  hasCollisionCharacters,
  validateTopicName,
  unifyCollisionCharacters,
} from "../../protocol/topic-names.ts";
import { authorizeTopicCreation, type Access } from "../security/acl/access.ts";

export type CreatableTopic = CreateTopicsRequest["topics"][number];
export type CreatableTopicResult = CreateTopicsResponse["topics"][number];

export interface CreateTopicsCommand {
  readonly topics: readonly CreatableTopic[];
  /** Pre-generated ids for the new topics, at least one per entry of `topics`. */
  readonly topicIds: readonly Uuid[];
  readonly validateOnly: boolean;
}

/** The controller's defaults for new topics. */
export interface CreateTopicsDefaults {
  readonly numPartitions: number;
  readonly replicationFactor: number;
  readonly topicConfigs: TopicConfigs;
}

/** The replica assignment and config overrides of a new topic, or the error that rejects it. */
type Plan =
  | { readonly error: ApiError }
  | { readonly error: null; readonly assignment: Assignment; readonly overrides: Overrides };

type Overrides = ReadonlyMap<string, string>;

/**
 * Handles CreateTopics with the errors and messages of Kafka's ReplicationControlManager and
 * ControllerApis. A rejected topic does not affect the others, which are created atomically.
 * Results are in request order, followed by errors for duplicate topic names.
 */
export function createTopics(
  image: MetadataImage,
  command: CreateTopicsCommand,
  defaults: CreateTopicsDefaults,
  access: Access,
): ControllerResult<readonly CreatableTopicResult[]> {
  const { unique, repeated } = splitRepeated(command.topics);
  const allowed = new Set(unique.filter(({ name }) => authorizeTopicCreation(access, name)));
  // The client controls the counts, so check their sum before allocating anything of that size.
  let partitionCount = 0;
  for (const topic of allowed) partitionCount += Math.max(0, partitionCountOf(topic, defaults));
  if (partitionCount > MAX_RECORDS_PER_REQUEST) return tooManyPartitions(command);
  const topicConfigs = defaults.topicConfigs.forImage(image);
  const records: Buffer[] = [];
  const results: CreatableTopicResult[] = [];
  const newNames = new Map<string, string>();
  for (const [index, topic] of unique.entries()) {
    const topicId = must(command.topicIds[index], "every new topic must have a topic id");
    const plan = allowed.has(topic)
      ? planTopic(image, topic, topicId, { ...defaults, topicConfigs }, newNames)
      : { error: apiError("TOPIC_AUTHORIZATION_FAILED", "Authorization failed.") };
    if (plan.error !== null) {
      results.push(createTopicError(topic.name, plan.error));
      continue;
    }
    if (hasCollisionCharacters(topic.name)) {
      newNames.set(unifyCollisionCharacters(topic.name), topic.name);
    }
    records.push(...recordsFor(image, topic.name, topicId, plan));
    const result = created(topic.name, topicId, plan, topicConfigs);
    const seesConfig = access.allows("DescribeConfigs", "Topic", topic.name);
    results.push(seesConfig ? result : withoutConfig(result));
  }
  for (const name of repeated) {
    results.push(createTopicError(name, apiError("INVALID_REQUEST", "Duplicate topic name.")));
  }
  if (!fitsOneBatch(records)) return tooManyPartitions(command);
  return { records: command.validateOnly ? [] : records, response: results };
}

/** Builds the CreateTopics result for a topic that failed. */
export function createTopicError(name: string, error: ApiError): CreatableTopicResult {
  return {
    name,
    topicId: ZERO_UUID,
    ...errorFields(error),
    topicConfigErrorCode: 0,
    numPartitions: -1,
    replicationFactor: -1,
    configs: [],
  };
}

function partitionCountOf(topic: CreatableTopic, defaults: CreateTopicsDefaults): number {
  if (topic.assignments.length > 0) return topic.assignments.length;
  return topic.numPartitions === -1 ? defaults.numPartitions : topic.numPartitions;
}

function tooManyPartitions({
  topics,
}: CreateTopicsCommand): ControllerResult<readonly CreatableTopicResult[]> {
  const error = apiError("POLICY_VIOLATION", "Excessively large number of partitions per request.");
  return { records: [], response: topics.map(({ name }) => createTopicError(name, error)) };
}

/** Removes what a client without DescribeConfigs on the new topic may not see (KIP-525). */
function withoutConfig(result: CreatableTopicResult): CreatableTopicResult {
  const topicConfigErrorCode = errorCode("TOPIC_AUTHORIZATION_FAILED");
  return { ...result, topicConfigErrorCode, numPartitions: -1, replicationFactor: -1, configs: [] };
}

function created(
  name: string,
  topicId: Uuid,
  plan: Extract<Plan, { error: null }>,
  topicConfigs: TopicConfigs,
): CreatableTopicResult {
  return {
    name,
    topicId,
    errorCode: 0,
    errorMessage: null,
    topicConfigErrorCode: 0,
    numPartitions: plan.assignment.length,
    replicationFactor: plan.assignment[0]?.length ?? 0,
    configs: topicConfigs.entries(plan.overrides).map((entry) => ({
      name: entry.name,
      value: entry.value,
      readOnly: false,
      configSource: configSourceId(entry.source),
      isSensitive: false,
    })),
  };
}

/**
 * Separates topics with a unique name from names that occur more than once. Duplicates are
 * ambiguous, so all of them are rejected.
 */
function splitRepeated(topics: readonly CreatableTopic[]): {
  readonly unique: readonly CreatableTopic[];
  readonly repeated: readonly string[];
} {
  const counts = new Map<string, number>();
  for (const { name } of topics) counts.set(name, (counts.get(name) ?? 0) + 1);
  return {
    unique: topics.filter(({ name }) => counts.get(name) === 1),
    repeated: [...counts].flatMap(([name, count]) => (count > 1 ? [name] : [])),
  };
}

function planTopic(
  image: MetadataImage,
  topic: CreatableTopic,
  topicId: Uuid,
  defaults: CreateTopicsDefaults,
  newNames: ReadonlyMap<string, string>,
): Plan {
  const nameError = checkName(image, topic.name, newNames);
  if (nameError !== null) return { error: nameError };
  const nullConfigs = topic.configs.filter(({ value }) => value === null);
  if (nullConfigs.length > 0) {
    const names = nullConfigs.map(({ name }) => name).join(",");
    return invalidConfig(`Null value not supported for topic configs: ${names}`);
  }
  const overrides = new Map(topic.configs.map(({ name, value }) => [name, value ?? ""]));
  const problem = defaults.topicConfigs.validate(overrides);
  if (problem !== null) return invalidConfig(problem);
  const assigned =
    topic.assignments.length > 0
      ? manualAssignment(image, topic)
      : automaticAssignment(image, topic, topicId, defaults);
  return "error" in assigned
    ? assigned
    : { error: null, assignment: assigned.assignment, overrides };
}

function checkName(
  image: MetadataImage,
  name: string,
  newNames: ReadonlyMap<string, string>,
): ApiError | null {
  if (name === CLUSTER_METADATA_TOPIC) {
    return apiError(
      "INVALID_REQUEST",
      `Creation of internal topic ${CLUSTER_METADATA_TOPIC} is prohibited.`,
    );
  }
  if (image.topicsByName.has(name)) {
    return apiError("TOPIC_ALREADY_EXISTS", `Topic '${name}' already exists.`);
  }
  const problem = validateTopicName(name);
  if (problem !== null) return apiError("INVALID_TOPIC_EXCEPTION", problem);
  if (!hasCollisionCharacters(name)) return null;
  const unified = unifyCollisionCharacters(name);
  const other = image.collidingNames.get(unified) ?? newNames.get(unified);
  if (other === undefined) return null;
  return apiError(
    "INVALID_TOPIC_EXCEPTION",
    `Topic '${name}' collides with existing topic: ${other}`,
  );
}

type Assigned = { readonly assignment: Assignment } | { readonly error: ApiError };

function automaticAssignment(
  image: MetadataImage,
  topic: CreatableTopic,
  topicId: Uuid,
  defaults: CreateTopicsDefaults,
): Assigned {
  if (topic.replicationFactor < -1 || topic.replicationFactor === 0) {
    const message = "Replication factor must be larger than 0, or -1 to use the default value.";
    return { error: apiError("INVALID_REPLICATION_FACTOR", message) };
  }
  if (topic.numPartitions < -1 || topic.numPartitions === 0) {
    const message = "Number of partitions was set to an invalid non-positive value.";
    return { error: apiError("INVALID_PARTITIONS", message) };
  }
  const partitionCount = partitionCountOf(topic, defaults);
  const replicationFactor =
    topic.replicationFactor === -1 ? defaults.replicationFactor : topic.replicationFactor;
  const params = { partitionCount, replicationFactor, topicId, existing: [] };
  const result = placeReplicas(image, params);
  if (result.kind === "placed") return { assignment: result.placements };
  const message = `Unable to replicate the partition ${replicationFactor} time(s): ${result.reason}`;
  return { error: apiError("INVALID_REPLICATION_FACTOR", message) };
}

function manualAssignment(image: MetadataImage, topic: CreatableTopic): Assigned {
  const manual = "A manual partition assignment was specified, but";
  if (topic.replicationFactor !== -1) {
    const message = `${manual} replication factor was not set to -1.`;
    return { error: apiError("INVALID_REQUEST", message) };
  }
  if (topic.numPartitions !== -1) {
    return { error: apiError("INVALID_REQUEST", `${manual} numPartitions was not set to -1.`) };
  }
  const byIndex = new Map<number, readonly number[]>();
  for (const { partitionIndex, brokerIds } of topic.assignments) {
    const problem = byIndex.has(partitionIndex)
      ? `Found multiple manual partition assignments for partition ${partitionIndex}`
      : validateAssignment(
          image,
          partitionIndex,
          brokerIds,
          topic.assignments[0]?.brokerIds.length,
        );
    if (problem !== null) return { error: apiError("INVALID_REPLICA_ASSIGNMENT", problem) };
    byIndex.set(partitionIndex, brokerIds);
  }
  const assignment: (readonly number[])[] = [];
  for (let index = 0; index < byIndex.size; index += 1) {
    const brokerIds = byIndex.get(index);
    if (brokerIds === undefined) {
      const message = "partitions should be a consecutive 0-based integer sequence";
      return { error: apiError("INVALID_REPLICA_ASSIGNMENT", message) };
    }
    assignment.push(brokerIds);
  }
  return { assignment };
}

/** Returns the records of a new topic in Kafka's order: topic, configs, partitions. */
function recordsFor(
  image: MetadataImage,
  name: string,
  topicId: Uuid,
  { assignment, overrides }: Extract<Plan, { error: null }>,
): Buffer[] {
  return [
    metadataRecord("topic", { name, topicId }),
    ...[...overrides].map(([key, value]) =>
      metadataRecord("config", {
        resourceType: TOPIC_RESOURCE,
        resourceName: name,
        name: key,
        value,
      }),
    ),
    ...newPartitionRecords(image, topicId, assignment, 0),
  ];
}

function invalidConfig(message: string): { readonly error: ApiError } {
  return { error: apiError("INVALID_CONFIG", message) };
}

import { type Uuid, ZERO_UUID } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { MetadataRequest, MetadataResponse } from "../../../protocol/messages/03-metadata.ts";
import type { AutoTopicCreation } from "../../lifecycle/auto-topic-creation.ts";
import {
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  type TopicImage,
} from "../../metadata/image.ts";
import {
  type ControllerChoice,
  controllerForClients,
  endPointOf,
  isReachableBy,
  offlineReplicas,
} from "../../metadata/image-queries.ts";
import type { RecentlyFencedBrokers } from "../../lifecycle/recently-fenced-brokers.ts";
import { isInternalTopic, validateTopicName } from "../../../protocol/topic-names.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import {
  type Access,
  authorizeTopicCreation,
  AUTHORIZED_OPERATIONS_OMITTED,
} from "../../security/acl/access.ts";

// Metadata, versions 0-13: lists brokers, topics and partition leaders.
//
// - v1: controller id and internal flag; null requests all topics and an empty list none (in v0,
//   empty means all); unavailable replicas are listed (v0 omits them, with REPLICA_NOT_AVAILABLE)
// - v2: cluster id
// - v4: the client chooses whether topics are auto-created
// - v5: offline replicas
// - v7: leader epochs
// - v8: authorized operations (the cluster's only up to v10)
// - v10: topic ids in the response
// - v12: topic ids in the request (ignored in v10 and v11)
// - v13: top-level error code

type Topic = MetadataResponse["topics"][number];
type Partition = Topic["partitions"][number];

export interface MetadataHandlerDependencies {
  readonly metadata: { readonly image: MetadataImage };
  readonly latelyFenced: Pick<RecentlyFencedBrokers, "has">;
  /** Creates missing topics on request. Null if `auto.create.topics.enable` is false. */
  readonly autoCreation: Pick<AutoTopicCreation, "create"> | null;
  readonly clusterId: string;
  readonly controllerChoice: ControllerChoice;
}

/** The result of looking up one requested topic. */
type TopicLookupResult =
  | { readonly kind: "topic"; readonly topic: TopicImage }
  | { readonly kind: "missing"; readonly name: string }
  | { readonly kind: "denied"; readonly name: string | null; readonly topicId: Uuid }
  | {
      readonly kind: "rejected";
      readonly name: string | null;
      readonly topicId: Uuid;
      readonly error: ErrorName;
    };

/** Creates the Metadata handler. */
export function metadataHandler(
  dependencies: MetadataHandlerDependencies,
): TypedApiHandler<typeof APIS.metadata.request, typeof APIS.metadata.response> {
  const { metadata } = dependencies;
  const rights = { inHandler: "Describe on each topic, and Create to auto-create it" };
  return handlerFor(
    APIS.metadata,
    rights,
    async (request, { apiVersion, listenerName, access }) => {
      const autoCreation = request.allowAutoTopicCreation ? dependencies.autoCreation : null;
      const query = { apiVersion, access, createsMissing: autoCreation !== null };
      const first = lookUpTopics(metadata.image, request, query);
      const missing = first.flatMap((wanted) => (wanted.kind === "missing" ? wanted.name : []));
      const errors =
        autoCreation === null || missing.length === 0
          ? null
          : await autoCreation.create(missing, access);
      // Read the image again after the wait: it now has the new topics, and may have other changes.
      const { image } = metadata;
      const wanted = errors === null ? first : lookUpTopics(image, request, query);
      const view: ResponseContext = {
        image,
        listenerName,
        apiVersion,
        creationErrors: errors ?? new Map<string, ErrorName>(),
        topicOperations: (name) =>
          request.includeTopicAuthorizedOperations
            ? access.authorizedOperations("Topic", name)
            : AUTHORIZED_OPERATIONS_OMITTED,
      };
      return {
        brokers: reachableBrokers(view, dependencies.latelyFenced),
        clusterId: dependencies.clusterId,
        controllerId: controllerForClients(image, listenerName, dependencies.controllerChoice),
        topics: wanted.map((entry) => topicResponse(view, entry)),
        clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
          ? access.authorizedOperations("Cluster")
          : AUTHORIZED_OPERATIONS_OMITTED,
        errorCode: errorCode("NONE"),
      };
    },
  );
}

/** The inputs from which one Metadata response is built. */
interface ResponseContext {
  readonly image: MetadataImage;
  readonly listenerName: string;
  readonly apiVersion: number;
  readonly creationErrors: ReadonlyMap<string, ErrorName>;
  readonly topicOperations: (name: string) => number;
}

interface Query {
  readonly apiVersion: number;
  readonly access: Access;
  /** Whether topics that do not exist will be auto-created. */
  readonly createsMissing: boolean;
}

/**
 * Looks up the requested topics, without duplicates and in request order. A request for all topics
 * lists those that the client may describe, sorted by name.
 */
function lookUpTopics(
  image: MetadataImage,
  { topics }: MetadataRequest,
  query: Query,
): readonly TopicLookupResult[] {
  const { apiVersion, access } = query;
  const isAll = topics === null || (apiVersion === 0 && topics.length === 0);
  if (isAll) {
    const all = [...image.topicsByName.values()].filter(({ name }) =>
      access.allows("Describe", "Topic", name),
    );
    all.sort((a, b) => (a.name < b.name ? -1 : 1));
    return all.map((topic) => ({ kind: "topic", topic }));
  }
  const wanted = new Map<string, TopicLookupResult>();
  for (const { name, topicId } of topics) {
    const byId = apiVersion >= 12 && topicId !== ZERO_UUID;
    const key = byId ? `id ${topicId}` : `name ${String(name)}`;
    if (!wanted.has(key))
      wanted.set(key, byId ? lookUpById(image, topicId, query) : lookUpByName(image, name, query));
  }
  return [...wanted.values()];
}

function lookUpById(image: MetadataImage, topicId: Uuid, { access }: Query): TopicLookupResult {
  const topic = image.topicsById.get(topicId);
  if (topic === undefined)
    return { kind: "rejected", name: null, topicId, error: "UNKNOWN_TOPIC_ID" };
  if (access.authorize("Describe", "Topic", topic.name)) return { kind: "topic", topic };
  return { kind: "denied", name: null, topicId };
}

function lookUpByName(
  image: MetadataImage,
  name: string | null,
  { access, createsMissing }: Query,
): TopicLookupResult {
  if (name === null) {
    return { kind: "rejected", name, topicId: ZERO_UUID, error: "INVALID_REQUEST" };
  }
  const denied = { kind: "denied", name, topicId: ZERO_UUID } as const;
  if (!access.authorize("Describe", "Topic", name)) return denied;
  const topic = image.topicsByName.get(name);
  if (topic !== undefined) return { kind: "topic", topic };
  if (createsMissing && !authorizeTopicCreation(access, name)) return denied;
  if (validateTopicName(name) === null) return { kind: "missing", name };
  return { kind: "rejected", name, topicId: ZERO_UUID, error: "INVALID_TOPIC_EXCEPTION" };
}

function topicResponse(view: ResponseContext, wanted: TopicLookupResult): Topic {
  switch (wanted.kind) {
    case "topic":
      return {
        errorCode: errorCode("NONE"),
        name: wanted.topic.name,
        topicId: wanted.topic.topicId,
        isInternal: isInternalTopic(wanted.topic.name),
        partitions: wanted.topic.partitions.map((partition) => describe(view, partition)),
        topicAuthorizedOperations: view.topicOperations(wanted.topic.name),
      };
    case "missing": {
      const error = view.creationErrors.get(wanted.name) ?? "UNKNOWN_TOPIC_OR_PARTITION";
      return withoutPartitions(view, wanted.name, ZERO_UUID, error);
    }
    case "denied":
      return {
        ...withoutPartitions(view, wanted.name, wanted.topicId, "TOPIC_AUTHORIZATION_FAILED"),
        isInternal: false,
        topicAuthorizedOperations: AUTHORIZED_OPERATIONS_OMITTED,
      };
    case "rejected":
      return withoutPartitions(view, wanted.name, wanted.topicId, wanted.error);
  }
}

function withoutPartitions(
  view: ResponseContext,
  name: string | null,
  topicId: Uuid,
  error: ErrorName,
): Topic {
  return {
    errorCode: errorCode(error),
    // The name is nullable only from v12.
    name: name ?? (view.apiVersion >= 12 ? null : ""),
    topicId,
    isInternal: name !== null && isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations:
      name === null ? AUTHORIZED_OPERATIONS_OMITTED : view.topicOperations(name),
  };
}

function describe(
  { image, listenerName, apiVersion }: ResponseContext,
  partition: PartitionImage,
): Partition {
  const isReachable = (brokerId: number): boolean => {
    const broker = image.brokers.get(brokerId);
    return broker !== undefined && isReachableBy(broker, listenerName);
  };
  const isListed = (brokerId: number): boolean => apiVersion >= 1 || isReachable(brokerId);
  const hasLeader = isReachable(partition.leader);
  let error: ErrorName = "NONE";
  if (!hasLeader) {
    const isMisconfigured = image.brokers.get(partition.leader)?.isFenced === false;
    error = isMisconfigured && apiVersion >= 6 ? "LISTENER_NOT_FOUND" : "LEADER_NOT_AVAILABLE";
  } else if (!partition.replicas.every(isListed)) error = "REPLICA_NOT_AVAILABLE";
  return {
    errorCode: errorCode(error),
    partitionIndex: partition.partitionIndex,
    leaderId: hasLeader ? partition.leader : NO_LEADER,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: partition.replicas.filter(isListed),
    isrNodes: partition.isr.filter(isListed),
    offlineReplicas: offlineReplicas(image, partition, listenerName),
  };
}

/**
 * Lists, sorted by id, the brokers that have an endpoint for this listener and are unfenced or were
 * fenced only recently.
 */
function reachableBrokers(
  { image, listenerName }: ResponseContext,
  latelyFenced: Pick<RecentlyFencedBrokers, "has">,
): MetadataResponse["brokers"] {
  return [...image.brokers.values()]
    .sort((a, b) => a.brokerId - b.brokerId)
    .flatMap((broker) => {
      const isListed = !broker.isFenced || latelyFenced.has(broker.brokerId);
      const endPoint = isListed ? endPointOf(broker, listenerName) : null;
      if (endPoint === null) return [];
      const { host, port } = endPoint;
      return [{ nodeId: broker.brokerId, host, port, rack: broker.rack }];
    });
}

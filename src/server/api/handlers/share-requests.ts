// The parts that ShareFetch and ShareAcknowledge have in common.
import type { Uuid } from "../../../base/ids.ts";
import { clampInt64 } from "../../../base/int64.ts";
import { type ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import {
  ACKNOWLEDGE_TYPES,
  type ShareAcknowledgeRequest,
} from "../../../protocol/messages/79-share-acknowledge.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import { INVALID_MEMBER_ID, isValidMemberId } from "../../share/contract.ts";
import type { SharePartitionManager } from "../../share/delivery/manager.ts";
import {
  type PartitionId,
  partitionKeyOf,
  type ShareSession,
} from "../../share/delivery/sessions.ts";
import { type Acknowledgement } from "../../share/partition/acknowledgement.ts";
import { type Offsets, sizeOf } from "../../share/partition/ranges.ts";
import type { RequestContext } from "../api-handler.ts";
import { LEADERSHIP_ERRORS, LeaderHints, type LeaderLookup } from "./leader-hints.ts";

export interface ShareRequestDependencies {
  readonly shares: SharePartitionManager;
  readonly image: () => MetadataImage;
  readonly leaderOf: LeaderLookup;
  readonly nodeId: number;
}

/** The outcome of a partition's acknowledgements. `error` is null if they have succeeded. */
export interface AcknowledgeResult extends PartitionId {
  readonly error: KafkaError | null;
}

type RequestPartition = ShareAcknowledgeRequest["topics"][number]["partitions"][number];

export const SHARE_RIGHTS = { inHandler: "Read on the group, and on each topic" };

/** Returns the ids of a request, or the error that rejects it as a whole. */
export function memberOf(
  { shares }: ShareRequestDependencies,
  { groupId, memberId }: Pick<ShareAcknowledgeRequest, "groupId" | "memberId">,
  { access }: RequestContext,
): Pick<ShareSession, "groupId" | "memberId"> | KafkaError {
  if (!shares.isEnabled) return new KafkaError("UNSUPPORTED_VERSION");
  if (groupId === null) return invalidRequest("Invalid group id in the request.");
  if (!access.authorize("Read", "Group", groupId)) {
    return new KafkaError("GROUP_AUTHORIZATION_FAILED");
  }
  if (memberId === null || !isValidMemberId(memberId)) return invalidRequest(INVALID_MEMBER_ID);
  return { groupId, memberId };
}

/** Returns the error for a partition that does not exist or that the client may not read, or null. */
export function partitionErrorOf(
  image: MetadataImage,
  { topicId, partitionIndex }: PartitionId,
  { access }: RequestContext,
): ErrorName | null {
  const topic = image.topicsById.get(topicId);
  if (topic === undefined) return "UNKNOWN_TOPIC_ID";
  if (!access.authorize("Read", "Topic", topic.name)) return "TOPIC_AUTHORIZATION_FAILED";
  return topic.partitions[partitionIndex] === undefined ? "UNKNOWN_TOPIC_OR_PARTITION" : null;
}

/** Lists the partitions of a request. As in Kafka, the last entry of a repeated partition counts. */
export function partitionsOf({
  topics,
}: Pick<ShareAcknowledgeRequest, "topics">): (PartitionId & RequestPartition)[] {
  const all = topics.flatMap(({ topicId, partitions }) =>
    partitions.map((partition) => ({ topicId, ...partition })),
  );
  return [...new Map(all.map((each) => [partitionKeyOf(each), each])).values()];
}

/**
 * Applies the acknowledgements of a request at once, and resolves when they are stored. Those of one
 * partition succeed or fail together.
 */
export function acknowledge(
  { shares, image }: ShareRequestDependencies,
  { groupId, memberId }: ShareSession,
  request: Pick<ShareAcknowledgeRequest, "topics" | "isRenewAck">,
  context: RequestContext,
): Promise<AcknowledgeResult[]> {
  const acknowledgeOne = async (partition: PartitionId & RequestPartition): Promise<void> => {
    const rejection = partitionErrorOf(image(), partition, context);
    if (rejection === "UNKNOWN_TOPIC_ID") throw new KafkaError(rejection);
    const acknowledgements = acknowledgementsOf(partition, request.isRenewAck);
    if (rejection !== null) throw new KafkaError(rejection);
    if (acknowledgements.length === 0) return;
    const found = shares.find({ groupId, ...partition });
    if (found === undefined) throw new KafkaError("UNKNOWN_TOPIC_OR_PARTITION");
    await found.acknowledge(memberId, acknowledgements);
  };
  return Promise.all(
    partitionsOf(request).map(async (partition) => {
      const { topicId, partitionIndex } = partition;
      try {
        await acknowledgeOne(partition);
        return { topicId, partitionIndex, error: null };
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        return { topicId, partitionIndex, error };
      }
    }),
  );
}

/** Groups the partitions of a response by topic, and adds the current leader where the client needs it. */
export function responseTopicsOf<Partition extends PartitionId & { readonly errorCode: number }>(
  { image, leaderOf, nodeId }: ShareRequestDependencies,
  partitions: Iterable<Partition>,
  { listenerName }: RequestContext,
): {
  readonly responses: { topicId: Uuid; partitions: (Partition & CurrentLeader)[] }[];
  readonly nodeEndpoints: LeaderHints["nodeEndpoints"];
} {
  const hints = new LeaderHints(leaderOf, { nodeId, listenerName });
  const withLeader = (partition: Partition): Partition & CurrentLeader => {
    const isMoved = LEADERSHIP_ERRORS.has(partition.errorCode);
    const none = isMoved ? -1 : 0;
    const response = { ...partition, currentLeader: { leaderId: none, leaderEpoch: none } };
    const topic = isMoved ? image().topicsById.get(partition.topicId)?.name : undefined;
    if (topic !== undefined) hints.fillIn(response, { topic, ...partition });
    return response;
  };
  const responses = [...Map.groupBy(partitions, ({ topicId }) => topicId)].map(
    ([topicId, ofTopic]) => ({ topicId, partitions: ofTopic.map(withLeader) }),
  );
  return { responses, nodeEndpoints: hints.nodeEndpoints };
}

/** Builds the response of either API to a request that has failed as a whole. */
export function failedResponse({ code, message }: KafkaError): {
  throttleTimeMs: number;
  errorCode: number;
  errorMessage: string;
  acquisitionLockTimeoutMs: number;
  responses: never[];
  nodeEndpoints: never[];
} {
  return {
    throttleTimeMs: 0,
    errorCode: code,
    errorMessage: message,
    acquisitionLockTimeoutMs: 0,
    responses: [],
    nodeEndpoints: [],
  };
}

export function invalidRequest(message?: string): KafkaError {
  return new KafkaError("INVALID_REQUEST", message);
}

interface CurrentLeader {
  readonly currentLeader: { readonly leaderId: number; readonly leaderEpoch: number };
}

/** Turns a partition's batches into runs of one type. Throws KafkaError if they are malformed. */
function acknowledgementsOf(
  { acknowledgementBatches }: RequestPartition,
  mayRenew: boolean,
): Acknowledgement[] {
  let previousOffset = -1;
  const runs = acknowledgementBatches.flatMap(({ acknowledgeTypes, ...batch }) => {
    const firstOffset = clampInt64(batch.firstOffset);
    const lastOffset = clampInt64(batch.lastOffset);
    if (firstOffset > lastOffset || firstOffset < previousOffset) throw invalidRequest();
    previousOffset = lastOffset;
    return runsOf({ firstOffset, lastOffset }, acknowledgeTypes);
  });
  if (!mayRenew && runs.some(({ type }) => type === "renew")) throw invalidRequest();
  return runs;
}

/** A batch has either one type for all its offsets, or one for each. */
function runsOf(batch: Offsets, typeIds: readonly number[]): Acknowledgement[] {
  if (typeIds.length !== 1 && typeIds.length !== sizeOf(batch)) throw invalidRequest();
  const runs: Acknowledgement[] = [];
  let { firstOffset } = batch;
  for (const [index, id] of typeIds.entries()) {
    const type = ACKNOWLEDGE_TYPES[id];
    if (type === undefined) throw invalidRequest();
    if (id === typeIds[index + 1]) continue;
    const lastOffset = typeIds.length === 1 ? batch.lastOffset : batch.firstOffset + index;
    runs.push({ firstOffset, lastOffset, type });
    firstOffset = lastOffset + 1;
  }
  return runs;
}

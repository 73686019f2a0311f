import { codecFor } from "../../../protocol/codec/codec.ts";
import type { Infer, Message } from "../../../protocol/codec/schema.ts";
import { ProtocolError } from "../../../protocol/errors/kafka-error.ts";
import {
  type ConsumerProtocolAssignment,
  consumerProtocolAssignment,
  type ConsumerProtocolSubscription,
  consumerProtocolSubscription,
} from "../../../protocol/messages/internal/consumer-protocol.ts";
import { encodeValue } from "../../coordinator/versioned-record.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import { subscribableNames } from "../../../protocol/topic-names.ts";
import type { GroupMember } from "../shard/classic-group.ts";
import type { ConsumerMember } from "../shard/consumer-group.ts";
import { type PartitionKey, partitionKey, toTopicPartitions } from "../shard/partition-keys.ts";
import { checkLimits } from "../../../protocol/codec/limits.ts";

// Classic consumers embed subscriptions and assignments as bytes in JoinGroup and SyncGroup. In a
// consumer group, the coordinator reads and writes these bytes in place of a group leader.

const VERSION_BYTES = 2;
/** Later versions only append fields, so they are read as this one. */
const MAX_VERSION = 3;

/** Decodes a classic member's protocol metadata, or returns null if it is malformed. */
export function decodeSubscription(bytes: Buffer): ConsumerProtocolSubscription | null {
  return decode(consumerProtocolSubscription, bytes);
}

/** Decodes a classic member's assignment, or returns null if it is malformed. */
export function decodeAssignment(bytes: Buffer): ConsumerProtocolAssignment | null {
  return bytes.length === 0
    ? { assignedPartitions: [], userData: null }
    : decode(consumerProtocolAssignment, bytes);
}

/** Encodes an assignment in the version of the member's subscription. Omits deleted topics. */
export function encodeAssignment(
  keys: Iterable<PartitionKey>,
  subscription: Buffer,
  image: MetadataImage,
): Buffer {
  const assignedPartitions = toTopicPartitions(keys).flatMap(({ topicId, partitions }) => {
    const topic = image.topicsById.get(topicId)?.name;
    return topic === undefined ? [] : [{ topic, partitions }];
  });
  return encodeValue(versionOf(subscription) ?? 0, consumerProtocolAssignment, {
    assignedPartitions,
    userData: null,
  });
}

/** Converts partitions that are listed by topic name, and omits those that do not exist. */
export function existingPartitions(
  listed: ConsumerProtocolAssignment["assignedPartitions"],
  image: MetadataImage,
): PartitionKey[] {
  return listed.flatMap(({ topic: name, partitions }) => {
    const topic = image.topicsByName.get(name);
    if (topic === undefined) return [];
    return partitions
      .filter((index) => index in topic.partitions)
      .map((index) => partitionKey(topic.topicId, index));
  });
}

/** Describes a classic consumer as a member of a consumer group. */
export function toConsumerMember(
  member: Omit<GroupMember, "memberId" | "assignment" | "isNew" | "joinTicket" | "syncTicket">,
  { topics, rackId }: ConsumerProtocolSubscription,
): ConsumerMember {
  return {
    instanceId: member.groupInstanceId,
    rackId: rackId === "" ? null : rackId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    topicNames: subscribableNames(topics),
    regex: "",
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    serverAssignor: null,
    classic: { sessionTimeoutMs: member.sessionTimeoutMs, protocols: member.protocols },
  };
}

function decode<M extends Message>(message: M, bytes: Buffer): Infer<M> | null {
  const version = versionOf(bytes);
  if (version === null) return null;
  try {
    const decoded = codecFor(message, version).decodePrefix(bytes, VERSION_BYTES);
    checkLimits(message, decoded);
    return decoded;
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}

/** Returns the version in which to read a subscription or an assignment, or null if it has none. */
export function versionOf(bytes: Buffer): number | null {
  if (bytes.length < VERSION_BYTES || bytes.readInt16BE() < 0) return null;
  return Math.min(bytes.readInt16BE(), MAX_VERSION);
}

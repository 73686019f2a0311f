import { must } from "../../../base/assert.ts";
import type { Encodable, Infer, Message } from "../../../protocol/codec/schema.ts";
import * as schemas from "../../../protocol/messages/internal/consumer-group.ts";
import type { KeyValue } from "../../coordinator/core.ts";
import {
  decodeKey,
  decodeValue,
  encodeKey,
  encodeValue,
  keyTypeOf,
} from "../../coordinator/versioned-record.ts";
import { uniqueProtocols } from "./classic-group.ts";
import {
  type ConsumerGroupChange,
  type ConsumerMember,
  type CurrentAssignment,
  MEMBER_STATES,
  type PartitionEpochs,
  type ResolvedRegex,
} from "./consumer-group.ts";
import type { GroupMetadata, TargetMetadata } from "./modern-group.ts";
import {
  type PartitionKey,
  partitionKey,
  toPartitionKeys,
  toTopicPartitions,
} from "./partition-keys.ts";

/** A __consumer_offsets record of the consumer protocol. */
export type ConsumerGroupRecord = ConsumerGroupChange & { readonly groupId: string };

type StoredPartitions = schemas.ConsumerGroupCurrentMemberAssignmentValue["assignedPartitions"];

/** One of Kafka's record types, with the conversion between its value and the state's form of it. */
interface RecordFormat<Key extends Message, Stored extends Message, Value> {
  readonly keyType: number;
  readonly key: Key;
  readonly value: Stored;
  readonly store: (value: Value) => Encodable<Stored>;
  readonly load: (stored: Infer<Stored>) => Value;
}

const GROUP = recordCodec({
  keyType: 3,
  key: schemas.consumerGroupMetadataKey,
  value: schemas.consumerGroupMetadataValue,
  store: (value: GroupMetadata) => value,
  load: ({ epoch, metadataHash }) => ({ epoch, metadataHash }),
});

const PARTITION_METADATA_KEY_TYPE = 4;

const MEMBER = recordCodec({
  keyType: 5,
  key: schemas.consumerGroupMemberMetadataKey,
  value: schemas.consumerGroupMemberMetadataValue,
  store: ({ topicNames, regex, classic, ...rest }: ConsumerMember) => ({
    subscribedTopicNames: [...topicNames].sort(),
    subscribedTopicRegex: regex,
    classicMemberMetadata:
      classic === null
        ? null
        : { sessionTimeoutMs: classic.sessionTimeoutMs, supportedProtocols: classic.protocols },
    ...rest,
  }),
  load: loadMember,
});

const TARGET_METADATA = targetMetadataCodec(6);
const TARGET_ASSIGNMENT = targetAssignmentCodec(7);

const CURRENT_ASSIGNMENT = recordCodec({
  keyType: 8,
  key: schemas.consumerGroupCurrentMemberAssignmentKey,
  value: schemas.consumerGroupCurrentMemberAssignmentValue,
  store: (current: CurrentAssignment) => ({
    memberEpoch: current.memberEpoch,
    previousMemberEpoch: current.previousMemberEpoch,
    state: MEMBER_STATES.indexOf(current.state),
    assignedPartitions: storePartitions(current.assigned),
    partitionsPendingRevocation: storePartitions(current.pendingRevocation),
  }),
  load: (stored): CurrentAssignment => ({
    memberEpoch: stored.memberEpoch,
    previousMemberEpoch: stored.previousMemberEpoch,
    // For a state from a newer Kafka, assume the one that releases nothing until the member reports.
    state: MEMBER_STATES[stored.state] ?? "unrevoked",
    assigned: loadPartitions(stored.assignedPartitions, stored.memberEpoch),
    pendingRevocation: loadPartitions(stored.partitionsPendingRevocation, stored.memberEpoch),
  }),
});

const REGEX = recordCodec({
  keyType: 16,
  key: schemas.consumerGroupRegularExpressionKey,
  value: schemas.consumerGroupRegularExpressionValue,
  store: ({ topics, version, timestampMs }: ResolvedRegex) => ({
    topics: [...topics].sort(),
    version,
    timestamp: timestampMs,
  }),
  load: ({ topics, version, timestamp }): ResolvedRegex => ({
    topics: new Set(topics),
    version,
    timestampMs: timestamp,
  }),
});

export function encodeConsumerGroupRecord(record: ConsumerGroupRecord): KeyValue {
  switch (record.kind) {
    case "epoch":
      return GROUP.encode(record, record.value);
    case "partitionMetadata": {
      const schema = schemas.consumerGroupPartitionMetadataKey;
      return { key: encodeKey(PARTITION_METADATA_KEY_TYPE, schema, record), value: null };
    }
    case "member":
      return MEMBER.encode(record, record.value);
    case "targetMetadata":
      return TARGET_METADATA.encode(record, record.value);
    case "targetAssignment":
      return TARGET_ASSIGNMENT.encode(record, record.value);
    case "currentAssignment":
      return CURRENT_ASSIGNMENT.encode(record, record.value);
    case "regex":
      return REGEX.encode(
        { groupId: record.groupId, regularExpression: record.regex },
        record.value,
      );
  }
}

/** Decodes a record, or returns null if its type is not needed. Throws ProtocolError. */
export function decodeConsumerGroupRecord(record: KeyValue): ConsumerGroupRecord | null {
  switch (keyTypeOf(record.key)) {
    case GROUP.keyType:
      return { kind: "epoch", ...GROUP.decode(record) };
    case MEMBER.keyType:
      return { kind: "member", ...MEMBER.decode(record) };
    case TARGET_METADATA.keyType:
      return { kind: "targetMetadata", ...TARGET_METADATA.decode(record) };
    case TARGET_ASSIGNMENT.keyType:
      return { kind: "targetAssignment", ...TARGET_ASSIGNMENT.decode(record) };
    case CURRENT_ASSIGNMENT.keyType:
      return { kind: "currentAssignment", ...CURRENT_ASSIGNMENT.decode(record) };
    case REGEX.keyType: {
      const { groupId, regularExpression, value } = REGEX.decode(record);
      return { kind: "regex", groupId, regex: regularExpression, value };
    }
    default:
      return null;
  }
}

/** The codec of a target assignment's metadata. Consumer and share groups differ in its key type only. */
export function targetMetadataCodec(keyType: number) {
  return recordCodec({
    keyType,
    key: schemas.consumerGroupTargetAssignmentMetadataKey,
    value: schemas.consumerGroupTargetAssignmentMetadataValue,
    store: (value: TargetMetadata) => value,
    load: ({ assignmentEpoch, assignmentTimestamp }) => ({ assignmentEpoch, assignmentTimestamp }),
  });
}

/** The codec of a member's target assignment, for consumer and share groups. */
export function targetAssignmentCodec(keyType: number) {
  return recordCodec({
    keyType,
    key: schemas.consumerGroupTargetAssignmentMemberKey,
    value: schemas.consumerGroupTargetAssignmentMemberValue,
    store: (target: ReadonlySet<PartitionKey>) => ({ topicPartitions: toTopicPartitions(target) }),
    load: ({ topicPartitions }): ReadonlySet<PartitionKey> =>
      new Set(toPartitionKeys(topicPartitions)),
  });
}

export function recordCodec<Key extends Message, Stored extends Message, Value>(
  format: RecordFormat<Key, Stored, Value>,
): {
  readonly keyType: number;
  encode(key: Encodable<Key>, value: Value | null): KeyValue;
  decode(record: KeyValue): Infer<Key> & { readonly value: Value | null };
} {
  return {
    keyType: format.keyType,
    encode: (key, value) => ({
      key: encodeKey(format.keyType, format.key, key),
      value: value === null ? null : encodeValue(0, format.value, format.store(value)),
    }),
    decode: ({ key, value }) => ({
      value: value === null ? null : format.load(decodeValue(format.value, value)),
      ...decodeKey(format.key, key),
    }),
  };
}

function loadMember(stored: schemas.ConsumerGroupMemberMetadataValue): ConsumerMember {
  const { sessionTimeoutMs = 0, supportedProtocols = [] } = stored.classicMemberMetadata ?? {};
  const protocols = uniqueProtocols(supportedProtocols);
  return {
    instanceId: stored.instanceId,
    rackId: stored.rackId,
    clientId: stored.clientId,
    clientHost: stored.clientHost,
    topicNames: new Set(stored.subscribedTopicNames),
    regex: stored.subscribedTopicRegex ?? "",
    rebalanceTimeoutMs: stored.rebalanceTimeoutMs,
    serverAssignor: stored.serverAssignor,
    classic: protocols.length === 0 ? null : { sessionTimeoutMs, protocols },
  };
}

function storePartitions(epochs: PartitionEpochs): StoredPartitions {
  return toTopicPartitions(epochs.keys()).map(({ topicId, partitions }) => ({
    topicId,
    partitions,
    assignmentEpochs: partitions.map((partitionIndex) =>
      must(epochs.get(partitionKey(topicId, partitionIndex)), "a partition must have an epoch"),
    ),
  }));
}

/** Loads partitions with their assignment epochs. Records older than Kafka 4.3 have no such epochs. */
function loadPartitions(stored: StoredPartitions, memberEpoch: number): PartitionEpochs {
  const epochs = new Map<PartitionKey, number>();
  for (const { topicId, partitions, assignmentEpochs } of stored) {
    for (const [index, partitionIndex] of partitions.entries()) {
      const epoch = assignmentEpochs?.[index] ?? Math.max(memberEpoch, 0);
      epochs.set(partitionKey(topicId, partitionIndex), epoch);
    }
  }
  return epochs;
}

import type { Uuid } from "../../../base/ids.ts";
import type { WideInt64 } from "../../../base/int64.ts";
import { exactInt64, message } from "../../../protocol/codec/schema.ts";
import { KafkaError, ProtocolError } from "../../../protocol/errors/kafka-error.ts";
import {
  groupMetadataKey,
  type GroupMetadataValue,
  groupMetadataValue,
} from "../../../protocol/messages/internal/group-metadata.ts";
import {
  offsetCommitKey,
  offsetCommitValue,
} from "../../../protocol/messages/internal/group-offsets.ts";
import type { KeyValue } from "../../coordinator/core.ts";
import {
  decodeKey,
  decodeValue,
  encodeKey,
  encodeValue,
  keyTypeOf,
} from "../../coordinator/versioned-record.ts";
import {
  type ConsumerGroupRecord,
  decodeConsumerGroupRecord,
  encodeConsumerGroupRecord,
} from "./consumer-records.ts";
import {
  decodeShareGroupRecord,
  encodeShareGroupRecord,
  type ShareGroupRecord,
} from "./share-records.ts";
import { ALL_OFF, type Switches } from "../../config/switches.ts";

/** A committed offset and its metadata, as stored in __consumer_offsets. */
export interface CommittedOffset {
  readonly offset: WideInt64;
  /** The leader epoch that the client committed with the offset, or -1 if it gave none. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly commitTimestampMs: number;
  /**
   * The expiration time that the client requested (OffsetCommit v2 to v4), or null if the broker's
   * retention applies.
   */
  readonly expireTimestampMs: bigint | null;
  /** The topic's id, or ZERO_UUID if the record version does not have one. */
  readonly topicId: Uuid;
}

/** A record of __consumer_offsets. A null value is a tombstone. */
export type GroupRecord =
  | ConsumerGroupRecord
  | ShareGroupRecord
  | {
      readonly kind: "offset";
      readonly groupId: string;
      readonly topic: string;
      readonly partitionIndex: number;
      readonly value: CommittedOffset | null;
    }
  | {
      readonly kind: "group";
      readonly groupId: string;
      readonly value: GroupMetadataValue | null;
    };

/** The key and value versions that Kafka 4.4 writes and that tools such as Burrow read. */
const OFFSET_KEY_VERSION = 1;
const LEGACY_OFFSET_KEY_VERSION = 0;
const GROUP_KEY_VERSION = 2;
const OFFSET_VALUE_VERSION = 4;
const OFFSET_VALUE_VERSION_WITH_EXPIRY = 1;
const GROUP_VALUE_VERSION = 3;

/**
 * Kafka's value with one more tagged field, which its tools skip. Kafka stores an expiration time only
 * in version 1, which has no topic id. A coordinator that learns late that a topic was recreated
 * deletes such an offset of the new topic along with those of the old one.
 */
const extendedOffsetValue = message(
  "OffsetCommitValue",
  { apiKey: 1, versions: "0-4", flexible: "4+" },
  {
    ...offsetCommitValue.fields,
    taggedExpireTimestamp: exactInt64({
      versions: "4+",
      default: -1n,
      ignorable: true,
      tag: 10_000,
    }),
  },
);

/** Encodes a __consumer_offsets record. The key and the value each start with an int16 version. */
export function encodeGroupRecord(record: GroupRecord, switches: Switches = ALL_OFF): KeyValue {
  if (record.kind === "group") {
    return {
      key: encodeKey(GROUP_KEY_VERSION, groupMetadataKey, { group: record.groupId }),
      value:
        record.value === null
          ? null
          : encodeValue(GROUP_VALUE_VERSION, groupMetadataValue, record.value),
    };
  }
  if (record.kind === "share") return encodeShareGroupRecord(record);
  if (record.kind !== "offset") return encodeConsumerGroupRecord(record);
  const { groupId: group, topic, partitionIndex: partition, value } = record;
  return {
    key: encodeKey(OFFSET_KEY_VERSION, offsetCommitKey, { group, topic, partition }),
    value: value === null ? null : encodeOffset(value, switches),
  };
}

/**
 * Decodes a __consumer_offsets record. Returns null for unsupported key types, such as those of
 * streams groups. Throws KafkaError CORRUPT_MESSAGE if the record is malformed.
 */
export function decodeGroupRecord(key: Buffer, value: Buffer | null): GroupRecord | null {
  try {
    switch (keyTypeOf(key)) {
      case LEGACY_OFFSET_KEY_VERSION:
      case OFFSET_KEY_VERSION:
        return decodeOffset(key, value);
      case GROUP_KEY_VERSION:
        return {
          kind: "group",
          groupId: decodeKey(groupMetadataKey, key).group,
          value: value === null ? null : decodeValue(groupMetadataValue, value),
        };
      default:
        return decodeConsumerGroupRecord({ key, value }) ?? decodeShareGroupRecord({ key, value });
    }
  } catch (cause) {
    if (!(cause instanceof ProtocolError)) throw cause;
    throw new KafkaError("CORRUPT_MESSAGE", `Malformed group record: ${cause.message}`, {
      cause,
    });
  }
}

function encodeOffset(value: CommittedOffset, switches: Switches): Buffer {
  const isLegacy = switches.writesLegacyOffsets && value.expireTimestampMs !== null;
  const version = isLegacy ? OFFSET_VALUE_VERSION_WITH_EXPIRY : OFFSET_VALUE_VERSION;
  return encodeValue(version, extendedOffsetValue, {
    offset: value.offset,
    leaderEpoch: value.leaderEpoch,
    metadata: value.metadata,
    commitTimestamp: value.commitTimestampMs,
    expireTimestamp: value.expireTimestampMs ?? -1n,
    topicId: value.topicId,
    taggedExpireTimestamp: value.expireTimestampMs ?? -1n,
  });
}

function decodeOffset(key: Buffer, value: Buffer | null): GroupRecord {
  const { group: groupId, topic, partition } = decodeKey(offsetCommitKey, key);
  const base = { kind: "offset", groupId, topic, partitionIndex: partition } as const;
  if (value === null) return { ...base, value: null };
  const decoded = decodeValue(extendedOffsetValue, value);
  const expireMs =
    decoded.expireTimestamp === -1n ? decoded.taggedExpireTimestamp : decoded.expireTimestamp;
  return {
    ...base,
    value: {
      offset: decoded.offset,
      leaderEpoch: decoded.leaderEpoch,
      metadata: decoded.metadata,
      commitTimestampMs: decoded.commitTimestamp,
      expireTimestampMs: expireMs === -1n ? null : expireMs,
      topicId: decoded.topicId,
    },
  };
}

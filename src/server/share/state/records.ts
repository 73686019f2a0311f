import type { Infer } from "../../../protocol/codec/schema.ts";
import { KafkaError, ProtocolError } from "../../../protocol/errors/kafka-error.ts";
import {
  shareSnapshotKey,
  shareSnapshotValue,
  shareUpdateKey,
  shareUpdateValue,
} from "../../../protocol/messages/internal/share-state.ts";
import type { KeyValue } from "../../coordinator/core.ts";
import {
  decodeKey,
  decodeValue,
  encodeKey,
  encodeValue,
  keyTypeOf,
} from "../../coordinator/versioned-record.ts";
import type { SharePartitionKey } from "../contract.ts";

/** The whole state of a share partition. */
export type Snapshot = Infer<typeof shareSnapshotValue>;
/** A change to the state of a share partition. */
export type Update = Infer<typeof shareUpdateValue>;

/** A record of __share_group_state. */
export type StateRecord = { readonly key: SharePartitionKey } & (
  | { readonly kind: "snapshot"; readonly value: Snapshot }
  | { readonly kind: "update"; readonly value: Update }
  | { readonly kind: "tombstone" }
);

const SNAPSHOT_TYPE = 0;
const UPDATE_TYPE = 1;

export function encodeStateRecord(record: StateRecord): KeyValue {
  const { groupId, topicId, partitionIndex } = record.key;
  const key = { groupId, topicId, partition: partitionIndex };
  if (record.kind === "update") {
    return {
      key: encodeKey(UPDATE_TYPE, shareUpdateKey, key),
      value: encodeValue(0, shareUpdateValue, record.value),
    };
  }
  return {
    key: encodeKey(SNAPSHOT_TYPE, shareSnapshotKey, key),
    value: record.kind === "snapshot" ? encodeValue(0, shareSnapshotValue, record.value) : null,
  };
}

/**
 * Decodes a __share_group_state record. Returns null for an unknown key type, and throws KafkaError
 * CORRUPT_MESSAGE if the record is malformed.
 */
export function decodeStateRecord(keyBytes: Buffer, value: Buffer | null): StateRecord | null {
  const type = keyTypeOf(keyBytes);
  if (type !== SNAPSHOT_TYPE && type !== UPDATE_TYPE) return null;
  try {
    // Both types of key have the same fields.
    const { groupId, topicId, partition } = decodeKey(shareSnapshotKey, keyBytes);
    const key = { groupId, topicId, partitionIndex: partition };
    if (value === null) return { kind: "tombstone", key };
    return type === SNAPSHOT_TYPE
      ? { kind: "snapshot", key, value: decodeValue(shareSnapshotValue, value) }
      : { kind: "update", key, value: decodeValue(shareUpdateValue, value) };
  } catch (cause) {
    if (!(cause instanceof ProtocolError)) throw cause;
    throw new KafkaError("CORRUPT_MESSAGE", `Malformed share state record: ${cause.message}`, {
      cause,
    });
  }
}

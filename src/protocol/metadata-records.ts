import {
  registerBrokerRecord,
  unregisterBrokerRecord,
  fenceBrokerRecord,
  unfenceBrokerRecord,
  brokerRegistrationChangeRecord,
  registerControllerRecord,
} from "./messages/metadata/brokers.ts";
import {
  noOpRecord,
  zkMigrationStateRecord,
  beginTransactionRecord,
  endTransactionRecord,
  abortTransactionRecord,
} from "./messages/metadata/log.ts";
import {
  delegationTokenRecord,
  userScramCredentialRecord,
  accessControlEntryRecord,
  removeAccessControlEntryRecord,
  removeUserScramCredentialRecord,
  removeDelegationTokenRecord,
} from "./messages/metadata/security.ts";
import {
  configRecord,
  featureLevelRecord,
  clientQuotaRecord,
  producerIdsRecord,
} from "./messages/metadata/configs.ts";
import {
  topicRecord,
  partitionRecord,
  partitionChangeRecord,
  removeTopicRecord,
  clearElrRecord,
} from "./messages/metadata/topics.ts";
import { must } from "../base/assert.ts";
import { codecFor, joined } from "./codec/codec.ts";
import { ProtocolError } from "./errors/kafka-error.ts";
import { Reader } from "./codec/reader.ts";
import type { Encodable, Infer, Message } from "./codec/schema.ts";
import { Writer } from "./codec/writer.ts";

/** The schema of every metadata log record, keyed by its name without the "Record" suffix. */
export const METADATA_RECORDS = {
  registerBroker: registerBrokerRecord,
  unregisterBroker: unregisterBrokerRecord,
  topic: topicRecord,
  partition: partitionRecord,
  config: configRecord,
  partitionChange: partitionChangeRecord,
  fenceBroker: fenceBrokerRecord,
  unfenceBroker: unfenceBrokerRecord,
  removeTopic: removeTopicRecord,
  delegationToken: delegationTokenRecord,
  userScramCredential: userScramCredentialRecord,
  featureLevel: featureLevelRecord,
  clientQuota: clientQuotaRecord,
  producerIds: producerIdsRecord,
  brokerRegistrationChange: brokerRegistrationChangeRecord,
  accessControlEntry: accessControlEntryRecord,
  removeAccessControlEntry: removeAccessControlEntryRecord,
  noOp: noOpRecord,
  zkMigrationState: zkMigrationStateRecord,
  removeUserScramCredential: removeUserScramCredentialRecord,
  beginTransaction: beginTransactionRecord,
  endTransaction: endTransactionRecord,
  abortTransaction: abortTransactionRecord,
  removeDelegationToken: removeDelegationTokenRecord,
  registerController: registerControllerRecord,
  clearElr: clearElrRecord,
} as const;

type Records = typeof METADATA_RECORDS;

/** The name of a metadata record type, such as "topic" or "partitionChange". */
export type MetadataRecordKind = keyof Records;

/** A decoded metadata record, as a union discriminated by `kind`. */
export type MetadataRecord = {
  readonly [K in MetadataRecordKind]: { readonly kind: K; readonly record: Infer<Records[K]> };
}[MetadataRecordKind];

/**
 * Version of Kafka's framing for metadata records. Each record starts with this, then its type,
 * then its own version.
 */
const FRAME_VERSION = 1;

const kindByKey = new Map<number, MetadataRecordKind>(
  Object.entries(METADATA_RECORDS).map(([kind, { apiKey }]) => [
    must(apiKey, "a metadata record schema has a record type"),
    kind as MetadataRecordKind,
  ]),
);

/** Encodes a metadata record in the given version, framed as the value of a metadata log record. */
export function encodeMetadataRecord<K extends MetadataRecordKind>(
  kind: K,
  version: number,
  record: Encodable<Records[K]>,
): Buffer {
  const message: Message = METADATA_RECORDS[kind];
  const writer = new Writer();
  writer.uvarint(FRAME_VERSION);
  writer.uvarint(must(message.apiKey, "a metadata record schema has a record type"));
  writer.uvarint(version);
  codecFor(message, version).encodeTo(writer, record);
  return joined(writer.finish());
}

/**
 * Decodes the value of a metadata log record. Throws ProtocolError if it is malformed or its type
 * is unknown.
 */
export function decodeMetadataRecord(bytes: Buffer): MetadataRecord {
  const reader = new Reader(bytes, "metadata record");
  const { kind, version } = readFrame(reader);
  const message: Message = METADATA_RECORDS[kind];
  const record = codecFor(message, version).decode(bytes, reader.position);
  return { kind, record } as MetadataRecord;
}

function readFrame(reader: Reader): { kind: MetadataRecordKind; version: number } {
  const frameVersion = reader.uvarint();
  const apiKey = reader.uvarint();
  const version = reader.uvarint();
  const kind = kindByKey.get(apiKey);
  if (frameVersion !== FRAME_VERSION || kind === undefined) {
    throw new ProtocolError(
      "unsupported-version",
      `Unsupported metadata record: frame version ${frameVersion}, record type ${apiKey}`,
    );
  }
  return { kind, version };
}

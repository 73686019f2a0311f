import {
  decodeMetadataRecord,
  encodeMetadataRecord,
  type METADATA_RECORDS,
  type MetadataRecordKind,
} from "../../../protocol/metadata-records.ts";
import { errorCode, errorMessage, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { VoterChange } from "../../../raft/core/voters.ts";
import type { Encodable } from "../../../protocol/codec/schema.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import { ImageBuilder } from "../../metadata/image-builder.ts";

/**
 * The result of a controller operation: the records to append to the metadata log, and the response
 * to send once they are committed. Operations are pure functions of the request and the latest
 * image, which includes uncommitted records.
 */
export interface ControllerResult<A> {
  /**
   * Encoded metadata records to append, as one atomic batch if they fit. Empty if nothing changes.
   */
  readonly records: readonly Buffer[];
  readonly response: A;
  /** A change to the Raft voter set, appended instead of metadata records. */
  readonly voterChange?: VoterChange;
  /**
   * If true and there are no records, respond without waiting for earlier records to commit. Used
   * for reads and heartbeats.
   */
  readonly respondsImmediately?: boolean;
  /** For an immediate response, the committed offset that the requesting broker has to apply. */
  readonly offsetToApply?: number;
}

/** The error name and message for one item of a request, such as one topic (Kafka's ApiError). */
export interface ApiError {
  readonly name: ErrorName;
  readonly message: string;
}

/** Max records that one request may generate (Kafka's QuorumController.MAX_RECORDS_PER_USER_OP). */
export const MAX_RECORDS_PER_REQUEST = 10_000;

/** The metadata.version feature level whose records this controller writes: 4.3-IV0. */
export const METADATA_VERSION = 30;

/**
 * The kraft.version feature level. At level 1, voters are identified by node id and directory id
 * (KIP-853).
 */
export const KRAFT_VERSION = 1;

/**
 * The share.version feature level of a new cluster. Kafka starts with it from metadata.version 4.4-IV0
 * on, but the level does not depend on that version.
 */
export const SHARE_VERSION = 2;

/**
 * The version in which each record type is written at METADATA_VERSION. Unlisted types use version
 * 0.
 */
const RECORD_VERSIONS: Partial<Record<MetadataRecordKind, number>> = {
  registerBroker: 4,
  partition: 2,
  partitionChange: 2,
};

/**
 * The features and level ranges that this software supports, as reported in registrations and
 * ApiVersions.
 */
export const SUPPORTED_FEATURES = [
  // A single level: only the record versions above are read and written.
  { name: "metadata.version", minVersion: METADATA_VERSION, maxVersion: METADATA_VERSION },
  { name: "kraft.version", minVersion: 0, maxVersion: KRAFT_VERSION },
  { name: "eligible.leader.replicas.version", minVersion: 0, maxVersion: 1 },
  { name: "transaction.version", minVersion: 0, maxVersion: 2 },
  { name: "group.version", minVersion: 0, maxVersion: 1 },
  { name: "share.version", minVersion: 0, maxVersion: SHARE_VERSION },
] as const;

/** Encodes a metadata record in the version that METADATA_VERSION requires. */
export function metadataRecord<K extends MetadataRecordKind>(
  kind: K,
  record: Encodable<(typeof METADATA_RECORDS)[K]>,
): Buffer {
  return encodeMetadataRecord(kind, RECORD_VERSIONS[kind] ?? 0, record);
}

/** Returns the `errorCode` and `errorMessage` fields of a response. Without an error they mean success. */
export function errorFields(error: ApiError | null = null) {
  return { errorCode: errorCode(error?.name ?? "NONE"), errorMessage: error?.message ?? null };
}

/** Creates an ApiError, by default with Kafka's standard message for the error. */
export function apiError(name: ErrorName, message = errorMessage(name)): ApiError {
  return { name, message };
}

/**
 * Runs several operations in sequence and concatenates their records. Each sees an image that
 * includes the records of the earlier ones.
 */
export function chainOperations(
  image: MetadataImage,
  ...operations: ((image: MetadataImage) => readonly Buffer[])[]
): Buffer[] {
  const records: Buffer[] = [];
  let current = image;
  for (const [index, decide] of operations.entries()) {
    const decided = decide(current);
    records.push(...decided);
    const isLast = index === operations.length - 1;
    if (decided.length === 0 || isLast) continue;
    const builder = new ImageBuilder(current);
    for (const record of decided) builder.replay(decodeMetadataRecord(record));
    current = builder.build().image;
  }
  return records;
}

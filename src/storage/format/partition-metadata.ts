import { isUuid, type Uuid } from "../../base/ids.ts";
import { CorruptFileError } from "./checkpoint.ts";

/**
 * Encodes `partition.metadata`, which records the topic id of a partition directory. As in Kafka,
 * there is no trailing newline.
 */
export function encodePartitionMetadata(topicId: Uuid): Buffer {
  return Buffer.from(`version: 0\ntopic_id: ${topicId}`, "utf8");
}

/** Decodes the topic id from `partition.metadata`. Throws CorruptFileError. */
export function decodePartitionMetadata(bytes: Buffer): Uuid {
  const match = /^version: 0\ntopic_id: ([A-Za-z0-9_-]{22})\n?$/.exec(bytes.toString("utf8"));
  const topicId = match?.[1] ?? "";
  if (!isUuid(topicId)) throw new CorruptFileError("no valid topic id found");
  return topicId;
}

/**
 * Whether `bytes` is this topic's `partition.metadata` with at most one flipped bit (zero flips
 * covers an earlier misread). Two topic ids differ in about sixty bits, so such a file cannot
 * belong to another topic. Treating it as a stray would make the broker lead the partition with an
 * empty log.
 */
export function isMetadataWithinOneBit(topicId: Uuid, bytes: Buffer): boolean {
  const expected = encodePartitionMetadata(topicId);
  if (bytes.length !== expected.length) return false;
  const differing = expected.map((byte, index) => byte ^ bytes.readUInt8(index)).filter(Boolean);
  const [only = 0] = differing;
  return differing.length <= 1 && (only & (only - 1)) === 0;
}

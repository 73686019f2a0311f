import { must } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import { metadataRecord } from "./core/controller.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { activeBrokers, directoriesFor } from "./core/placement.ts";

/** The replica list of each new partition, in partition order. */
export type Assignment = readonly (readonly number[])[];

const MANUAL = "The manual partition assignment includes";

/**
 * Validates the manual replica assignment of one new partition. It must have `replicationFactor`
 * replicas, like the preceding partitions, and at least one active broker. Returns Kafka's error
 * message, or null if it is valid.
 */
export function validateAssignment(
  image: MetadataImage,
  partitionIndex: number,
  brokerIds: readonly number[],
  replicationFactor = 0,
): string | null {
  const problem = validateReplicas(image, brokerIds);
  if (problem !== null) return problem;
  if (brokerIds.length !== replicationFactor) {
    return (
      `${MANUAL} a partition with ${brokerIds.length} replica(s), but this is not consistent with ` +
      `previous partitions, which have ${replicationFactor} replica(s).`
    );
  }
  const active = new Set(activeBrokers(image).map(({ brokerId }) => brokerId));
  if (brokerIds.some((brokerId) => active.has(brokerId))) return null;
  return (
    `All brokers specified in the manual partition assignment for partition ${partitionIndex} ` +
    "are fenced or in controlled shutdown."
  );
}

/**
 * Validates that a replica list is not empty and names distinct, registered brokers. Returns
 * Kafka's error message, or null if it is valid.
 */
export function validateReplicas(
  image: MetadataImage,
  brokerIds: readonly number[],
): string | null {
  if (brokerIds.length === 0) return `${MANUAL} an empty replica list.`;
  const sorted = [...brokerIds].sort((a, b) => a - b);
  for (const [index, brokerId] of sorted.entries()) {
    if (!image.brokers.has(brokerId)) {
      return `${MANUAL} broker ${brokerId}, but no such broker is registered.`;
    }
    if (sorted[index - 1] === brokerId) return `${MANUAL} the broker ${brokerId} more than once.`;
  }
  return null;
}

/**
 * Returns the PartitionRecords for new partitions, numbered from `firstPartitionIndex`. Each
 * partition must have a replica on an active broker.
 */
export function newPartitionRecords(
  image: MetadataImage,
  topicId: Uuid,
  assignment: Assignment,
  firstPartitionIndex: number,
): Buffer[] {
  const active = new Set(activeBrokers(image).map(({ brokerId }) => brokerId));
  return assignment.map((replicas, index) => {
    const isr = replicas.filter((brokerId) => active.has(brokerId));
    return metadataRecord("partition", {
      partitionId: firstPartitionIndex + index,
      topicId,
      replicas,
      isr,
      removingReplicas: [],
      addingReplicas: [],
      leader: must(isr[0], "new partition must have a replica on an active broker"),
      leaderEpoch: 0,
      partitionEpoch: 0,
      directories: directoriesFor(image, replicas),
    });
  });
}

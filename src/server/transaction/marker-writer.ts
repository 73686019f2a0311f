import type { Clock } from "../../base/clock.ts";
import { errorCode, type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { buildMarkerBatch } from "../../protocol/records/marker-batch.ts";
import type { ReplicaManager } from "../../replica/manager.ts";
import { AckGroup } from "../../replica/partition/delayed.ts";
import type { LeaderPartition } from "../../replica/partition/leader-partition.ts";
import { toKafkaError } from "../../replica/partition/errors.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/topic-names.ts";
import type { CompleteOffsetTransaction, TransactionMarker, TransactionPeer } from "./contract.ts";

export interface MarkerWriterDependencies {
  readonly clock: Pick<Clock, "wallMs">;
  readonly replicas: Pick<ReplicaManager, "find" | "topicByName" | "waitForAcks">;
  readonly completeOffsetTransaction: CompleteOffsetTransaction;
}

/** How long a marker waits for its acknowledgement before it fails with REQUEST_TIMED_OUT. */
export const MARKER_TIMEOUT_MS = 10_000;
/**
 * Max markers that one request appends, because each takes far more memory than its four bytes in
 * the request. The others get a retriable error.
 */
export const MAX_MARKERS_PER_REQUEST = 10_000;

/**
 * Creates the partition leader's side of WriteTxnMarkers. Each partition succeeds or fails on its own,
 * and succeeds under the same rules as a Produce with acks=all. All markers are appended, or queued
 * in the group coordinator, before the function returns, so requests take effect in call order.
 */
export function markerWriter(
  dependencies: MarkerWriterDependencies,
): TransactionPeer["writeTxnMarkers"] {
  const { replicas } = dependencies;
  return async (request) => {
    const writes: Promise<void>[] = [];
    const markers = request.markers.map(({ producerId, topics, transactionResult, ...fields }) => {
      const marker: TransactionMarker = {
        // No cluster allocates an id beyond 2^53, so it is as invalid as a negative one.
        producerId: typeof producerId === "bigint" ? -1 : producerId,
        isCommit: transactionResult,
        ...fields,
      };
      const write = (topic: string, partitionIndex: number) => {
        const partition = replicas.find(replicas.topicByName(topic), partitionIndex, false);
        if (typeof partition === "string") return resultOf(partitionIndex, partition);
        if (writes.length === MAX_MARKERS_PER_REQUEST) {
          return resultOf(partitionIndex, "THROTTLING_QUOTA_EXCEEDED");
        }
        const result = resultOf(partitionIndex, "NONE");
        writes.push(
          writeMarker(dependencies, partition, marker).catch((error: unknown) => {
            result.errorCode = toKafkaError(error).code;
          }),
        );
        return result;
      };
      return {
        producerId,
        topics: topics.map(({ name, partitionIndexes }) => ({
          name,
          partitions: partitionIndexes.map((partitionIndex) => write(name, partitionIndex)),
        })),
      };
    });
    await Promise.all(writes);
    return { markers };
  };
}

function resultOf(partitionIndex: number, error: ErrorName) {
  return { partitionIndex, errorCode: errorCode(error) };
}

async function writeMarker(
  { clock, replicas, completeOffsetTransaction }: MarkerWriterDependencies,
  partition: LeaderPartition,
  marker: TransactionMarker,
): Promise<void> {
  if (marker.producerId < 0 || marker.producerEpoch < 0) throw new KafkaError("INVALID_REQUEST");
  if (partition.topic === GROUP_METADATA_TOPIC) {
    await completeOffsetTransaction(partition.partitionIndex, marker);
    return;
  }
  const { lastOffset } = partition.append(buildMarkerBatch(marker, clock.wallMs()), {
    requiredAcks: -1,
    origin: "coordinator",
    transactionVersion: marker.transactionVersion,
  });
  const acks = new AckGroup();
  const ack = acks.add(partition, lastOffset + 1, -1);
  await replicas.waitForAcks(acks, MARKER_TIMEOUT_MS);
  if (ack.rejection !== null) throw ack.rejection;
}

import { must } from "../../../../src/base/assert.ts";
import {
  batchProducerId,
  batchSizeBytes,
  isControl,
  isTransactional,
} from "../../../../src/protocol/records/batch.ts";
import { readEndMarker } from "../../../../src/storage/format/end-marker.ts";
import type { TopicPartition } from "../../../../src/sim/clients/cluster-client.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import { decodeRecords } from "../data/committed-log.ts";
import { readBelow } from "../data/final-logs.ts";

/** A record of a final log. One without a transaction counts as `committed`. */
export interface StoredRecord {
  readonly offset: number;
  readonly key: string;
  state: "committed" | "aborted" | "open";
}

/** The final log of a partition: its bytes for the audit, and its records as decoded without the audit. */
export interface StoredLog {
  readonly partition: TopicPartition;
  readonly topicId: string;
  readonly logStartOffset: number;
  readonly endOffset: number;
  readonly bytes: Buffer;
  /** By offset, in ascending order. Markers are left out. */
  readonly records: ReadonlyMap<number, StoredRecord>;
}

/** Reads the committed records from the leader of a partition that is in sync. */
export async function readStoredLog(
  world: ClusterWorld,
  partition: TopicPartition,
): Promise<StoredLog> {
  const leader = must(world.partitionLeader(partition), "the partition has a leader");
  const replica = must(world.replica(leader, partition), "the leader has the partition");
  const topic = must(world.reference.image.topicsByName.get(partition.topic), "the topic exists");
  const { offset, endOffset, bytes } = await readBelow(world, replica, replica.highWatermark);
  const records = new Map(recordsOf(bytes).map((record) => [record.offset, record]));
  return { partition, topicId: topic.topicId, logStartOffset: offset, endOffset, bytes, records };
}

function recordsOf(bytes: Buffer): StoredRecord[] {
  const records: StoredRecord[] = [];
  const open = new Map<number, StoredRecord[]>();
  for (let at = 0; at < bytes.length; at += batchSizeBytes(bytes, at)) {
    const batch = bytes.subarray(at, at + batchSizeBytes(bytes, at));
    const producerId = batchProducerId(batch);
    if (isControl(batch)) {
      const state = readEndMarker(batch, 0)?.isAbort === true ? "aborted" : "committed";
      for (const record of open.get(producerId) ?? []) record.state = state;
      open.delete(producerId);
      continue;
    }
    const state = isTransactional(batch) ? "open" : "committed";
    const added = decodeRecords(batch).map(({ offset, key }): StoredRecord => ({
      offset,
      key: key ?? "",
      state,
    }));
    records.push(...added);
    if (state === "open") open.set(producerId, [...(open.get(producerId) ?? []), ...added]);
  }
  return records;
}

import type { Clock } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import { RpcError } from "../../base/rpc.ts";
import type { ReplicaManager } from "../../replica/manager.ts";
import type { HighWatermarks } from "../../replica/partition/high-watermarks-rpc.ts";
import type { TopicIdPartition } from "../../replica/partition/log-ends.ts";
import { ProtobufError } from "../../rpc/protobuf.ts";
import type { MetadataImage, PartitionImage } from "../metadata/image.ts";
import { activeBrokers } from "../metadata/image-queries.ts";
import type { NodePeers } from "./node-peers.ts";

export interface HighWatermarkParts {
  readonly nodeId: number;
  readonly clock: Pick<Clock, "after">;
  readonly replicas: Pick<ReplicaManager, "latestOffset">;
  /** Null in a single-node cluster. */
  readonly peers: Pick<NodePeers, "fetchHighWatermarks"> | null;
}

/** `fetchHighWatermarks`, bound to the parts of one broker. */
export type FetchHighWatermarks = (
  image: MetadataImage,
  partitions: ReadonlyMap<PartitionImage, Uuid>,
) => Promise<ReadonlyMap<PartitionImage, number>>;

/** Max partitions per request, so that neither broker blocks its event loop for long. */
export const MAX_REQUEST_PARTITIONS = 1_000;

/** How long a scrape waits for a leader's response. Scrapers usually give up after 5 to 10 seconds. */
export const LEADER_TIMEOUT_MS = 1_000;

interface Wanted extends TopicIdPartition {
  readonly state: PartitionImage;
}

/**
 * Asks the leaders for the high watermarks of `partitions`, which maps partitions of `image` to their
 * topic ids. The result lacks the partitions whose leader is missing or does not respond in time.
 */
export async function fetchHighWatermarks(
  parts: HighWatermarkParts,
  image: MetadataImage,
  partitions: ReadonlyMap<PartitionImage, Uuid>,
): Promise<ReadonlyMap<PartitionImage, number>> {
  const byLeader = new Map<number, Wanted[]>();
  for (const [state, topicId] of partitions) {
    const wanted = byLeader.get(state.leader) ?? [];
    byLeader.set(state.leader, wanted);
    wanted.push({ topicId, partitionIndex: state.partitionIndex, state });
  }
  const found = new Map<PartitionImage, number>();
  const fetchAll = async ([leader, wanted]: [number, Wanted[]]): Promise<void> => {
    for (let start = 0; start < wanted.length; start += MAX_REQUEST_PARTITIONS) {
      const request = wanted.slice(start, start + MAX_REQUEST_PARTITIONS);
      const offsets = await fetchFrom(parts, image, leader, request);
      if (offsets === null) return;
      for (const [index, { state }] of request.entries()) {
        const offset = offsets[index] ?? null;
        if (offset !== null) found.set(state, offset);
      }
    }
  };
  await Promise.all([...byLeader].map(fetchAll));
  return found;
}

/** Resolves to null if the leader is not available, or is of a version without this request. */
async function fetchFrom(
  { nodeId, clock, replicas, peers }: HighWatermarkParts,
  image: MetadataImage,
  leader: number,
  request: readonly TopicIdPartition[],
): Promise<HighWatermarks | null> {
  if (leader === nodeId) return request.map((partition) => replicas.latestOffset(partition));
  const broker = activeBrokers(image).find(({ brokerId }) => brokerId === leader);
  if (peers === null || broker === undefined) return null;
  const timeout = new AbortController();
  const timer = clock.after(LEADER_TIMEOUT_MS, () => timeout.abort());
  try {
    return await peers.fetchHighWatermarks(broker, request, timeout.signal);
  } catch (error) {
    if (error instanceof RpcError || error instanceof ProtobufError) return null;
    throw error;
  } finally {
    timer.cancel();
  }
}

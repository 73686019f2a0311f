import { readMetrics } from "../../../../client/metrics.ts";
import type { PartitionView } from "../../../../server/process/parent.ts";
import type { PartitionStatus } from "../../../control/api/types.ts";
import type { SupervisedNode } from "../../nodes/node.ts";

/** How long to wait for a node's offsets. */
const TIMEOUT_MS = 2_000;
const UNSYNCED_BYTES = "holdfast_partition_acked_unsynced_bytes";
const SAMPLE = /^\w+\{topic="([^"]*)",partition="(\d+)"\} (\S+)$/gm;

/** Adds to each partition the values that only its replicas know. */
export async function partitionStatusesOf(
  partitions: readonly PartitionView[],
  nodes: readonly SupervisedNode[],
): Promise<readonly PartitionStatus[]> {
  const brokers = nodes.filter((node) => node.isBroker && node.state === "running");
  const reports = new Map(
    await Promise.all(
      brokers.map(async (node) => [node.id, await reportOf(node, partitions)] as const),
    ),
  );
  return partitions.map((view) => {
    const logs = view.replicas.map((node) => {
      const {
        logEndOffset = null,
        highWatermark = null,
        fsyncedOffset = null,
      } = reports.get(node)?.offsets.get(view) ?? {};
      return { node, logEndOffset, highWatermark, fsyncedOffset };
    });
    const leader = view.leader === null ? undefined : reports.get(view.leader);
    return {
      ...view,
      highWatermark: leader?.offsets.get(view)?.highWatermark ?? null,
      unsyncedBytes: leader?.unsyncedBytes.get(`${view.topic}-${view.partition}`) ?? null,
      logs,
    };
  });
}

/** Reads what one broker knows about its replicas of the partitions. */
async function reportOf(node: SupervisedNode, partitions: readonly PartitionView[]) {
  const hosted = partitions.filter(({ replicas }) => replicas.includes(node.id));
  const [offsets, metrics] = await Promise.all([node.replicas(hosted, TIMEOUT_MS), scrape(node)]);
  return {
    offsets: new Map(hosted.map((view, index) => [view, offsets?.[index]])),
    unsyncedBytes: new Map(
      Array.from(metrics.matchAll(SAMPLE), ([, topic, partition, bytes]) => [
        `${topic}-${partition}`,
        Number(bytes),
      ]),
    ),
  };
}

/** Returns a node's samples of `UNSYNCED_BYTES`, or an empty text if it does not respond. It may be killed at any time. */
async function scrape(node: SupervisedNode): Promise<string> {
  if (node.state !== "running" || node.info.adminUrl === "") return "";
  return await readMetrics(node.info.adminUrl, UNSYNCED_BYTES).catch(() => "");
}

import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import type { PartitionView } from "../../../server/process/parent.ts";
import type { PartitionStatus } from "../../control/api/types.ts";
import type { SupervisedNode } from "../nodes/node.ts";

// From Node 22 on, an `import` of node:http also loads undici, which would delay the cluster's start.
const { get } = process.getBuiltinModule("node:http");

/** How long to wait for a node's metrics. */
const TIMEOUT_MS = 2_000;
const HIGH_WATERMARK = "holdfast_partition_high_watermark";
const SAMPLE = /^(\w+)\{topic="([^"]*)",partition="(\d+)"\} (\S+)$/gm;

/** Adds to each partition the values that only its leader knows. */
export async function withLeaderMetrics(
  partitions: readonly PartitionView[],
  nodes: readonly SupervisedNode[],
): Promise<readonly PartitionStatus[]> {
  const samples = new Map<string, number>();
  const brokers = nodes.filter((node) => node.isBroker && node.state === "running");
  await Promise.all(
    brokers.map(async (node) => {
      const led = partitions.filter(({ leader }) => leader === node.id);
      for (const { topic, partition, offset } of (await node.highWatermarks?.(led)) ?? [])
        samples.set(`${node.id} ${HIGH_WATERMARK} ${topic} ${partition}`, offset);
      for (const [, name, topic, partition, value] of (await scrape(node)).matchAll(SAMPLE)) {
        samples.set(`${node.id} ${name} ${topic} ${partition}`, Number(value));
      }
    }),
  );
  return partitions.map((view) => {
    const sample = (name: string): number | null =>
      samples.get(`${String(view.leader)} ${name} ${view.topic} ${view.partition}`) ?? null;
    return {
      ...view,
      highWatermark: sample(HIGH_WATERMARK),
      unsyncedBytes: sample("holdfast_partition_acked_unsynced_bytes"),
    };
  });
}

/** Returns a node's metrics, or an empty text if it does not respond. It may be killed at any time. */
async function scrape(node: SupervisedNode): Promise<string> {
  if (node.info.adminUrl === "") return "";
  const options = { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) };
  const url = `${node.info.adminUrl}/metrics?prefix=holdfast_partition_`;
  const request = get(url, options).on("error", () => undefined);
  try {
    // `once` does not know the event's type.
    const [response] = (await once(request, "response")) as [IncomingMessage];
    return await text(response);
  } catch {
    return "";
  }
}

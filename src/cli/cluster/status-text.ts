import type { BlockedLink } from "../../cluster/local-nodes.ts";
import type { ClusterStatus, NodeStatus, PartitionStatus } from "../../cluster/status.ts";

/** A topic with more partitions than this is shown as one summary line. */
const MAX_ROWS_PER_TOPIC = 12;

const HEADINGS = ["partition", "leader", "ISR", "ELR", "high watermark", "unsynced on leader"];

/**
 * Formats the output of the `status` command: a table of nodes, the network partitions, and a table
 * of topic partitions.
 */
export function statusText(
  { nodes, partitions }: ClusterStatus,
  {
    addressOf,
    blockedLinks,
  }: {
    readonly addressOf: (nodeId: number) => string;
    readonly blockedLinks: readonly BlockedLink[];
  },
): string {
  const nodeRows = nodes.map((node) => [
    ...[`node ${node.nodeId}`, addressOf(node.nodeId)],
    ...[node.pid === null ? "" : `pid ${node.pid}`, nodeText(node)],
  ]);
  const rows: string[][] = [];
  const summaries: string[] = [];
  for (const [topic, topicPartitions] of byTopic(partitions)) {
    if (topicPartitions.length > MAX_ROWS_PER_TOPIC) {
      summaries.push(summaryText(topic, topicPartitions));
    } else {
      rows.push(...topicPartitions.map(rowOf));
    }
  }
  return [
    ...table(nodeRows),
    ...blockedLinks.map(
      ({ from, to }) => `network partition: traffic from node ${from} to node ${to} is blocked`,
    ),
    ...(rows.length > 0 ? ["", ...table([HEADINGS, ...rows])] : []),
    ...(summaries.length > 0 ? ["", ...summaries] : []),
  ].join("\n");
}

function nodeText({ state, isActiveController }: NodeStatus): string {
  return isActiveController ? `${state}, active controller` : state;
}

function byTopic(partitions: readonly PartitionStatus[]): Map<string, PartitionStatus[]> {
  const topics = new Map<string, PartitionStatus[]>();
  for (const partition of partitions) {
    const others = topics.get(partition.topic);
    if (others === undefined) topics.set(partition.topic, [partition]);
    else others.push(partition);
  }
  return topics;
}

function rowOf(partition: PartitionStatus): string[] {
  const { topic, partitionIndex, leaderId, isr, elr, highWatermark, unsyncedBytes } = partition;
  return [
    `${topic}-${partitionIndex}`,
    leaderId === -1 ? "none" : String(leaderId),
    isr.join(",") || "none",
    elr.join(",") || "-",
    String(highWatermark ?? "?"),
    unsyncedBytes === null ? "?" : `${unsyncedBytes} bytes`,
  ];
}

function summaryText(topic: string, partitions: readonly PartitionStatus[]): string {
  const leaderless = partitions.filter(({ leaderId }) => leaderId === -1).length;
  const underReplicated = partitions.filter(
    ({ isr, replicas }) => isr.length < replicas.length,
  ).length;
  const unsynced = partitions.reduce((sum, { unsyncedBytes }) => sum + (unsyncedBytes ?? 0), 0);
  return (
    `${topic}: ${partitions.length} partitions, ${leaderless} offline, ${underReplicated} under-replicated, ` +
    `${unsynced} committed bytes not yet fsynced`
  );
}

/** Aligns the cells of `rows` in columns and returns one line per row. */
function table(rows: readonly (readonly string[])[]): string[] {
  const widths = (rows[0] ?? []).map((_, column) =>
    Math.max(...rows.map((row) => row[column]?.length ?? 0)),
  );
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join("  ")
      .trimEnd(),
  );
}

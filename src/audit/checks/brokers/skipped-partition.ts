// kafkajs splits a send() into one request for each leader, and a retry goes only to the brokers that have not acknowledged
// theirs. If a partition has moved to one that has, the send() resolves without its records (kafkajs#1303 and #1798).
import type { Evidence } from "../evidence/evidence.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { Fix } from "../results/cause.ts";

export const ONE_PARTITION_PER_SEND: Fix = {
  changes: ["one-partition-per-send"],
  library: "kafkajs",
};

/**
 * Returns the partitions that a client may have left out of a send(). The ledger does not show which requests belong to one
 * send(), and lacks those to a dead leader, so every partition of the client's topics counts if its leader has changed.
 */
export function skippablePartitionsOf(
  { clients, producers, logs, cluster }: Evidence,
  clientId: string | null,
): LogIndex[] {
  if (clientId === null || clients.libraryOf(clientId) !== "kafkajs") return [];
  const activities = producers.ofClient(clientId);
  // One sendBatch() can span topics.
  const partitionCount = activities.reduce((sum, { partitions }) => sum + partitions.size, 0);
  if (partitionCount < 2) return [];
  return activities.flatMap(({ topicId, firstSendMs }) =>
    logs.all.filter(
      (log) => log.topicId === topicId && cluster.hasLeaderChangedSince(log, firstSendMs),
    ),
  );
}

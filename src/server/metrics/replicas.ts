import type { TimeSlice } from "../../base/time-slice.ts";
import { type HostedPartition, OfflinePartition } from "../../replica/hosted-topic.ts";
import type { ReplicaManager } from "../../replica/manager.ts";
import { effectiveMinInsyncReplicas } from "../../replica/partition/high-watermark.ts";
import { LeaderPartition } from "../../replica/partition/leader-partition.ts";
import type { Log } from "../../storage/log/log.ts";
import type { LogManager } from "../../storage/manager/log-manager.ts";
import type { IsrChangeCounts } from "./partition-changes.ts";
import { type Column, type Labeled, labelText, type MetricsText } from "./text.ts";

export interface ReplicaMetricsParts {
  readonly logs: LogManager;
  readonly replicas: ReplicaManager;
  readonly isrChanges: Readonly<IsrChangeCounts>;
  /** `transaction.max.timeout.ms` */
  readonly maxTransactionTimeoutMs: number;
}

interface ReplicaRow extends Labeled {
  readonly log: Log;
}

interface LeaderRow extends ReplicaRow {
  readonly partition: LeaderPartition;
}

/** How far beyond the max timeout an open transaction counts as late, as in Kafka (KIP-664). */
const LATE_TRANSACTION_MARGIN_MS = 5 * 60_000;

const REPLICA_COLUMNS: readonly Column<ReplicaRow>[] = [
  [
    "kafka_log_log_size",
    "Total size of the replica's log segments, in bytes.",
    ({ log }) => log.sizeBytes,
  ],
  [
    "kafka_log_log_numlogsegments",
    "Number of segments in the replica's log.",
    ({ log }) => log.segmentBaseOffsets.length,
  ],
  [
    "kafka_log_log_logstartoffset",
    "Offset of the first record in the replica's log.",
    ({ log }) => log.logStartOffset,
  ],
  [
    "kafka_log_log_logendoffset",
    "Offset that the next record in the replica's log will get.",
    ({ log }) => log.logEndOffset,
  ],
];

const LEADER_COLUMNS: readonly Column<LeaderRow>[] = [
  [
    "kafka_cluster_partition_replicascount",
    "Number of replicas of the partition.",
    ({ partition }) => partition.isrSizes.replicationFactor,
  ],
  [
    "kafka_cluster_partition_underminisr",
    "1 if the ISR is smaller than min.insync.replicas, otherwise 0.",
    ({ partition }) => Number(spareInSyncReplicas(partition) < 0),
  ],
  [
    "kafka_cluster_partition_atminisr",
    "1 if the ISR size equals min.insync.replicas, otherwise 0.",
    ({ partition }) => Number(spareInSyncReplicas(partition) === 0),
  ],
  [
    "kafka_cluster_partition_laststableoffsetlag",
    "Number of committed offsets that open transactions hide from read_committed consumers.",
    ({ partition }) => partition.highWatermark - partition.lastStableOffset,
  ],
  [
    "holdfast_partition_high_watermark",
    "High watermark: the offset after the last committed record.",
    ({ partition }) => partition.highWatermark,
  ],
  [
    "holdfast_partition_acked_unsynced_bytes",
    "Committed bytes that the leader has not fsynced yet and would lose in a power loss.",
    ({ partition }) => partition.ackedUnsyncedBytes,
  ],
];

interface PartitionCounts {
  led: number;
  followed: number;
  offline: number;
  underReplicated: number;
  underMinIsr: number;
  atMinIsr: number;
}

/** Writes the metrics of each replica on this broker, and the replica manager's totals. */
export async function replicaMetrics(
  text: MetricsText,
  { logs, replicas, isrChanges, maxTransactionTimeoutMs }: ReplicaMetricsParts,
  slice: TimeSlice,
): Promise<void> {
  const counts = {
    led: 0,
    followed: 0,
    offline: 0,
    underReplicated: 0,
    underMinIsr: 0,
    atMinIsr: 0,
  };
  const rows: (ReplicaRow & { readonly partition: HostedPartition })[] = [];
  // Iterate over copies: a partition that is removed and added during a pause would appear twice.
  for (const { name: topic, partitions } of [...replicas.topics]) {
    for (const [partitionIndex, partition] of [...partitions]) {
      if (slice.isOver) await slice.next();
      count(counts, partition);
      const log = logs.log(topic, partitionIndex);
      if (log === undefined) continue;
      rows.push({ labels: labelText({ topic, partition: partitionIndex }), log, partition });
    }
  }
  const leaders = rows.filter((row): row is LeaderRow => row.partition instanceof LeaderPartition);
  await text.table(REPLICA_COLUMNS, rows, slice);
  await text.table(LEADER_COLUMNS, leaders, slice);
  writeCounts(text, counts);
  const lateAfterMs = maxTransactionTimeoutMs + LATE_TRANSACTION_MARGIN_MS;
  text.single(
    "kafka_server_replicamanager_partitionswithlatetransactionscount",
    "gauge",
    "Number of partitions led by this broker with a transaction that has had no write or marker for 5 minutes longer than transaction.max.timeout.ms.",
    leaders.filter(({ log }) => log.oldestTransactionIdleMs > lateAfterMs).length,
  );
  text.single(
    "kafka_server_replicamanager_isrshrinks_total",
    "counter",
    "Number of times that the ISR of a partition led by this broker has lost a replica.",
    isrChanges.shrinks,
  );
  text.single(
    "kafka_server_replicamanager_isrexpands_total",
    "counter",
    "Number of times that the ISR of a partition led by this broker has gained a replica.",
    isrChanges.expands,
  );
}

/** Returns how many replicas may leave the ISR before the leader rejects acks=all writes. */
function spareInSyncReplicas({ isrSizes }: LeaderPartition): number {
  const { committedIsrSize, minInsyncReplicas, replicationFactor } = isrSizes;
  return committedIsrSize - effectiveMinInsyncReplicas(minInsyncReplicas, replicationFactor);
}

function count(counts: PartitionCounts, partition: HostedPartition): void {
  if (partition instanceof OfflinePartition || partition.log.failure !== null) {
    counts.offline += 1;
  } else if (partition instanceof LeaderPartition) {
    const { committedIsrSize, replicationFactor } = partition.isrSizes;
    const spareCount = spareInSyncReplicas(partition);
    counts.led += 1;
    if (committedIsrSize < replicationFactor) counts.underReplicated += 1;
    if (spareCount < 0) counts.underMinIsr += 1;
    if (spareCount === 0) counts.atMinIsr += 1;
  } else {
    counts.followed += 1;
  }
}

function writeCounts(text: MetricsText, counts: PartitionCounts): void {
  const gauges: readonly (readonly [string, string, number])[] = [
    [
      "partitioncount",
      "Number of partitions on this broker.",
      counts.led + counts.followed + counts.offline,
    ],
    ["leadercount", "Number of partitions that this broker leads.", counts.led],
    [
      "offlinereplicacount",
      "Number of replicas on this broker whose log is offline.",
      counts.offline,
    ],
    [
      "underreplicatedpartitions",
      "Number of partitions led by this broker whose ISR is smaller than the replica set.",
      counts.underReplicated,
    ],
    [
      "underminisrpartitioncount",
      "Number of partitions led by this broker whose ISR is smaller than min.insync.replicas.",
      counts.underMinIsr,
    ],
    [
      "atminisrpartitioncount",
      "Number of partitions led by this broker whose ISR size equals min.insync.replicas.",
      counts.atMinIsr,
    ],
  ];
  for (const [name, help, value] of gauges) {
    text.single(`kafka_server_replicamanager_${name}`, "gauge", help, value);
  }
}

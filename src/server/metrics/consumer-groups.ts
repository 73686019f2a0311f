import type { Uuid } from "../../base/ids.ts";
import type { TimeSlice } from "../../base/time-slice.ts";
import type { GroupCoordinator } from "../group/coordinator.ts";
import type { MetadataManager } from "../lifecycle/metadata-manager.ts";
import type { PartitionImage } from "../metadata/image.ts";
import { fetchHighWatermarks, type HighWatermarkParts } from "../peers/high-watermarks.ts";
import { type Column, type Labeled, labelText, type MetricsText } from "./text.ts";

export interface ConsumerGroupMetricsParts extends HighWatermarkParts {
  readonly metadata: Pick<MetadataManager, "image">;
  readonly groups: Pick<GroupCoordinator, "listProgress">;
}

/** A group's committed offset for one partition. */
interface OffsetRow extends Labeled {
  readonly state: PartitionImage;
  readonly offset: number;
}

/** A group's committed offsets for one topic. */
interface TopicRow extends Labeled {
  readonly offsets: readonly OffsetRow[];
}

const GROUP_COLUMNS: readonly Column<Labeled & { readonly memberCount: number }>[] = [
  ["kafka_consumergroup_members", "Number of members of the group.", (row) => row.memberCount],
];

/** Writes kafka_exporter's consumer group metrics for the groups that this broker coordinates. */
export async function consumerGroupMetrics(
  text: MetricsText,
  parts: ConsumerGroupMetricsParts,
  slice: TimeSlice,
): Promise<void> {
  if (!text.wants("kafka_consumergroup_")) return;
  const progress = await parts.groups.listProgress();
  const { image } = parts.metadata;
  const groups = [];
  const topics: TopicRow[] = [];
  const consumed = new Map<PartitionImage, Uuid>();
  for (const { groupId: consumergroup, memberCount, topics: committed } of progress) {
    if (slice.isOver) await slice.next();
    groups.push({ labels: labelText({ consumergroup }), memberCount });
    for (const { topic, offsets } of committed) {
      const found = image.topicsByName.get(topic);
      if (found === undefined) continue;
      const rows: OffsetRow[] = [];
      for (const { partitionIndex: partition, offset } of offsets) {
        if (slice.isOver) await slice.next();
        const state = found.partitions[partition];
        // Clients commit -1 to mean "no offset".
        if (state === undefined || offset < 0) continue;
        consumed.set(state, found.topicId);
        rows.push({ labels: labelText({ consumergroup, topic, partition }), state, offset });
      }
      if (rows.length > 0)
        topics.push({ labels: labelText({ consumergroup, topic }), offsets: rows });
    }
  }
  // The high watermarks are read after the offsets, so a consumer that keeps up has no negative lag.
  const highWatermarks = await fetchHighWatermarks(parts, image, consumed);
  const lagOf = ({ state, offset }: OffsetRow): number | null => {
    const highWatermark = highWatermarks.get(state);
    return highWatermark === undefined ? null : highWatermark - offset;
  };
  await text.table(GROUP_COLUMNS, groups, slice);
  await text.table(
    offsetColumns(lagOf),
    topics.flatMap(({ offsets }) => offsets),
    slice,
  );
  await text.table(topicColumns(lagOf), topics, slice);
}

function offsetColumns(lagOf: (row: OffsetRow) => number | null): readonly Column<OffsetRow>[] {
  return [
    ["kafka_consumergroup_current_offset", "The group's committed offset.", (row) => row.offset],
    [
      "kafka_consumergroup_lag",
      "High watermark minus the group's committed offset. Absent while the partition's leader is unavailable.",
      lagOf,
    ],
  ];
}

function topicColumns(lagOf: (row: OffsetRow) => number | null): readonly Column<TopicRow>[] {
  return [
    [
      "kafka_consumergroup_current_offset_sum",
      "Sum of the group's committed offsets for the topic.",
      ({ offsets }) => offsets.reduce((sum, { offset }) => sum + offset, 0),
    ],
    [
      "kafka_consumergroup_lag_sum",
      "Sum of the group's lag over those partitions of the topic whose leader is available. Absent if none is.",
      ({ offsets }) => {
        const lags = offsets.map(lagOf).filter((lag) => lag !== null);
        return lags.length === 0 ? null : lags.reduce((sum, lag) => sum + lag);
      },
    ],
  ];
}

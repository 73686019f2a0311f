import type { Uuid } from "../../base/ids.ts";
import type { TimeSlice } from "../../base/time-slice.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { GroupCoordinator } from "../group/coordinator.ts";
import { partitionIndexOf, topicIdOf } from "../group/shard/partition-keys.ts";
import type { MetadataManager } from "../lifecycle/metadata-manager.ts";
import type { MetadataImage, PartitionImage } from "../metadata/image.ts";
import type { SharePersister } from "../share/contract.ts";
import {
  fetchHighWatermarks,
  type HighWatermarkParts,
  LEADER_TIMEOUT_MS,
} from "../peers/high-watermarks.ts";
import { type Labeled, labelText, type MetricsText } from "./text.ts";

export interface ShareLagParts extends HighWatermarkParts {
  readonly metadata: Pick<MetadataManager, "image">;
  readonly groups: Pick<GroupCoordinator, "listGroups" | "sharePartitions">;
  readonly shares: Pick<SharePersister, "readSummary">;
}

/** A share group's progress in one partition. */
interface Row extends Labeled {
  readonly topicId: Uuid;
  readonly state: PartitionImage;
  /** The number of offsets whose delivery is complete, including all below the start offset. */
  readonly completeCount: number;
}

const LAG = "holdfast_share_group_lag";
const HELP =
  "Number of offsets below the high watermark whose delivery is not complete, by group, topic and partition. The group's coordinator reports it. Absent without a start offset, and while the partition's leader or share coordinator is unavailable.";

/** Writes the lag of the share groups that this broker coordinates, as DescribeShareGroupOffsets defines it. */
export async function shareLagMetrics(
  text: MetricsText,
  parts: ShareLagParts,
  slice: TimeSlice,
): Promise<void> {
  if (!text.wants(LAG)) return;
  const { image } = parts.metadata;
  const found: Row[] = [];
  // The persister retries for longer than a scraper waits, so the rows that are late are left out.
  const timeout = Promise.withResolvers<undefined>();
  const timer = parts.clock.after(LEADER_TIMEOUT_MS, () => timeout.resolve(undefined));
  await Promise.race([readRows(parts, image, found), timeout.promise]).finally(() =>
    timer.cancel(),
  );
  const rows = [...found];
  // The high watermarks are read after the state, so a group that keeps up has no negative lag.
  const consumed = new Map(rows.map(({ state, topicId }) => [state, topicId]));
  const highWatermarks = await fetchHighWatermarks(parts, image, consumed);
  const lagOf = ({ state, completeCount }: Row): number | null => {
    const highWatermark = highWatermarks.get(state);
    return highWatermark === undefined ? null : highWatermark - completeCount;
  };
  await text.table([[LAG, HELP, lagOf]], rows, slice);
}

/** Adds a row to `rows` as soon as the state of a share partition has been read. */
async function readRows(parts: ShareLagParts, image: MetadataImage, rows: Row[]): Promise<void> {
  const readRow = async (groupId: string, topicId: Uuid, partition: number): Promise<void> => {
    const topic = image.topicsById.get(topicId);
    const state = topic?.partitions[partition];
    if (topic === undefined || state === undefined) return;
    try {
      const key = { groupId, topicId, partitionIndex: partition };
      const { startOffset, deliveryCompleteCount } = await parts.shares.readSummary(key);
      if (startOffset < 0 || deliveryCompleteCount < 0) return;
      const labels = labelText({ group: groupId, topic: topic.name, partition });
      rows.push({ labels, topicId, state, completeCount: startOffset + deliveryCompleteCount });
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
    }
  };
  const readGroup = async ({ groupId }: { groupId: string }): Promise<void> => {
    const keys = await parts.groups.sharePartitions(groupId);
    if (keys.error !== null) return;
    await Promise.all(
      Array.from(keys.value, (key) => readRow(groupId, topicIdOf(key), partitionIndexOf(key))),
    );
  };
  const listed = await parts.groups.listGroups({ states: [], types: ["share"] });
  if (listed.error === null) await Promise.all(listed.value.map(readGroup));
}

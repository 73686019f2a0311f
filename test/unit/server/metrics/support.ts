import { TimeSlice } from "../../../../src/base/time-slice.ts";
import { metadataRecord } from "../../../../src/server/controller/core/controller.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { MetricsText } from "../../../../src/server/metrics/text.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { apply, clusterOf, topic, withTopics } from "../controller/cluster-image.ts";

/** Returns a cluster of brokers 1 to 3 with the topic "x", whose partitions have these replicas. */
export function imageOf(...replicas: readonly number[][]): MetadataImage {
  const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }));
  return withTopics(clusterOf(1, 2, 3), topic("x", { assignments }));
}

/** Returns the image after a change to a partition of the topic "x". */
export function changed(
  image: MetadataImage,
  change: { partitionId: number; leader?: number; isr?: number[]; leaderRecoveryState?: number },
): MetadataImage {
  const { topicId } = image.topicsByName.get("x")!;
  return apply(image, [metadataRecord("partitionChange", { topicId, ...change })]);
}

/** Returns the sample lines that `write` produces for the metrics that start with `prefix`. */
export async function samplesOf(
  prefix: string,
  write: (text: MetricsText, slice: TimeSlice) => Promise<void>,
): Promise<string[]> {
  const text = new MetricsText(prefix);
  await write(text, new TimeSlice(new ManualClock()));
  return (
    text
      .toBuffer()
      .toString()
      .match(/^\w.*$/gm) ?? []
  );
}

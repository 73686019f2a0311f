import { expect, test } from "vitest";
import type { Uuid } from "../../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { LossReporter } from "../../../../src/server/lifecycle/local-loss.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";

const TOPIC_ID = "8hec4NjbRFyZI-UyG1rX7Q" as Uuid;

/** Returns a function that reports a partition on broker 1, and the partitions of each request. */
function reporterOf(partitions: readonly { leader: number; replicas: number[] }[]) {
  const requests: number[][] = [];
  const topicsByName = new Map([["t", { topicId: TOPIC_ID, partitions }]]);
  const reporter = new LossReporter({
    logs: {
      partitionsOnDisk: () => [],
      vanishedLogs: () => [],
      setLossListener: () => undefined,
      deleteLog: () => Promise.resolve(),
    },
    assignDirectories: (replicas) => {
      requests.push(replicas.map(({ partitionIndex }) => partitionIndex));
      return Promise.resolve();
    },
    metadata: { pendingImage: { topicsByName } as unknown as MetadataImage },
    nodeId: 1,
    logger: SILENT_LOGGER,
  });
  const report = (partitionIndex: number): Promise<void> =>
    reporter.reportIncompleteLog({ topic: "t", topicId: TOPIC_ID, partitionIndex });
  return { report, reporter, requests };
}

test("reports the replicated logs that are opened together in shared requests", async () => {
  const followed = { leader: 2, replicas: [1, 2] };
  const { report, requests } = reporterOf([
    followed,
    followed,
    followed,
    { leader: 1, replicas: [1] },
  ]);
  await Promise.all([0, 1, 2, 3].map(report));
  expect(requests.flat()).toEqual([0, 1, 2]);
  expect(requests.length).toBeLessThan(3);
});

test("reports each loss of an open log, even while an earlier report is in flight", async () => {
  const { report, reporter, requests } = reporterOf([{ leader: 2, replicas: [1, 2] }]);
  const id = { topic: "t", topicId: TOPIC_ID, partitionIndex: 0 };
  await report(0);
  await Promise.all([reporter.reportShortfall(id), reporter.reportShortfall(id)]);
  expect(requests).toEqual([[0], [0], [0]]);
});

test("a leader may open an incomplete log only after the controller has been told", async () => {
  const { report, requests } = reporterOf([{ leader: 1, replicas: [1, 2] }]);
  await expect(report(0)).rejects.toMatchObject({ errorName: "KAFKA_STORAGE_ERROR" });
  await report(0);
  expect(requests).toEqual([[0]]);
});

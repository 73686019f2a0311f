import { expect, test } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { partitionKey } from "../../../../src/server/group/shard/partition-keys.ts";
import { LEADER_TIMEOUT_MS } from "../../../../src/server/peers/high-watermarks.ts";
import { shareLagMetrics, type ShareLagParts } from "../../../../src/server/metrics/share-lag.ts";
import { ManualClock, settle } from "../../../support/manual-clock.ts";
import { imageOf, samplesOf } from "./support.ts";

const stored = (startOffset: number, deliveryCompleteCount: number) => () =>
  Promise.resolve({ startOffset, deliveryCompleteCount });

test.each([
  ["has no start offset", stored(-1, -1), 1],
  ["has no count of finished records", stored(2, -1), 1],
  ["has no reachable leader", stored(2, 0), 2],
  [
    "has a share coordinator that fails",
    () => Promise.reject(new KafkaError("NOT_COORDINATOR")),
    1,
  ],
  ["has a share coordinator that stalls", () => new Promise(() => undefined), 1],
])("reports a share group's lag, except for a partition that %s", async (_case, read, leader) => {
  const clock = new ManualClock();
  const image = imageOf([1], [leader]);
  const keys = [0, 1].map((index) => partitionKey(image.topicsByName.get("x")!.topicId, index));
  const parts = {
    nodeId: 1,
    clock,
    metadata: { image },
    replicas: { latestOffset: () => 10 },
    peers: null,
    groups: {
      listGroups: () => Promise.resolve({ error: null, value: [{ groupId: "g" }] }),
      sharePartitions: () => Promise.resolve({ error: null, value: new Set(keys) }),
    },
    shares: {
      readSummary: (key: { partitionIndex: number }) =>
        key.partitionIndex === 0 ? stored(2, 3)() : read(),
    },
  };
  const samples = samplesOf("holdfast_share_", (text, slice) =>
    shareLagMetrics(text, parts as unknown as ShareLagParts, slice),
  );
  await settle();
  await clock.advance(LEADER_TIMEOUT_MS);
  expect(await samples).toEqual(['holdfast_share_group_lag{group="g",topic="x",partition="0"} 5']);
});

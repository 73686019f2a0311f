import { expect, test } from "vitest";
import { RpcError } from "../../../../src/base/rpc.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { PEER_ENDPOINT } from "../../../../src/server/metadata/image-queries.ts";
import { consumerGroupMetrics } from "../../../../src/server/metrics/consumer-groups.ts";
import {
  LEADER_TIMEOUT_MS,
  MAX_REQUEST_PARTITIONS,
} from "../../../../src/server/peers/high-watermarks.ts";
import type { NodePeers } from "../../../../src/server/peers/node-peers.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { changed, imageOf, samplesOf } from "./support.ts";

/**
 * Returns broker 1's lag metrics for a group that has committed `offsets` for the topic "x", by
 * partition. The high watermark of the partitions that broker 1 leads is 10.
 */
function lagOf(
  image: MetadataImage,
  offsets: readonly number[],
  fetchHighWatermarks: NodePeers["fetchHighWatermarks"],
  clock = new ManualClock(),
): Promise<string[]> {
  const endPoints = [{ name: PEER_ENDPOINT, host: "peer", port: 1, securityProtocol: 0 }];
  const brokers = new Map([...image.brokers].map(([id, broker]) => [id, { ...broker, endPoints }]));
  const topics = ["x", "deleted"].map((topic) => ({
    topic,
    offsets: offsets.map((offset, partitionIndex) => ({ partitionIndex, offset })),
  }));
  const parts = {
    nodeId: 1,
    clock,
    metadata: { image: { ...image, brokers } },
    replicas: { latestOffset: () => 10 },
    peers: { fetchHighWatermarks },
    groups: { listProgress: () => Promise.resolve([{ groupId: "g", memberCount: 1, topics }]) },
  };
  return samplesOf("kafka_consumergroup_lag", (text, slice) =>
    consumerGroupMetrics(text, parts, slice),
  );
}

const lag = (partition: number, value: number) =>
  `kafka_consumergroup_lag{consumergroup="g",topic="x",partition="${partition}"} ${value}`;
const lagSum = (value: number) =>
  `kafka_consumergroup_lag_sum{consumergroup="g",topic="x"} ${value}`;

test("takes each partition's high watermark from its leader", async () => {
  const samples = await lagOf(imageOf([1], [2], [3]), [1, 2, 3], ({ brokerId }) =>
    Promise.resolve([brokerId * 100]),
  );
  expect(samples).toEqual([lag(0, 9), lag(1, 198), lag(2, 297), lagSum(504)]);
});

test("reports no lag without a leader, a high watermark or a committed offset", async () => {
  const image = changed(imageOf([1], [2], [3], [1]), { partitionId: 1, leader: -1 });
  const samples = await lagOf(image, [1, 2, 3, -1], () => Promise.resolve([null]));
  expect(samples).toEqual([lag(0, 9), lagSum(9)]);
});

test("reports no sum, and not a sum of 0, if no leader is available", async () => {
  expect(await lagOf(imageOf([2]), [1], () => Promise.resolve([null]))).toEqual([]);
});

test("reports the other partitions when a leader does not respond in time", async () => {
  const clock = new ManualClock();
  const stall: NodePeers["fetchHighWatermarks"] = (_broker, _partitions, signal) =>
    new Promise((_resolve, reject) => {
      signal.addEventListener("abort", () =>
        reject(new RpcError({ kind: "timedOut", message: "" })),
      );
      setImmediate(() => void clock.advance(LEADER_TIMEOUT_MS));
    });
  expect(await lagOf(imageOf([1], [2]), [1, 2], stall, clock)).toEqual([lag(0, 9), lagSum(9)]);
});

test("splits the request for many partitions", async () => {
  const offsets = Array.from({ length: MAX_REQUEST_PARTITIONS + 1 }, () => 0);
  const sizes: number[] = [];
  const samples = await lagOf(
    imageOf(...offsets.map(() => [2])),
    offsets,
    (_broker, partitions) => {
      sizes.push(partitions.length);
      return Promise.resolve(partitions.map(({ partitionIndex }) => partitionIndex));
    },
  );
  expect(sizes).toEqual([MAX_REQUEST_PARTITIONS, 1]);
  expect(samples.slice(0, -1)).toEqual(offsets.map((_, index) => lag(index, index)));
});

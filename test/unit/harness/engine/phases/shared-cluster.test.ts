import { expect, test } from "vitest";
import { SharedCluster } from "../../../../../src/harness/engine/phases/shared-cluster.ts";

const FED = { topic: "orders", partitions: [0], offsets: [7] };
const TRAFFIC = { writtenTopics: new Set(["repartition"]) };

test("with a topic feed, a lag has only the fed records and the application's own topics", () => {
  const { recordsOf } = new SharedCluster(FED).lagScope(TRAFFIC);
  expect(recordsOf("orders")).toBe(FED);
  expect(recordsOf("repartition")).toBeNull();
  expect(recordsOf("prices")?.offsets).toEqual([]);
  expect(new SharedCluster(null).lagScope(TRAFFIC).recordsOf("prices")).toBeNull();
});

test("a partition without a start offset is not read", () => {
  const shared = new SharedCluster(null);
  shared.begin([5, null].map((offset, partition) => ({ topic: "prices", partition, offset })));
  expect([...shared.lagScope(TRAFFIC).startOffsetsOf("prices").values()]).toEqual([5, Infinity]);
});

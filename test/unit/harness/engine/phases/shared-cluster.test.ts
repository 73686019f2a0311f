import { expect, test } from "vitest";
import { concludeShared } from "../../../../../src/harness/engine/phases/conclusion.ts";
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

test("pending inputs are no stall if a sink's records are hidden", () => {
  const stall = {
    process: "application",
    lastRequest: null,
    lastProgressMs: 0,
    endMs: 1,
    pending: "inputs",
    count: 1,
    topic: null,
    group: null,
  } as const;
  const stallsWith = (error: string | null) => {
    const lists = { indexes: [], lanes: [], offsets: [] };
    const sinks = [{ ...lists, name: "topic:invoices", topic: "invoices", error }];
    const delivery = {
      ...lists,
      source: "stdin",
      inputTopic: null,
      ids: [],
      acceptedMs: [],
      sinks,
    };
    return concludeShared({ stalls: [stall], doubts: [], hasRecoveryEnded: true }, [], delivery)
      .stalls;
  };
  expect(stallsWith(null)).toEqual([stall]);
  expect(stallsWith("An open transaction hides later records.")).toEqual([]);
});

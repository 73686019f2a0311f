import { describe, expect, test, vi } from "vitest";
import { must } from "../../../../../src/base/assert.ts";
import { errorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import { SINGLE_NODE } from "../../../../../src/replica/manager.ts";
import { deleteRecordsHandler } from "../../../../../src/server/api/handlers/21-delete-records.ts";
import { settle } from "../../../../support/manual-clock.ts";
import { batch, LOG_CONFIG, Node, stateOf } from "../../../replica/support.ts";
import { call, FakeContext } from "./support.ts";

type Result = [error: string, lowWatermark: number];

/** Deletes the records below `offsets[i]` in partition i of one topic. */
async function remove(
  node: Node,
  offsets: readonly (number | bigint)[],
  { topic = "t", version = 2 } = {},
): Promise<Result[]> {
  const response = await call(deleteRecordsHandler(node), new FakeContext(version), {
    topics: [
      {
        name: topic,
        partitions: offsets.map((offset, partitionIndex) => ({ partitionIndex, offset })),
      },
    ],
    timeoutMs: 30_000,
  });
  if (typeof response === "symbol") throw new Error("expected a response");
  return must(response.topics[0], "one topic").partitions.map((each) => [
    errorName(each.errorCode),
    each.lowWatermark,
  ]);
}

/** Creates a leader with ten records, eight of them committed. */
async function lead(partitionIndex = 0, node = new Node()): Promise<Node> {
  const partition = await node.lead({ partitionIndex });
  partition.append(batch(8), { requiredAcks: 1, origin: "client" });
  partition.append(batch(2), { requiredAcks: 1, origin: "client" });
  node.log("t", partitionIndex).makeSafe(8);
  return node;
}

describe("DeleteRecords", () => {
  test.each([0, 1, 2])("v%i advances the log start offset and returns it", async (version) => {
    const node = await lead();
    expect(await remove(node, [5], { version })).toEqual([["NONE", 5]]);
    expect(node.log().logStartOffset).toBe(5);
  });

  test("treats offset -1 as the high watermark", async () => {
    expect(await remove(await lead(), [-1])).toEqual([["NONE", 8]]);
  });

  test.each([9, 10, 11, -2])("rejects offset %i as out of range", async (offset) => {
    const node = await lead();
    expect(await remove(node, [offset])).toEqual([["OFFSET_OUT_OF_RANGE", -1]]);
    expect(node.log().logStartOffset).toBe(0);
  });

  test("returns the current log start offset for a lower offset", async () => {
    const node = await lead();
    await remove(node, [5]);
    expect(await remove(node, [3])).toEqual([["NONE", 5]]);
  });

  test("hides the records immediately, but responds only after the checkpoint", async () => {
    const node = await lead();
    let finishCheckpoint: () => void = () => undefined;
    node.logs.checkpointGate = new Promise((resolve) => {
      finishCheckpoint = resolve;
    });
    const response = remove(node, [5]);
    await settle();
    expect(node.log().logStartOffset).toBe(5);
    expect(await stateOf(response)).toBe("pending");
    finishCheckpoint();
    expect(await response).toEqual([["NONE", 5]]);
    expect(node.logs.checkpointedStarts).toEqual([5]);
  });

  describe("with several replicas", () => {
    /** Creates a leader with a live follower (broker 2) and an offline one (broker 3). */
    async function leadTwo() {
      const active = new Set([2]);
      const brokers = { brokerEpoch: () => 20, isActive: (id: number) => active.has(id) };
      const node = new Node({ ...SINGLE_NODE, brokers });
      const partition = await node.lead({ replicas: [1, 2, 3] });
      partition.append(batch(10), { requiredAcks: 1, origin: "client" });
      node.log().makeSafe();
      const watcher = { onUpdate: vi.fn(), onEnd: vi.fn() };
      const position = { fetchOffset: 0, lastFetchedEpoch: -1, logStartOffset: 0, leaderEpoch: 3 };
      const session = partition.openSession({ brokerId: 2, brokerEpoch: 20 }, position, watcher);
      if ("kind" in session) throw new Error(session.kind);
      return { node, active, partition, session, watcher };
    }

    test("waits until every live replica has deleted the records", async () => {
      const { node, session, watcher } = await leadTwo();
      const response = remove(node, [5]);
      await settle();
      expect(watcher.onUpdate).toHaveBeenCalled();
      session.reportProgress(10, 10, 4);
      expect(await stateOf(response)).toBe("pending");
      session.reportProgress(10, 10, 5);
      expect(await response).toEqual([["NONE", 5]]);
    });

    test("stops waiting for a replica that goes offline", async () => {
      const { node, active } = await leadTwo();
      const response = remove(node, [5]);
      expect(await stateOf(response)).toBe("pending");
      active.delete(2);
      node.replicas.onBrokersChanged();
      expect(await response).toEqual([["NONE", 5]]);
    });

    test("times out", async () => {
      const { node } = await leadTwo();
      const response = remove(node, [5]);
      await settle();
      node.clock.advanceSync(30_100);
      expect(await response).toEqual([["REQUEST_TIMED_OUT", 0]]);
      expect(node.log().logStartOffset).toBe(5);
    });

    test("fails if leadership is lost while waiting", async () => {
      const { node, partition } = await leadTwo();
      const response = remove(node, [5]);
      await settle();
      partition.resign();
      expect(await response).toEqual([["NOT_LEADER_OR_FOLLOWER", -1]]);
    });
  });

  test.each([
    [true, false, "POLICY_VIOLATION", -1],
    [false, false, "POLICY_VIOLATION", -1],
    [true, true, "NONE", 1],
  ])("compact=%s, delete=%s returns %s", async (compacts, deletes, error, lowWatermark) => {
    const node = await lead();
    await node.lead({ config: { ...LOG_CONFIG, cleanupPolicy: { compacts, deletes } } });
    expect(await remove(node, [1])).toEqual([[error, lowWatermark]]);
  });

  test("fails each partition independently", async () => {
    const node = await lead(1, await lead());
    node.log("t", 0).fail();
    expect(await remove(node, [1, 2, 3])).toEqual([
      ["KAFKA_STORAGE_ERROR", -1],
      ["NONE", 2],
      ["UNKNOWN_TOPIC_OR_PARTITION", -1],
    ]);
  });

  test.each(["__consumer_offsets", "__transaction_state"])(
    "rejects the internal topic %s",
    async (topic) => {
      expect(await remove(await lead(), [1], { topic })).toEqual([["INVALID_TOPIC_EXCEPTION", -1]]);
    },
  );
});

test.each([2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n)])(
  "offset %s is out of range",
  async (offset) => {
    expect(await remove(await lead(), [offset])).toEqual([["OFFSET_OUT_OF_RANGE", -1]]);
  },
);

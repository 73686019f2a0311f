import { describe, expect, test } from "vitest";
import { must } from "../../../../../src/base/assert.ts";
import { errorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import { offsetForLeaderEpochHandler } from "../../../../../src/server/api/handlers/23-offset-for-leader-epoch.ts";
import { batch, Node } from "../../../replica/support.ts";
import { call, FakeContext } from "./support.ts";

type Result = [error: string, leaderEpoch: number, endOffset: number];

async function send(
  node: Node,
  leaderEpoch: number,
  { version = 4, topic = "t", partition = 0, currentLeaderEpoch = -1 } = {},
): Promise<Result> {
  const handler = offsetForLeaderEpochHandler(node);
  const response = await call(handler, new FakeContext(version), {
    topics: [{ topic, partitions: [{ partition, currentLeaderEpoch, leaderEpoch }] }],
  });
  if (typeof response === "symbol") throw new Error("expected a response");
  const result = must(response.topics[0]?.partitions[0], "one partition");
  expect(result.partition).toBe(partition);
  return [errorName(result.errorCode), result.leaderEpoch, result.endOffset];
}

const APPEND = { requiredAcks: 1, origin: "client" } as const;

/**
 * Creates a leader in epoch 8, which has no records yet. Epoch 3 wrote offsets 0-4 and epoch 5
 * wrote 5-7.
 */
async function lead(): Promise<Node> {
  const node = new Node();
  const partition = await node.lead({ leaderEpoch: 3 });
  partition.append(batch(5), APPEND);
  await node.lead({ leaderEpoch: 5 });
  partition.append(batch(3), APPEND);
  await node.lead({ leaderEpoch: 8 });
  return node;
}

describe("OffsetForLeaderEpoch", () => {
  test.each([2, 3, 4])("v%i returns the end offset of an epoch", async (version) => {
    expect(await send(await lead(), 3, { version })).toEqual(["NONE", 3, 5]);
  });

  test.each<[number, string, number, number]>([
    [5, "the last epoch with records ends at the log end", 5, 8],
    [4, "an epoch without records resolves to the previous one", 3, 5],
    [7, "an epoch between the last written and the current one resolves to the last written", 5, 8],
    [8, "the current epoch ends at the log end, even before its first batch", 8, 8],
    [9, "a future epoch is undefined", -1, -1],
    [-1, "epoch -1 is undefined", -1, -1],
  ])("epoch %i: %s", async (epoch, _what, leaderEpoch, endOffset) => {
    expect(await send(await lead(), epoch)).toEqual(["NONE", leaderEpoch, endOffset]);
  });

  test("returns offset 0 for the current and earlier epochs of an empty log", async () => {
    const node = new Node();
    await node.lead({ leaderEpoch: 3 });
    expect(await send(node, 2)).toEqual(["NONE", 2, 0]);
    expect(await send(node, 3)).toEqual(["NONE", 3, 0]);
  });

  test.each<[number, string]>([
    [7, "FENCED_LEADER_EPOCH"],
    [9, "UNKNOWN_LEADER_EPOCH"],
    [8, "NONE"],
  ])("current leader epoch %i returns %s (KIP-320)", async (current, error) => {
    const [actual] = await send(await lead(), 3, { currentLeaderEpoch: current });
    expect(actual).toBe(error);
  });

  test("returns an error for an unknown or failed partition", async () => {
    const node = await lead();
    expect(await send(node, 3, { topic: "nope" })).toEqual(["UNKNOWN_TOPIC_OR_PARTITION", -1, -1]);
    expect(await send(node, 3, { partition: 1 })).toEqual(["UNKNOWN_TOPIC_OR_PARTITION", -1, -1]);
    node.log().fail();
    expect(await send(node, 3)).toEqual(["KAFKA_STORAGE_ERROR", -1, -1]);
  });
});

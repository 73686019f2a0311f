import { describe, expect, test } from "vitest";
import { DiskError } from "../../../../../src/base/disk.ts";
import { errorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import { listOffsetsHandler } from "../../../../../src/server/api/handlers/02-list-offsets.ts";
import { batch, FakeLog, Node } from "../../../replica/support.ts";
import { call, FakeContext, NO_OFFLOAD } from "./support.ts";

interface Found {
  readonly error: string;
  readonly offset: number;
  readonly timestamp: bigint;
  readonly leaderEpoch: number;
}

interface Query {
  readonly topic?: string;
  readonly index?: number;
  readonly timestamp?: bigint;
  readonly epoch?: number;
}

async function list(
  node: Node,
  queries: readonly Query[],
  options: { version?: number; isolationLevel?: number; replicaId?: number } = {},
): Promise<Found[]> {
  const { version = 11, isolationLevel = 0, replicaId = -1 } = options;
  const handler = listOffsetsHandler({ replicas: node.replicas, offload: NO_OFFLOAD });
  const response = await call(handler, new FakeContext(version), {
    replicaId,
    isolationLevel,
    topics: queries.map(({ topic = "t", index = 0, timestamp = -1n, epoch = -1 }) => ({
      name: topic,
      partitions: [{ partitionIndex: index, currentLeaderEpoch: epoch, timestamp }],
    })),
  });
  if (typeof response === "symbol") throw new Error("expected a response");
  return response.topics.flatMap(({ partitions }) =>
    partitions.map(({ errorCode, offset, timestamp, leaderEpoch }) => ({
      error: errorName(errorCode),
      offset,
      timestamp,
      leaderEpoch,
    })),
  );
}

const NOT_FOUND = { error: "NONE", offset: -1, timestamp: -1n, leaderEpoch: -1 };

/**
 * Creates a leader with committed records at timestamps 100, 300 and 200, and an uncommitted one at
 * 400.
 */
async function lead(): Promise<Node> {
  const node = new Node();
  const partition = await node.lead();
  const write = (timestampMs: number): void => {
    partition.append(batch(1, { timestampMs }), { requiredAcks: 1, origin: "client" });
  };
  for (const timestampMs of [100, 300, 200]) write(timestampMs);
  node.log().makeSafe();
  write(400);
  return node;
}

describe("ListOffsets", () => {
  test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11])(
    "v%i returns the latest and earliest offsets without a timestamp",
    async (version) => {
      const node = await lead();
      const leaderEpoch = version >= 4 ? 3 : -1;
      expect(await list(node, [{ timestamp: -1n }], { version })).toEqual([
        { error: "NONE", offset: 3, timestamp: -1n, leaderEpoch },
      ]);
      expect(await list(node, [{ timestamp: -2n }], { version })).toEqual([
        { error: "NONE", offset: 0, timestamp: -1n, leaderEpoch },
      ]);
    },
  );

  test("returns the high watermark as the latest offset, or the log end offset to replica id -2", async () => {
    const node = await lead();
    const [debugged] = await list(node, [{}], { replicaId: -2 });
    expect(debugged!.offset).toBe(4);
    for (const replicaId of [-1, 5]) {
      const [found] = await list(node, [{}], { replicaId, isolationLevel: 1 });
      expect(found!.offset).toBe(3);
    }
  });

  test("returns the log start offset as the earliest offset", async () => {
    const node = await lead();
    node.log().logStartOffset = 2;
    expect(await list(node, [{ timestamp: -2n }])).toMatchObject([{ offset: 2 }]);
    expect(await list(node, [{ timestamp: -4n }])).toMatchObject([{ offset: 2 }]);
  });

  test("finds the first committed record at or after a timestamp", async () => {
    const node = await lead();
    const at = async (timestamp: bigint): Promise<Found> => (await list(node, [{ timestamp }]))[0]!;
    expect(await at(0n)).toEqual({
      error: "NONE",
      offset: 0,
      timestamp: 100n,
      leaderEpoch: 3,
    });
    expect(await at(101n)).toMatchObject({ offset: 1, timestamp: 300n });
    expect(await at(300n)).toMatchObject({ offset: 1, timestamp: 300n });
  });

  test("returns offset -1 for a timestamp after all committed records", async () => {
    const node = await lead();
    for (const timestamp of [301n, 400n, 2n ** 63n - 1n]) {
      expect(await list(node, [{ timestamp }])).toEqual([NOT_FOUND]);
    }
  });

  test("-3 finds the committed record with the max timestamp (KIP-734)", async () => {
    const node = await lead();
    expect(await list(node, [{ timestamp: -3n }])).toMatchObject([{ offset: 1, timestamp: 300n }]);
    const empty = new Node();
    await empty.lead();
    expect(await list(empty, [{ timestamp: -3n }])).toEqual([NOT_FOUND]);
  });

  test("-5 and -6 find nothing, because there is no tiered storage", async () => {
    const node = await lead();
    expect(await list(node, [{ timestamp: -5n }])).toEqual([NOT_FOUND]);
    expect(await list(node, [{ timestamp: -6n }])).toEqual([NOT_FOUND]);
  });

  test.each([
    [-3n, 7],
    [-4n, 8],
    [-5n, 9],
    [-6n, 11],
  ])("rejects timestamp %i below v%i", async (timestamp, firstVersion) => {
    const node = await lead();
    const [below] = await list(node, [{ timestamp }], { version: firstVersion - 1 });
    expect(below!.error).toBe("UNSUPPORTED_VERSION");
    const [from] = await list(node, [{ timestamp }], { version: firstVersion });
    expect(from!.error).toBe("NONE");
  });

  test("rejects an unknown negative timestamp", async () => {
    const [found] = await list(await lead(), [{ timestamp: -7n }]);
    expect(found).toMatchObject({ error: "UNSUPPORTED_VERSION", offset: -1 });
  });

  test("fails each partition independently", async () => {
    const node = await lead();
    const found = await list(node, [{ topic: "u" }, {}, { index: 4 }]);
    expect(found.map(({ error }) => error)).toEqual([
      "UNKNOWN_TOPIC_OR_PARTITION",
      "NONE",
      "UNKNOWN_TOPIC_OR_PARTITION",
    ]);
  });

  test("rejects every occurrence of a duplicate partition", async () => {
    const node = await lead();
    const found = await list(node, [{}, { timestamp: -2n }, { topic: "u" }]);
    expect(found.map(({ error }) => error)).toEqual([
      "INVALID_REQUEST",
      "INVALID_REQUEST",
      "UNKNOWN_TOPIC_OR_PARTITION",
    ]);
  });

  test("validates the current leader epoch (KIP-320)", async () => {
    const node = await lead();
    const errorAt = async (epoch: number): Promise<string> =>
      (await list(node, [{ epoch }]))[0]!.error;
    expect(await errorAt(2)).toBe("FENCED_LEADER_EPOCH");
    expect(await errorAt(3)).toBe("NONE");
    expect(await errorAt(4)).toBe("UNKNOWN_LEADER_EPOCH");
  });

  test("returns the current leader epoch for an empty partition", async () => {
    const node = new Node();
    await node.lead();
    const expected = [{ error: "NONE", offset: 0, timestamp: -1n, leaderEpoch: 3 }];
    expect(await list(node, [{ timestamp: -2n }])).toEqual(expected);
    expect(await list(node, [{ timestamp: -1n }])).toEqual(expected);
  });

  test("withholds the latest offset until a new leader's high watermark has caught up (KIP-207)", async () => {
    const node = new Node();
    const log = new FakeLog();
    log.append(batch(5, { timestampMs: 100 }), { leaderEpoch: 0, origin: "client" });
    node.logs.logs.set("t-0", log);
    await node.lead();
    for (const timestamp of [-1n, 100n]) {
      expect(await list(node, [{ timestamp }])).toMatchObject([{ error: "OFFSET_NOT_AVAILABLE" }]);
      expect(await list(node, [{ timestamp }], { version: 4 })).toMatchObject([
        { error: "LEADER_NOT_AVAILABLE" },
      ]);
    }
    expect(await list(node, [{ timestamp: -2n }])).toMatchObject([{ error: "NONE", offset: 0 }]);
    log.makeSafe();
    expect(await list(node, [{}])).toMatchObject([{ error: "NONE", offset: 5 }]);
  });

  test("reports a disk error during the search for that partition", async () => {
    const node = await lead();
    node.log().findByTimestamp = () =>
      Promise.reject(new DiskError("EIO", "/data/t-0/0.log", "read"));
    expect(await list(node, [{ timestamp: 5n }])).toMatchObject([{ error: "KAFKA_STORAGE_ERROR" }]);
  });

  test("discards the result if leadership is lost during the search", async () => {
    const node = await lead();
    node.log().findMaxTimestamp = () => {
      node.replicas.partition("t", 0)!.resign();
      return Promise.resolve(null);
    };
    expect(await list(node, [{ timestamp: -3n }])).toMatchObject([
      { error: "NOT_LEADER_OR_FOLLOWER", offset: -1 },
    ]);
  });
});

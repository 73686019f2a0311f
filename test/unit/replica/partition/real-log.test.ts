import { describe, expect, test } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { errorName } from "../../../../src/protocol/errors/kafka-error.ts";
import { produceHandler } from "../../../../src/server/api/handlers/00-produce.ts";
import { newFetchSessions } from "../../server/support/fetch-sessions.ts";
import { fetchHandler } from "../../../../src/server/api/handlers/01-fetch.ts";
import { listOffsetsHandler } from "../../../../src/server/api/handlers/02-list-offsets.ts";
import { call, FakeContext, NO_OFFLOAD, NO_VERIFIER } from "../../server/api/handlers/support.ts";
import { HeldDisk, type Running, start } from "../real-replicas.ts";
import { assignmentOf, batch, stateOf, TOPIC_ID } from "../support.ts";

// Tests of replicas and API handlers on the production storage layer, with a disk that the test can
// stall.

async function send(
  { replicas, clientBatches, clock }: Running,
  records: Buffer,
  acks = -1,
): Promise<string> {
  const response = await call(
    produceHandler({
      replicas,
      clientBatches,
      clock,
      logger: SILENT_LOGGER,
      verifier: NO_VERIFIER,
      leaderOf: () => null,
    }),
    new FakeContext(9),
    {
      acks,
      timeoutMs: 30_000,
      topicData: [{ name: "t", topicId: TOPIC_ID, partitionData: [{ index: 0, records }] }],
    },
  );
  if (typeof response === "symbol") throw new Error("The handler returned no response");
  const [partition] = response.responses[0]!.partitionResponses;
  return `${errorName(partition!.errorCode)} ${partition!.baseOffset}`;
}

async function fetch({ replicas }: Running, offset: number): Promise<Buffer | string> {
  const handler = fetchHandler(
    {
      replicas,
      sessions: newFetchSessions(),
      leaderOf: () => null,
      followerChoice: () => undefined,
    },
    { fetchMaxBytes: 57_671_680 },
  );
  const response = await call(handler, new FakeContext(11), {
    replicaId: -1,
    maxWaitMs: 500,
    minBytes: 1,
    topics: [
      {
        topic: "t",
        partitions: [{ partition: 0, fetchOffset: offset, partitionMaxBytes: 1_048_576 }],
      },
    ],
    forgottenTopicsData: [],
  });
  if (typeof response === "symbol") throw new Error("The handler returned no response");
  const [partition] = response.responses[0]!.partitions;
  return partition!.errorCode === 0
    ? (partition!.records ?? "null")
    : errorName(partition!.errorCode);
}

async function list({ replicas }: Running, timestamp: bigint): Promise<object> {
  const handler = listOffsetsHandler({ replicas, offload: NO_OFFLOAD });
  const response = await call(handler, new FakeContext(7), {
    replicaId: -1,
    isolationLevel: 0,
    topics: [{ name: "t", partitions: [{ partitionIndex: 0, timestamp }] }],
  });
  if (typeof response === "symbol") throw new Error("The handler returned no response");
  return response.topics[0]!.partitions[0]!;
}

describe("replicas on real logs", () => {
  test.each([-1, 1])(
    "acks=%i without a flush policy waits for the write but not for an fsync",
    async (acks) => {
      const disk = new HeldDisk();
      const running = await start(disk);
      disk.hold("writev");
      disk.hold("datasync");
      const sent = send(running, batch(2), acks);
      expect(await stateOf(sent)).toBe("pending");
      disk.release("writev");
      expect(await sent).toBe("NONE 0");
      disk.release("datasync");
      await running.close();
    },
  );

  test.each([-1, 1])("acks=%i with flush.messages=1 waits for the fsync", async (acks) => {
    const disk = new HeldDisk();
    const running = await start(disk, { flushMessages: 1 });
    disk.hold("datasync");
    const sent = send(running, batch(2), acks);
    const fetched = fetch(running, 0);
    expect(await stateOf(sent)).toBe("pending");
    expect(await stateOf(fetched)).toBe("pending");
    disk.release("datasync");
    expect(await sent).toBe("NONE 0");
    expect(await fetched).toHaveLength(batch(2).length);
    await running.close();
  });

  test("keeps acknowledged records across a restart, and returns the original offset for a retry", async () => {
    const disk = new HeldDisk();
    const options = { producerId: 9, producerEpoch: 0, baseSequence: 0, timestampMs: 5_000 };
    const before = await start(disk);
    expect(await send(before, batch(3, options))).toBe("NONE 0");
    expect(await send(before, batch(1, { timestampMs: 7_000 }))).toBe("NONE 3");
    await before.close();

    const after = await start(disk);
    expect(after.replicas.partition("t", 0)!.highWatermark).toBe(4);
    expect(await send(after, batch(3, options))).toBe("NONE 0");
    expect(await send(after, batch(1, { timestampMs: 6_000 }))).toBe("NONE 4");
    expect(await fetch(after, 1)).toHaveLength(batch(3).length + 2 * batch(1).length);
    expect(await list(after, -1n)).toMatchObject({ offset: 5, leaderEpoch: 3 });
    expect(await list(after, -2n)).toMatchObject({ offset: 0, leaderEpoch: 3 });
    expect(await list(after, -3n)).toMatchObject({ offset: 3, timestamp: 7_000n });
    expect(await list(after, 5_001n)).toMatchObject({ offset: 3, timestamp: 7_000n });
    expect(await list(after, 7_001n)).toMatchObject({ offset: -1, timestamp: -1n });
    await after.close();
  });

  test("never acknowledges after a failed fsync, and rejects all later requests", async () => {
    const disk = new HeldDisk();
    const running = await start(disk, { flushMessages: 1 });
    disk.isFailing = true;
    const fetched = fetch(running, 0);
    expect(await send(running, batch())).toBe("KAFKA_STORAGE_ERROR -1");
    expect(await fetched).toBe("KAFKA_STORAGE_ERROR");
    expect(await send(running, batch())).toBe("KAFKA_STORAGE_ERROR -1");
    await running.close();
  });

  test("starts a recreated topic with an empty log", async () => {
    const disk = new HeldDisk();
    const running = await start(disk);
    await send(running, batch(3));
    await running.replicas.remove("t", 0);
    expect(await send(running, batch())).toBe("UNKNOWN_TOPIC_OR_PARTITION -1");
    await running.replicas.becomeLeader(assignmentOf());
    expect(await send(running, batch())).toBe("NONE 0");
    await running.close();
  });
});

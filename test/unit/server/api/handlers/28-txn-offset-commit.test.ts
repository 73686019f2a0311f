import { expect, test } from "vitest";
import { ZERO_UUID } from "../../../../../src/base/ids.ts";
import { errorName, KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import type { TxnOffsetCommitRequest } from "../../../../../src/protocol/messages/28-txn-offset-commit.ts";
import { offsetFetchHandler } from "../../../../../src/server/api/handlers/09-offset-fetch.ts";
import { txnOffsetCommitHandler } from "../../../../../src/server/api/handlers/28-txn-offset-commit.ts";
import type { TopicLookup } from "../../../../../src/server/metadata/image-queries.ts";
import type { TransactionalWrite } from "../../../../../src/server/transaction/contract.ts";
import { TOPIC_ID } from "../../../replica/support.ts";
import { GroupWorld } from "../../coordinator/support/group-world.ts";
import { callBytes, versionsOf } from "../../coordinator/support/handler-calls.ts";

const TOPICS: TopicLookup = {
  topicId: (name) => (name === "topic" ? TOPIC_ID : undefined),
  topicName: (topicId) => (topicId === TOPIC_ID ? "topic" : undefined),
  partitionCount: (name) => (name === "topic" ? 2 : undefined),
};

async function openHandler() {
  const world = await GroupWorld.open();
  const handler = txnOffsetCommitHandler({
    coordinator: world.coordinator,
    topics: TOPICS,
    verifyWrite: (write) => world.verifyWrite(write),
  });
  /** Commits an offset equal to the API version, and returns the error of each partition. */
  const call = async (
    version: number,
    partitionIndexes = [0],
    changed: Partial<TxnOffsetCommitRequest> = {},
  ) => {
    const partitions = partitionIndexes.map((partitionIndex) => ({
      partitionIndex,
      committedOffset: version,
      committedLeaderEpoch: -1,
      committedMetadata: null,
    }));
    const response = callBytes(handler, version, {
      transactionalId: "app",
      groupId: "group",
      producerId: 1,
      producerEpoch: 3,
      generationIdOrMemberEpoch: -1,
      memberId: "",
      groupInstanceId: null,
      topics: [
        {
          name: "topic",
          topicId: TOPIC_ID,
          partitions,
        },
      ],
      ...changed,
    });
    await world.clock.runUntilIdle();
    return (await response).topics[0]!.partitions.map(({ errorCode }) => errorName(errorCode));
  };
  return { world, handler, call };
}

test("commits in versions 0 to 6, and adds the partition to the transaction from version 5", async () => {
  const { world, handler, call } = await openHandler();
  expect(versionsOf(handler)).toEqual([0, 1, 2, 3, 4, 5, 6]);
  for (const version of versionsOf(handler)) {
    const writes: TransactionalWrite[] = [];
    world.verifyWrite = (write) => {
      writes.push(write);
      return Promise.resolve(() => {});
    };
    expect(await call(version, [2, 0])).toEqual(["UNKNOWN_TOPIC_OR_PARTITION", "NONE"]);
    expect(writes).toEqual([
      {
        transactionalId: "app",
        producerId: 1,
        producerEpoch: 3,
        topic: "__consumer_offsets",
        partitionIndex: 0,
        addsPartition: version >= 5,
      },
    ]);
    await world.endTransaction("commit");
    expect(await world.fetchAll()).toEqual([`topic-0=${version}`]);
  }
});

test.each([
  ["TRANSACTION_ABORTABLE", 3, "INVALID_TXN_STATE"],
  ["TRANSACTION_ABORTABLE", 4, "TRANSACTION_ABORTABLE"],
  ["NETWORK_EXCEPTION", 1, "COORDINATOR_NOT_AVAILABLE"],
  ["NETWORK_EXCEPTION", 2, "COORDINATOR_LOAD_IN_PROGRESS"],
  ["NOT_LEADER_OR_FOLLOWER", 3, "NOT_COORDINATOR"],
  ["INVALID_PRODUCER_EPOCH", 0, "INVALID_PRODUCER_EPOCH"],
] as const)(
  "reports verification error %s in version %i as %s",
  async (error, version, expected) => {
    const { world, call } = await openHandler();
    world.verifyWrite = () => Promise.reject(new KafkaError(error));
    expect(await call(version, [0, 1])).toEqual([expected, expected]);
    expect(world.log.batches).toEqual([]);
  },
);

test.each([
  [5, "ILLEGAL_GENERATION"],
  [6, "GROUP_ID_NOT_FOUND"],
])("reports an unknown group in version %i as %s", async (version, expected) => {
  const { call } = await openHandler();
  expect(await call(version, [0], { generationIdOrMemberEpoch: 1 })).toEqual([expected]);
});

test("rejects an offset for an unknown topic id, such as that of a deleted topic", async () => {
  const { world, call } = await openHandler();
  const partitions = [
    { partitionIndex: 0, committedOffset: 1, committedLeaderEpoch: -1, committedMetadata: null },
  ];
  const topics = [{ name: "topic", topicId: ZERO_UUID, partitions }];
  expect(await call(6, [], { topics })).toEqual(["UNKNOWN_TOPIC_ID"]);
  expect(world.log.batches).toEqual([]);
});

test("makes OffsetFetch with requireStable fail for the pending partitions only", async () => {
  const { world, call } = await openHandler();
  await call(3, [0, 1]);
  await world.endTransaction("commit");
  await call(4, [1]);
  const handler = offsetFetchHandler({
    clock: world.clock,
    coordinator: world.coordinator,
    topics: TOPICS,
  });
  for (const topics of [null, [{ name: "topic", partitionIndexes: [0, 1] }]]) {
    const response = await callBytes(handler, 7, {
      groupId: "group",
      topics,
      groups: [],
      requireStable: true,
    });
    expect(response.errorCode).toBe(0);
    const { partitions } = response.topics[0]!;
    expect(partitions.map((found) => [found.committedOffset, errorName(found.errorCode)])).toEqual([
      [3, "NONE"],
      [-1, "UNSTABLE_OFFSET_COMMIT"],
    ]);
  }
});

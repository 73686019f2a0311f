import { describe, expect, test } from "vitest";
import { ZERO_UUID } from "../../../../../src/base/ids.ts";
import type { Encodable, Infer, Message } from "../../../../../src/protocol/codec/schema.ts";
import type { TypedApiHandler } from "../../../../../src/server/api/api-handler.ts";
import type { PartitionImage } from "../../../../../src/server/metadata/image.ts";
import { errorCode, errorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import { shareGroupHeartbeatHandler } from "../../../../../src/server/api/handlers/76-share-group-heartbeat.ts";
import { shareGroupDescribeHandler } from "../../../../../src/server/api/handlers/77-share-group-describe.ts";
import { describeShareGroupOffsetsHandler } from "../../../../../src/server/api/handlers/90-describe-share-group-offsets.ts";
import { alterShareGroupOffsetsHandler } from "../../../../../src/server/api/handlers/91-alter-share-group-offsets.ts";
import { deleteShareGroupOffsetsHandler } from "../../../../../src/server/api/handlers/92-delete-share-group-offsets.ts";
import { topicLookup } from "../../../../../src/server/metadata/image-queries.ts";
import { UNRESTRICTED } from "../../../../../src/server/security/acl/access.ts";
import { idOf } from "../../group/support/consumer-world.ts";
import { ShareWorld } from "../../group/support/share-world.ts";
import { call, FakeContext } from "./support.ts";

/** The handlers, for a client that may do anything except with a resource named "secret". */
async function open() {
  const world = await ShareWorld.startSharing();
  world.setTopics({ topic: 4, unused: 1, secret: 1 });
  const { clock, coordinator, persister: sharePersister } = world;
  const image = () => world.image;
  const topics = topicLookup(image);
  const allows = (...args: unknown[]) => !args.includes("secret");
  const send =
    <Req extends Message, Res extends Message>(
      handler: TypedApiHandler<Req, Res>,
      version: number,
    ) =>
    (request: Encodable<Req>) => {
      const context = new FakeContext(version);
      context.access = { ...UNRESTRICTED, allows, authorize: allows };
      return world.settle(call(handler, context, request)) as Promise<Infer<Res>>;
    };
  // Partition 3 has no leader.
  const highWatermarks = (_: unknown, partitions: ReadonlyMap<PartitionImage, unknown>) =>
    Promise.resolve(
      new Map(
        [...partitions.keys()]
          .filter(({ partitionIndex }) => partitionIndex !== 3)
          .map((partition) => [partition, 100]),
      ),
    );
  const describeOffsets = send(
    describeShareGroupOffsetsHandler({ clock, coordinator, sharePersister, image, highWatermarks }),
    1,
  );
  return {
    world,
    heartbeat: send(shareGroupHeartbeatHandler({ coordinator }), 1),
    describeGroups: send(shareGroupDescribeHandler({ coordinator }), 1),
    describeOffsets: async (
      queried: { topicName: string; partitions: number[] }[] | null,
      groupId = "group",
    ) => (await describeOffsets({ groups: [{ groupId, topics: queried }] })).groups[0],
    alter: send(alterShareGroupOffsetsHandler({ coordinator, topics }), 0),
    remove: send(deleteShareGroupOffsetsHandler({ coordinator, topics }), 0),
  };
}

test.each([
  ["NONE", { memberId: "m".repeat(36) }],
  ["INVALID_REQUEST", { memberId: "m".repeat(37) }],
  ["INVALID_REQUEST", { memberId: "" }],
  ["GROUP_AUTHORIZATION_FAILED", { groupId: "secret" }],
  ["TOPIC_AUTHORIZATION_FAILED", { subscribedTopicNames: ["topic", "secret"] }],
])("ShareGroupHeartbeat returns %s for %j", async (error, fields) => {
  const { world, heartbeat } = await open();
  const request = {
    groupId: "group",
    memberId: "m",
    memberEpoch: 0,
    subscribedTopicNames: ["topic"],
  };
  expect(errorName((await heartbeat({ ...request, ...fields })).errorCode)).toBe(error);
  expect(await world.list()).toHaveLength(error === "NONE" ? 1 : 0);
});

test("ShareGroupDescribe has an error per group, and hides a group with a topic that the client may not see", async () => {
  const { world, describeGroups } = await open();
  const errorsOf = async (...groupIds: string[]) => {
    const { groups } = await describeGroups({ groupIds, includeAuthorizedOperations: false });
    return groups.map((group) => errorName(group.errorCode));
  };
  await world.subscribe("a");
  expect(await errorsOf("group", "unknown", "", "secret")).toEqual([
    "NONE",
    "GROUP_ID_NOT_FOUND",
    "INVALID_GROUP_ID",
    "GROUP_AUTHORIZATION_FAILED",
  ]);
  await world.subscribe("b", ["secret"]);
  await world.shareBeat("b");
  expect(await errorsOf("group")).toEqual(["TOPIC_AUTHORIZATION_FAILED"]);
});

describe("DescribeShareGroupOffsets", () => {
  test("returns the lag where the state and the high watermark are known", async () => {
    const { world, describeOffsets } = await open();
    const state = { stateEpoch: 2, leaderEpoch: 4, startOffset: 10, deliveryCompleteCount: 7 };
    for (const index of [0, 2, 3]) world.persister.states.set(`group:topic-${index}`, state);
    world.persister.errors.set("group:topic-2", "COORDINATOR_NOT_AVAILABLE");
    const { topics } = await describeOffsets([
      { topicName: "topic", partitions: [0, 1, 2, 3, 9] },
      { topicName: "missing", partitions: [0] },
      { topicName: "secret", partitions: [0] },
    ]);
    const none = { startOffset: -1, lag: -1, errorCode: 0 };
    expect(topics).toMatchObject([
      {
        topicId: idOf("topic"),
        partitions: [
          { startOffset: 10, leaderEpoch: 4, lag: 83, errorCode: 0 },
          none,
          none,
          { lag: -1, errorCode: errorCode("LEADER_NOT_AVAILABLE") },
          none,
        ],
      },
      { topicId: ZERO_UUID, partitions: [none] },
      { topicId: ZERO_UUID, partitions: [{ errorCode: errorCode("TOPIC_AUTHORIZATION_FAILED") }] },
    ]);
  });

  test("without topics, returns the initialized ones that the client may see", async () => {
    const { world, describeOffsets } = await open();
    await world.useAndLeave(["topic", "secret"]);
    expect((await describeOffsets(null)).topics).toMatchObject([
      { topicName: "topic", partitions: { length: 4 } },
    ]);
    expect(await describeOffsets(null, "unknown")).toMatchObject({ errorCode: 0, topics: [] });
    expect(errorName((await describeOffsets(null, "secret")).errorCode)).toBe(
      "GROUP_AUTHORIZATION_FAILED",
    );
    world.image = { ...world.image, features: new Map() };
    expect(errorName((await describeOffsets(null)).errorCode)).toBe("UNSUPPORTED_VERSION");
  });
});

test("AlterShareGroupOffsets has an error per partition, and changes only the valid ones", async () => {
  const { world, alter } = await open();
  world.persister.errors.set("group:topic-3", "REQUEST_TIMED_OUT");
  const at = (partitionIndex: number, startOffset: number | bigint = 5) => ({
    partitionIndex,
    startOffset,
  });
  const { responses } = await alter({
    groupId: "group",
    topics: [
      {
        topicName: "topic",
        partitions: [at(0), at(1, -9), at(2, 2n ** 62n), at(3), at(4), at(-1)],
      },
      { topicName: "missing", partitions: [at(0)] },
      { topicName: "secret", partitions: [at(0)] },
    ],
  });
  expect(
    responses.map(({ partitions }) => partitions.map((each) => errorName(each.errorCode))),
  ).toEqual([
    ["NONE", "NONE", "NONE", "REQUEST_TIMED_OUT", "UNKNOWN_TOPIC_OR_PARTITION", "INVALID_REQUEST"],
    ["UNKNOWN_TOPIC_OR_PARTITION"],
    ["TOPIC_AUTHORIZATION_FAILED"],
  ]);
  expect(world.persister.startOffsets()).toEqual({
    "group:topic-0": 5,
    "group:topic-1": -1,
    "group:topic-2": Number.MAX_SAFE_INTEGER,
  });
  await world.subscribe("a");
  expect(await alter({ groupId: "group", topics: [] })).toMatchObject({
    errorCode: errorCode("NON_EMPTY_GROUP"),
  });
});

test("DeleteShareGroupOffsets has an error per topic, and can be repeated after a failure", async () => {
  const { world, remove } = await open();
  const errorsOf = async (...names: string[]) => {
    const response = await remove({
      groupId: "group",
      topics: names.map((topicName) => ({ topicName })),
    });
    return [response, ...response.responses].map((each) => errorName(each.errorCode));
  };
  expect(await errorsOf("topic")).toEqual(["GROUP_ID_NOT_FOUND"]);
  await world.useAndLeave(["topic", "secret"]);
  world.persister.errors.set("group:topic-1", "REQUEST_TIMED_OUT");
  expect(await errorsOf("topic", "unused", "missing", "secret")).toEqual([
    "NONE",
    "REQUEST_TIMED_OUT",
    "UNKNOWN_TOPIC_OR_PARTITION",
    "UNKNOWN_TOPIC_OR_PARTITION",
    "TOPIC_AUTHORIZATION_FAILED",
  ]);
  world.persister.errors.clear();
  expect(await errorsOf("topic")).toEqual(["NONE", "NONE"]);
  expect(Object.keys(world.persister.startOffsets())).toEqual(["group:secret-0"]);
  expect(await errorsOf("topic")).toEqual(["NONE", "UNKNOWN_TOPIC_OR_PARTITION"]);
  expect(await world.list()).toEqual(["share Empty"]);
});

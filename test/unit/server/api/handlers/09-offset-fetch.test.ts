import { expect, test } from "vitest";
import { type Uuid, ZERO_UUID } from "../../../../../src/base/ids.ts";
import { errorCode } from "../../../../../src/protocol/errors/kafka-error.ts";
import type { OffsetFetchRequest } from "../../../../../src/protocol/messages/09-offset-fetch.ts";
import type { TopicLookup } from "../../../../../src/server/metadata/image-queries.ts";
import { offsetFetchHandler } from "../../../../../src/server/api/handlers/09-offset-fetch.ts";
import { GroupWorld } from "../../coordinator/support/group-world.ts";
import { callBytes, versionsOf } from "../../coordinator/support/handler-calls.ts";

const TOPIC_ID = "topicAAAAAAAAAAAAAAAAA" as Uuid;
const OTHER_ID = "otherAAAAAAAAAAAAAAAAA" as Uuid;

const TOPICS: TopicLookup = {
  topicId: (name) => (name === "topic" ? TOPIC_ID : undefined),
  topicName: (topicId) => (topicId === TOPIC_ID ? "topic" : undefined),
  partitionCount: (name) => (name === "topic" ? 2 : undefined),
};

type Query = {
  readonly groupId: string;
  readonly topics: { name: string; topicId: Uuid }[] | null;
};

function request(version: number, ...groups: Query[]): OffsetFetchRequest {
  const [single] = groups;
  const partitionIndexes = [0, 5];
  return {
    groupId: version < 8 ? single!.groupId : "",
    topics:
      version < 8 ? (single!.topics?.map(({ name }) => ({ name, partitionIndexes })) ?? null) : [],
    groups:
      version < 8
        ? []
        : groups.map(({ groupId, topics }) => ({
            groupId,
            memberId: null,
            memberEpoch: -1,
            topics: topics?.map((topic) => ({ ...topic, partitionIndexes })) ?? null,
          })),
    requireStable: false,
  };
}

async function openHandler({ matchesByName = false } = {}) {
  const world = await GroupWorld.open();
  await world.commit(42);
  const handler = offsetFetchHandler({
    clock: world.clock,
    coordinator: world.coordinator,
    topics: TOPICS,
    matchesByName,
  });
  const call = async (version: number, ...groups: Query[]) => {
    const response = await callBytes(handler, version, request(version, ...groups));
    return version < 8
      ? [{ topics: response.topics, errorCode: response.errorCode }]
      : response.groups;
  };
  return { world, handler, call };
}

const REQUESTED_TOPICS = [{ name: "topic", topicId: TOPIC_ID }];

test("returns committed offsets in versions 1 to 10, and -1 without an error if there is none", async () => {
  const { handler, call } = await openHandler();
  expect(versionsOf(handler)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  for (const version of versionsOf(handler)) {
    const [group] = await call(version, { groupId: "group", topics: REQUESTED_TOPICS });
    expect(group).toMatchObject({
      errorCode: 0,
      topics: [
        {
          partitions: [
            { partitionIndex: 0, committedOffset: 42, metadata: "", errorCode: 0 },
            { partitionIndex: 5, committedOffset: -1, metadata: "", errorCode: 0 },
          ],
        },
      ],
    });
    expect(group!.topics[0]).toMatchObject(
      version >= 10 ? { topicId: TOPIC_ID } : { name: "topic" },
    );
  }
});

test("returns all of the group's offsets for null topics, from v2", async () => {
  const { world, handler, call } = await openHandler();
  await world.commit(0, {
    offsets: [
      {
        topic: "gone",
        topicId: ZERO_UUID,
        partitionIndex: 1,
        offset: 7,
        leaderEpoch: -1,
        metadata: "",
      },
    ],
  });
  for (const version of versionsOf(handler).slice(1)) {
    const [group] = await call(version, { groupId: "group", topics: null });
    // From v10 the deleted topic is omitted, because it has no id.
    expect(group!.topics).toHaveLength(version >= 10 ? 1 : 2);
    const [none] = await call(version, { groupId: "unknown", topics: null });
    expect(none).toMatchObject({ topics: [], errorCode: 0 });
  }
});

test("does not return offsets committed for a deleted topic of the same name", async () => {
  const { world, handler, call } = await openHandler();
  const partition = { topic: "topic", partitionIndex: 0, leaderEpoch: -1, metadata: "" };
  await world.commit(0, { offsets: [{ ...partition, topicId: OTHER_ID, offset: 1_000 }] });
  for (const version of versionsOf(handler)) {
    const [group] = await call(version, { groupId: "group", topics: REQUESTED_TOPICS });
    expect(group!.topics[0]!.partitions[0]).toMatchObject({ committedOffset: -1, errorCode: 0 });
  }
});

test("with matchesByName, returns a deleted topic's offsets unless the request has topic ids", async () => {
  const { world, call } = await openHandler({ matchesByName: true });
  const partition = { topic: "topic", partitionIndex: 0, leaderEpoch: -1, metadata: "" };
  await world.commit(0, { offsets: [{ ...partition, topicId: OTHER_ID, offset: 1_000 }] });
  const offsetIn = async (version: number) => {
    const [group] = await call(version, { groupId: "group", topics: REQUESTED_TOPICS });
    return group!.topics[0]!.partitions[0]!.committedOffset;
  };
  expect([await offsetIn(9), await offsetIn(10)]).toEqual([1_000, -1]);
});

test("returns several groups in request order", async () => {
  const { call } = await openHandler();
  const groups = await call(
    8,
    { groupId: "unknown", topics: REQUESTED_TOPICS },
    { groupId: "group", topics: REQUESTED_TOPICS },
  );
  expect(groups).toMatchObject([{ groupId: "unknown" }, { groupId: "group" }]);
  expect(groups.map(({ topics }) => topics[0]!.partitions[0]!.committedOffset)).toEqual([-1, 42]);
});

test("fails only the partitions of an unknown topic id", async () => {
  const { call } = await openHandler();
  const [group] = await call(10, {
    groupId: "group",
    topics: [{ name: "", topicId: OTHER_ID }, ...REQUESTED_TOPICS],
  });
  expect(group).toMatchObject({
    errorCode: 0,
    topics: [
      {
        topicId: OTHER_ID,
        partitions: [
          { errorCode: errorCode("UNKNOWN_TOPIC_ID"), committedOffset: -1 },
          { errorCode: errorCode("UNKNOWN_TOPIC_ID"), committedOffset: -1 },
        ],
      },
      { topicId: TOPIC_ID, partitions: [{ committedOffset: 42 }, { committedOffset: -1 }] },
    ],
  });
});

test("returns NOT_COORDINATOR for the group, or for each partition in v1", async () => {
  const { world, handler, call } = await openHandler();
  world.coordinator.onResignation(0);
  const code = errorCode("NOT_COORDINATOR");
  for (const version of versionsOf(handler)) {
    const [group] = await call(version, { groupId: "group", topics: REQUESTED_TOPICS });
    if (version === 1) {
      expect(group!.topics[0]!.partitions.map((partition) => partition.errorCode)).toEqual([
        code,
        code,
      ]);
    } else {
      expect(group).toMatchObject({ errorCode: code, topics: [] });
    }
  }
});

test("returns an offset of 2^63 - 1 exactly in every version", async () => {
  const { world, handler, call } = await openHandler();
  await world.commit(2n ** 63n - 1n);
  for (const version of versionsOf(handler)) {
    const [group] = await call(version, { groupId: "group", topics: REQUESTED_TOPICS });
    expect(group!.topics[0]!.partitions[0]!.committedOffset).toBe(2n ** 63n - 1n);
  }
});

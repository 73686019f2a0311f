import { expect, test } from "vitest";
import { mergeMetadata } from "../../../src/timeline/metadata-history.ts";
import type {
  ChangedPartition,
  ChangedTopic,
  MetadataChange,
} from "../../../src/intercept/ledger/metadata-changes.ts";

function topic(topicId: string, state: Partial<ChangedPartition>, isCompacted = false) {
  const flush = { flushMessages: null, flushMs: null };
  const config = { minInsyncReplicas: 2, isUncleanElectionEnabled: false, isCompacted, ...flush };
  const epochs = { partitionEpoch: 0, leaderEpoch: 0 };
  const first = { partition: 0, replicas: [1, 2], isr: [1, 2], leader: 1, isRecovering: false };
  return { topicId, name: "orders", config, partitions: [{ ...first, ...epochs, ...state }] };
}

function change(timeMs: number, offset: number, ...topics: ChangedTopic[]): MetadataChange {
  return { timeMs, offset, topics, isFull: false, deletedTopicIds: [] };
}

test("a change counts once, at the time of the first node, and a lagging node undoes nothing", () => {
  const elected = { leader: 2, leaderEpoch: 1, partitionEpoch: 1, isRecovering: true };
  const { topics, partitionStates, currentStates } = mergeMetadata([
    change(2, 10, topic("a", {})),
    change(5, 20, topic("a", elected, true)),
    change(1, 10, topic("a", {})),
    change(4, 20, topic("a", elected, true)),
    change(6, 21, topic("a", { ...elected, partitionEpoch: 2, isr: [2] }, true)),
    { ...change(7, 10, topic("a", {})), isFull: true },
  ]);
  expect(partitionStates).toMatchObject([
    { timeMs: 1, leader: 1, isUnclean: false },
    { timeMs: 4, leader: 2, isUnclean: true },
    { timeMs: 6, isr: [2], isUnclean: false },
  ]);
  expect(currentStates).toEqual([partitionStates[2]]);
  expect(topics[0]?.configs).toMatchObject([
    { timeMs: 1, isCompacted: false },
    { timeMs: 4, isCompacted: true },
  ]);
});

test("a topic that is created again is another topic", () => {
  const { topics, currentStates } = mergeMetadata([
    change(1, 10, topic("a", {})),
    { ...change(2, 20, topic("b", {})), deletedTopicIds: ["a"] },
    change(3, 10, topic("a", {})),
  ]);
  expect(topics).toMatchObject([
    { topicId: "a", deletedMs: 2 },
    { topicId: "b", createdMs: 2, deletedMs: null },
  ]);
  expect(currentStates).toMatchObject([{ topicId: "b" }]);
});

test.each([
  [9, null],
  [11, 2],
])("a restarted node at offset %i that lacks a topic of offset 10: deleted at %s", (offset, ms) => {
  const changes = [change(1, 10, topic("a", {})), { ...change(2, offset), isFull: true }];
  expect(mergeMetadata(changes).topics[0]?.deletedMs).toBe(ms);
});

test("__consumer_offsets has a history of its own, and is not among the audited topics", () => {
  const offsets = { ...topic("a", {}), name: "__consumer_offsets" };
  expect(mergeMetadata([change(1, 10, offsets)])).toMatchObject({
    topics: [],
    partitionStates: [],
    currentStates: [],
    offsetsTopic: { configs: [{ flushMessages: null }], partitionStates: [{ isr: [1, 2] }] },
  });
});

test("a topic that is lost with all disks does not count as deleted when the new quorum lacks it", () => {
  const { currentStates, lostTopicIds } = mergeMetadata(
    [change(1, 10, topic("a", {})), { ...change(3, 20, topic("b", {})), isFull: true }],
    [{ createdBeforeMs: 2 }],
  );
  expect(currentStates.map(({ topicId }) => topicId)).toEqual(["a", "b"]);
  expect([...lostTopicIds]).toEqual(["a"]);
});

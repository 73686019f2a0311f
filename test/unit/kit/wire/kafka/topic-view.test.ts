import { expect, test } from "vitest";
import { type Uuid, uuidFromBytes } from "../../../../../src/base/ids.ts";
import { type ReportedTopic, TopicView } from "../../../../../src/kit/wire/kafka/topic-view.ts";

const OLD_ID = uuidFromBytes(Buffer.alloc(16, 1));
const NEW_ID = uuidFromBytes(Buffer.alloc(16, 2));

function report(
  leaderId: number,
  leaderEpoch: number,
  isrNodes: number[],
  topicId: Uuid = OLD_ID,
): ReportedTopic {
  const replicas = { replicaNodes: [1, 2, 3], offlineReplicas: [], isrNodes };
  const partitions = [{ errorCode: 0, partitionIndex: 0, leaderId, leaderEpoch, ...replicas }];
  return {
    errorCode: 0,
    name: "t",
    topicId,
    isInternal: false,
    topicAuthorizedOperations: 0,
    partitions,
  };
}

test.each([
  ["a higher leader epoch from any broker", 3, report(2, 6, [2]), true],
  ["a lower leader epoch, even from the leader", 1, report(2, 4, [1, 2]), false],
  ["another ISR from the leader", 1, report(1, 5, [1]), true],
  ["another ISR from a follower", 2, report(1, 5, [1, 2, 3]), false],
  ["a missing leader in the same epoch from a follower", 2, report(-1, 5, [1, 2]), false],
  ["the same state", 1, report(1, 5, [1, 2]), false],
])("whether %s changes a partition", (_what, reporterId, reported, isChanged) => {
  const view = new TopicView();
  const feed = view.newFeed();
  view.update(1, report(1, 5, [1, 2]));
  const { partitionEpoch } = feed(0)!.topics[0]!.partitions[0]!;
  view.update(reporterId, reported);
  const next = feed(1)?.topics[0]?.partitions[0];
  expect(next && next.partitionEpoch > partitionEpoch).toBe(isChanged ? true : undefined);
});

test("a topic is deleted only by a broker that has listed it, and a late report does not restore it", () => {
  const view = new TopicView();
  const feed = view.newFeed();
  view.update(1, report(1, 0, [1]));
  feed(0);
  view.remove(2, view.topicByName("t")!);
  expect(feed(1)).toBeNull();
  view.remove(1, view.topicByName("t")!);
  view.update(2, report(1, 0, [1]));
  expect(feed(2)).toMatchObject({ topics: [], deletedTopicIds: [OLD_ID] });
});

test("a new id replaces a topic of the same name for good", () => {
  const view = new TopicView();
  for (const id of [OLD_ID, NEW_ID, OLD_ID]) view.update(1, report(1, 0, [1], id));
  expect(view.topics).toMatchObject([{ topicId: NEW_ID }]);
});

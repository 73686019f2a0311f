import { describe, expect, test } from "vitest";
import { InvariantError } from "../../../../src/base/assert.ts";
import { ZERO_UUID } from "../../../../src/base/ids.ts";
import { metadataRecord } from "../../../../src/server/controller/core/controller.ts";
import { deleteTopics } from "../../../../src/server/controller/delete-topics.ts";
import {
  configKey,
  EMPTY_IMAGE,
  type MetadataImage,
} from "../../../../src/server/metadata/image.ts";
import { ImageBuilder, deltaFromEmpty } from "../../../../src/server/metadata/image-builder.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { apply, clusterOf, topic, uuid, withTopics } from "../controller/cluster-image.ts";

function delta(image: MetadataImage, ...batches: (readonly Buffer[])[]) {
  const builder = new ImageBuilder(image);
  let baseOffset = image.offset + 1;
  for (const records of batches) {
    const lastOffset = baseOffset + Math.max(records.length, 1) - 1;
    builder.replayBatch({ baseOffset, lastOffset, leaderEpoch: 3, timestampMs: 0, records });
    baseOffset = lastOffset + 1;
  }
  return builder.build();
}

const remove = (image: MetadataImage, name: string) =>
  deleteTopics(image, [{ name, topicId: ZERO_UUID }], UNRESTRICTED).records;

describe("ImageBuilder", () => {
  test("never modifies the base image", () => {
    const before = withTopics(clusterOf(1), topic("x", { numPartitions: 3 }));
    const copy = structuredClone(before);
    const x = before.topicsByName.get("x")!;
    apply(before, [
      metadataRecord("partitionChange", { partitionId: 1, topicId: x.topicId, leader: -1 }),
      metadataRecord("config", { resourceType: 2, resourceName: "x", name: "a", value: "b" }),
      metadataRecord("producerIds", { brokerId: 1, brokerEpoch: 2, nextProducerId: 1000 }),
      metadataRecord("topic", { name: "y", topicId: uuid() }),
    ]);
    expect(before).toEqual(copy);
  });

  test("shares unchanged parts with the base image", () => {
    const before = withTopics(clusterOf(1), topic("x"), topic("y"));
    const { topicId } = before.topicsByName.get("x")!;
    const after = apply(before, [
      metadataRecord("partitionChange", { partitionId: 0, topicId, leader: -1 }),
    ]);
    expect(after.topicsByName.get("y")).toBe(before.topicsByName.get("y"));
    expect(after.brokers).toBe(before.brokers);
    expect(after.configs).toBe(before.configs);
  });

  test("builds the same image from the same records, however they are batched", () => {
    const begin = clusterOf(1);
    const topicId = uuid();
    const records = [
      metadataRecord("topic", { name: "a.b", topicId }),
      metadataRecord("config", { resourceType: 2, resourceName: "a.b", name: "k", value: "v" }),
      metadataRecord("partition", {
        partitionId: 0,
        topicId,
        replicas: [1],
        isr: [1],
        removingReplicas: [],
        addingReplicas: [],
        leader: 1,
        leaderEpoch: 0,
        partitionEpoch: 0,
        directories: [uuid()],
      }),
      metadataRecord("partitionChange", { partitionId: 0, topicId, leader: -1, isr: [] }),
    ];
    const whole = delta(begin, records).image;
    expect(delta(begin, ...records.map((record) => [record])).image).toEqual(whole);
    expect(whole.collidingNames.get("a_b")).toBe("a.b");
    expect(whole.offset).toBe(begin.offset + 4);
  });

  test("rejects a gap in the log", () => {
    const builder = new ImageBuilder(EMPTY_IMAGE);
    const batch = { lastOffset: 7, leaderEpoch: 1, timestampMs: 0, records: [] };
    expect(() => builder.replayBatch({ ...batch, baseOffset: 1 })).toThrow(InvariantError);
  });

  test("rejects non-increasing producer ids and unsupported record types", () => {
    const image = apply(clusterOf(1), [
      metadataRecord("producerIds", { brokerId: 1, brokerEpoch: 2, nextProducerId: 1000 }),
    ]);
    const replay = (record: Buffer) => () => apply(image, [record]);
    const again = { brokerId: 1, brokerEpoch: 2, nextProducerId: 1000 };
    expect(replay(metadataRecord("producerIds", again))).toThrow(InvariantError);
    expect(replay(metadataRecord("beginTransaction", {}))).toThrow(InvariantError);
  });

  test("removes a resource's config entry when its last key is deleted", () => {
    const setting = { resourceType: 2, resourceName: "x", name: "k" };
    const key = configKey(2, "x");
    const set = apply(clusterOf(1), [metadataRecord("config", { ...setting, value: "v" })]);
    expect(set.configs.get(key)).toEqual(new Map([["k", "v"]]));
    const unset = apply(set, [metadataRecord("config", { ...setting, value: null })]);
    expect(unset.configs.has(key)).toBe(false);
  });

  test("clears the ELR and increments the partition epoch on ClearElrRecord", () => {
    const before = withTopics(clusterOf(1), topic("x"), topic("y"));
    const { topicId } = before.topicsByName.get("x")!;
    const change = { partitionId: 0, topicId, eligibleLeaderReplicas: [2], lastKnownElr: [3] };
    const eligible = apply(before, [metadataRecord("partitionChange", change)]);
    const after = apply(eligible, [metadataRecord("clearElr", { topicName: "x" })]);
    expect(after.topicsByName.get("x")!.partitions[0]).toMatchObject({
      eligibleLeaderReplicas: [],
      lastKnownElr: [],
      partitionEpoch: 2,
    });
    expect(after.topicsByName.get("y")).toBe(before.topicsByName.get("y"));
  });
});

describe("MetadataDelta", () => {
  test("lists changed, removed and reconfigured topics", () => {
    const before = withTopics(clusterOf(1), topic("kept"), topic("gone"), topic("set"));
    const after = delta(before, remove(before, "gone"), [
      metadataRecord("config", { resourceType: 2, resourceName: "set", name: "k", value: "v" }),
      metadataRecord("topic", { name: "new", topicId: uuid() }),
    ]);
    expect(after.changedTopics.map(({ name }) => name)).toEqual(["new"]);
    expect(after.removedTopics.map(({ name }) => name)).toEqual(["gone"]);
    expect(after.reconfiguredTopics).toEqual(["set"]);
  });

  test("lists a topic recreated with a new id as both removed and changed", () => {
    const before = withTopics(clusterOf(1), topic("x"));
    const topicId = uuid();
    const after = delta(before, remove(before, "x"), [
      metadataRecord("topic", { name: "x", topicId }),
      metadataRecord("config", { resourceType: 2, resourceName: "x", name: "k", value: "v" }),
    ]);
    expect(after.removedTopics).toEqual([before.topicsByName.get("x")]);
    expect(after.changedTopics.map((changed) => changed.topicId)).toEqual([topicId]);
    expect(after.reconfiguredTopics).toEqual([]);
  });

  test("lists only the id of a topic that was created and deleted within it", () => {
    const before = clusterOf(1);
    const topicId = uuid();
    const after = delta(
      before,
      [metadataRecord("topic", { name: "x", topicId })],
      [metadataRecord("removeTopic", { topicId })],
    );
    expect([after.changedTopics, after.removedTopics]).toEqual([[], []]);
    expect(after.removedTopicIds).toEqual(new Set([topicId]));
  });

  test("lists all topics as changed when starting from the empty image", () => {
    const image = withTopics(clusterOf(1), topic("x"), topic("y"));
    expect(deltaFromEmpty(image).changedTopics.map(({ name }) => name)).toEqual(["x", "y"]);
  });
});

import { describe, expect, test } from "vitest";
import { errorName, KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { alterPartition } from "../../../../src/server/controller/alter-partition.ts";
import { assignReplicasToDirs } from "../../../../src/server/controller/assign-replicas.ts";
import { fenceBroker } from "../../../../src/server/controller/fencing/operations.ts";
import { registerBroker } from "../../../../src/server/controller/broker-registration.ts";
import { metadataRecord } from "../../../../src/server/controller/core/controller.ts";
import {
  LOST_DIRECTORY,
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
} from "../../../../src/server/metadata/image.ts";
import {
  alterPartitionReassignments,
  listPartitionReassignments,
} from "../../../../src/server/controller/partition-reassignments.ts";
import { TopicConfigs } from "../../../../src/server/metadata/topic-configs.ts";
import {
  apply,
  clusterOf,
  DEFAULTS,
  registration,
  topic,
  uuid,
  withTopics,
} from "./cluster-image.ts";

const { topicConfigs } = DEFAULTS;
const IMAGE = withTopics(
  clusterOf(1, 2, 3, 4),
  topic("x", {
    assignments: [{ partitionIndex: 0, brokerIds: [1, 2, 3] }],
    configs: [{ name: "min.insync.replicas", value: "2" }],
  }),
);
const { topicId } = IMAGE.topicsByName.get("x")!;
const partitionOf = (image: MetadataImage) => image.topicsById.get(topicId)!.partitions[0]!;
const epochOf = (image: MetadataImage, brokerId: number) =>
  image.brokers.get(brokerId)?.brokerEpoch ?? -1;

function changed(fields: Partial<PartitionImage>, image = IMAGE): MetadataImage {
  return apply(image, [metadataRecord("partitionChange", { topicId, partitionId: 0, ...fields })]);
}

interface Overrides {
  readonly brokerId?: number;
  readonly epochs?: ReadonlyMap<number, number>;
  readonly leaderEpoch?: number;
  readonly partitionEpoch?: number;
  readonly leaderRecoveryState?: number;
  readonly topicId?: typeof topicId;
  readonly partitionIndex?: number;
}

/** Sends AlterPartition as the leader, with the image's current epochs unless overridden. */
function requestIsr(image: MetadataImage, isr: readonly number[], over: Overrides = {}) {
  const { leader, leaderEpoch, partitionEpoch } = partitionOf(image);
  const { brokerId = leader, epochs, topicId: id = topicId, partitionIndex = 0, ...fields } = over;
  const { records, response } = alterPartition(
    image,
    {
      brokerId,
      brokerEpoch: epochOf(image, brokerId),
      topics: [
        {
          topicId: id,
          partitions: [
            {
              partitionIndex,
              leaderEpoch,
              partitionEpoch,
              leaderRecoveryState: 0,
              newIsr: [],
              ...fields,
              newIsrWithEpochs: isr.map((member) => ({
                brokerId: member,
                brokerEpoch: epochs?.get(member) ?? epochOf(image, member),
              })),
            },
          ],
        },
      ],
    },
    topicConfigs,
  );
  const result = response[0]!.partitions[0]!;
  return {
    error: errorName(result.errorCode),
    result,
    records,
    partition: partitionOf(apply(image, records)),
  };
}

describe("AlterPartition", () => {
  test("applies the leader's ISR and returns the new partition state", () => {
    const { error, result, partition } = requestIsr(IMAGE, [1, 2]);
    expect(error).toBe("NONE");
    expect(partition).toMatchObject({ isr: [1, 2], leader: 1, leaderEpoch: 0, partitionEpoch: 1 });
    expect(result).toMatchObject({
      leaderId: 1,
      leaderEpoch: 0,
      partitionEpoch: 1,
      isr: [1, 2],
      leaderRecoveryState: 0,
    });
  });

  test("fills the ELR below min ISR and clears it when min ISR is met", () => {
    const image = changed({ isr: [1, 2] });
    const shrunk = requestIsr(image, [1]).partition;
    expect(shrunk).toMatchObject({ isr: [1], eligibleLeaderReplicas: [2] });
    const again = changed({ isr: [1], eligibleLeaderReplicas: [2], lastKnownElr: [3] });
    expect(requestIsr(again, [1, 2]).partition).toMatchObject({
      isr: [1, 2],
      eligibleLeaderReplicas: [],
      lastKnownElr: [],
    });
  });

  test("rejects stale or future epochs, a non-leader and unknown partitions", () => {
    const image = changed({ leader: 1, isr: [1, 2] });
    const stale: readonly (readonly [Overrides, string])[] = [
      [{ leaderEpoch: 0 }, "FENCED_LEADER_EPOCH"],
      [{ leaderEpoch: 2 }, "NOT_CONTROLLER"],
      [{ partitionEpoch: 0 }, "INVALID_UPDATE_VERSION"],
      [{ partitionEpoch: 2 }, "NOT_CONTROLLER"],
      [{ brokerId: 2 }, "INVALID_REQUEST"],
      [{ partitionIndex: 7 }, "UNKNOWN_TOPIC_OR_PARTITION"],
      [{ topicId: uuid() }, "UNKNOWN_TOPIC_ID"],
    ];
    for (const [over, expected] of stale) {
      expect(requestIsr(image, [1], over)).toMatchObject({ error: expected, records: [] });
    }
  });

  test("raises the leader epoch, and changes nothing else, if the request has no ISR", () => {
    const image = changed({ isr: [1], eligibleLeaderReplicas: [2], lastKnownElr: [3] });
    const { error, partition } = requestIsr(image, [], { leaderEpoch: 40 });
    expect(error).toBe("NONE");
    expect(partition).toEqual({ ...partitionOf(image), leaderEpoch: 40, partitionEpoch: 2 });
  });

  test.each<[string, Overrides, string]>([
    ["for a follower", { brokerId: 2 }, "INVALID_REQUEST"],
    ["from a stale partition epoch", { partitionEpoch: 0 }, "INVALID_UPDATE_VERSION"],
    ["so far that elections would overflow it", { leaderEpoch: 2 ** 31 - 1 }, "INVALID_REQUEST"],
  ])("does not raise the leader epoch %s", (_why, over, error) => {
    const raised = requestIsr(changed({ isr: [1, 2] }), [], { leaderEpoch: 40, ...over });
    expect(raised).toMatchObject({ error, records: [] });
  });

  test("invalidates earlier requests when the leader requests the current ISR", () => {
    const { result, records, partition } = requestIsr(IMAGE, [1, 2, 3]);
    expect(result).toMatchObject({ errorCode: 0, partitionEpoch: 1, isr: [1, 2, 3] });
    expect(partition).toMatchObject({ leader: 1, leaderEpoch: 0, partitionEpoch: 1 });
    const late = requestIsr(apply(IMAGE, records), [1, 2], { partitionEpoch: 0 });
    expect(late).toMatchObject({ error: "INVALID_UPDATE_VERSION", records: [] });
  });

  test.each<[string, number[], Overrides]>([
    ["with a broker that is not a replica", [1, 4], {}],
    ["with a duplicate member", [1, 2, 2], {}],
    ["that is empty", [], {}],
    ["marked as recovering when the leader is not", [1], { leaderRecoveryState: 1 }],
    ["with an unknown recovery state", [1], { leaderRecoveryState: 7 }],
  ])("rejects an ISR %s", (_why, isr, over) => {
    expect(requestIsr(IMAGE, isr, over)).toMatchObject({ error: "INVALID_REQUEST", records: [] });
  });

  test("elects another ISR member when the leader resigns, and removes the old leader from the ISR", () => {
    const { error, partition } = requestIsr(changed({ leader: 1, isr: [1, 2, 3] }), [2, 3]);
    expect(error).toBe("NEW_LEADER_ELECTED");
    expect(partition).toMatchObject({ leader: 2, leaderEpoch: 2, isr: [2, 3] });
  });

  test("keeps a resigning leader in the ISR if the request omits the broker epochs", () => {
    const epochs = new Map([2, 3].map((brokerId) => [brokerId, -1]));
    const { error, records } = requestIsr(changed({ leader: 1, isr: [1, 2, 3] }), [2, 3], {
      epochs,
    });
    expect(error).toBe("NEW_LEADER_ELECTED");
    const next = apply(changed({ leader: 1, isr: [1, 2, 3] }), records);
    expect(partitionOf(next)).toMatchObject({ leader: 2, leaderEpoch: 2, isr: [1, 2, 3] });
  });

  test("elects an ELR member when the last ISR member resigns, and rejects the request if there is none", () => {
    const alone = changed({ leader: 1, isr: [1], eligibleLeaderReplicas: [3] });
    const { error, records } = requestIsr(alone, []);
    expect(error).toBe("NEW_LEADER_ELECTED");
    expect(partitionOf(apply(alone, records))).toMatchObject({
      leader: 3,
      isr: [3],
      eligibleLeaderReplicas: [1],
    });
    const last = changed({ leader: 1, isr: [1], eligibleLeaderReplicas: [] });
    expect(requestIsr(last, [])).toMatchObject({ error: "INELIGIBLE_REPLICA", records: [] });
  });

  test("starts a new epoch when the leader reports lost records, re-electing it if no other replica can lead", () => {
    const over = { leaderRecoveryState: 1 };
    const led = changed({ leader: 1, isr: [1, 2, 3] });
    const next = requestIsr(led, [2, 3], over);
    expect(next.error).toBe("NEW_LEADER_ELECTED");
    expect(partitionOf(apply(led, next.records))).toMatchObject({
      leader: 2,
      leaderEpoch: 2,
      isr: [2, 3],
      eligibleLeaderReplicas: [],
    });
    const alone = changed({ leader: 1, isr: [1], eligibleLeaderReplicas: [] });
    const again = requestIsr(alone, [], over);
    expect(again.error).toBe("NEW_LEADER_ELECTED");
    expect(partitionOf(apply(alone, again.records))).toMatchObject({
      leader: 1,
      leaderEpoch: 2,
      isr: [1],
    });
  });

  test("rejects a member that has a stale broker epoch, is fenced or has lost its directory", () => {
    const image = changed({ isr: [1] });
    const expectIneligible = (from: MetadataImage, over: Overrides = {}) =>
      expect(requestIsr(from, [1, 2], over)).toMatchObject({
        error: "INELIGIBLE_REPLICA",
        records: [],
      });
    expectIneligible(image, { epochs: new Map([[2, epochOf(image, 2) - 1]]) });
    expectIneligible(image, { epochs: new Map([[2, -1]]) });
    expectIneligible(apply(image, fenceBroker(image, 2, topicConfigs).records));
    expectIneligible(
      apply(image, registerBroker(image, registration(2), image.offset + 1).records),
    );
    expectIneligible(
      changed({ directories: [...partitionOf(image).directories].fill(uuid(), 1, 2) }, image),
    );
    expect(requestIsr(image, [1, 2]).error).toBe("NONE");
  });

  test("rejects the whole request if the sender's broker epoch is stale", () => {
    const request = { brokerId: 1, brokerEpoch: 999, topics: [] };
    expect(() => alterPartition(IMAGE, request, topicConfigs)).toThrow(KafkaError);
  });

  test("requires the leader to recover from an unclean election before followers join the ISR", () => {
    const recovering = changed({ leader: 2, isr: [2], leaderRecoveryState: 1 });
    expect(requestIsr(recovering, [2, 1], { leaderRecoveryState: 1 }).error).toBe(
      "INVALID_REQUEST",
    );
    expect(requestIsr(recovering, [2]).partition).toMatchObject({
      leaderRecoveryState: 0,
      isr: [2],
    });
  });
});

function reassign(
  image: MetadataImage,
  replicas: readonly number[] | null,
  allow = true,
  configs = topicConfigs,
) {
  const { records, response } = alterPartitionReassignments(
    image,
    {
      topics: [
        { name: "x", partitions: [{ partitionIndex: 0, replicas: replicas && [...replicas] }] },
      ],
      allowReplicationFactorChange: allow,
    },
    configs,
  );
  const { errorCode, errorMessage } = response[0]!.partitions[0]!;
  const after = apply(image, records);
  return { error: errorName(errorCode), errorMessage, image: after, partition: partitionOf(after) };
}

describe("partition reassignment", () => {
  test("adds the new replicas first and removes the old ones once the new ones are in the ISR", () => {
    const { partition, image } = reassign(IMAGE, [2, 4]);
    expect(partition).toMatchObject({
      replicas: [2, 4, 1, 3],
      addingReplicas: [4],
      removingReplicas: [1, 3],
      leader: 1,
      isr: [1, 2, 3],
      leaderEpoch: 0,
    });
    expect(partition.directories[1]).toBe(image.brokers.get(4)!.logDirs[0]);
    const half = requestIsr(image, [1, 2]);
    expect(half.partition.replicas).toEqual([2, 4, 1, 3]);
    const whole = requestIsr(image, [1, 2, 3, 4]);
    expect(whole.error).toBe("NEW_LEADER_ELECTED");
    expect(whole.partition).toMatchObject({
      replicas: [2, 4],
      addingReplicas: [],
      removingReplicas: [],
      isr: [2, 4],
      leader: 2,
      leaderEpoch: 1,
      eligibleLeaderReplicas: [],
    });
    expect(whole.partition.directories).toHaveLength(2);
  });

  test("waits for out-of-sync remaining replicas only if the replication factor decreases", () => {
    const isDown = { isr: [1, 3] };
    const same = requestIsr(changed(isDown, reassign(IMAGE, [1, 2, 4]).image), [1, 3, 4]);
    expect(same.partition).toMatchObject({
      replicas: [1, 2, 4],
      addingReplicas: [],
      removingReplicas: [],
      isr: [1, 4],
      leader: 1,
    });
    const fewer = requestIsr(changed(isDown, reassign(IMAGE, [2, 4]).image), [1, 3, 4]);
    expect(fewer.partition).toMatchObject({ replicas: [2, 4, 1, 3], isr: [1, 3, 4] });
  });

  test("bumps the leader epoch when replicas are removed, even if the leader stays", () => {
    const { image } = reassign(IMAGE, [1, 4]);
    const { partition, error } = requestIsr(image, [1, 4]);
    expect(error).toBe("NONE");
    expect(partition).toMatchObject({ replicas: [1, 4], leader: 1, leaderEpoch: 1 });
  });

  test("completes immediately if it only reorders the replicas", () => {
    expect(reassign(IMAGE, [3, 1, 2]).partition).toMatchObject({
      replicas: [3, 1, 2],
      addingReplicas: [],
      removingReplicas: [],
      leader: 1,
    });
    const { directories } = reassign(IMAGE, [3, 1, 2]).partition;
    expect(directories).toEqual([3, 1, 2].map((id) => IMAGE.brokers.get(id)!.logDirs[0]));
  });

  test("still waits for the new replicas if it is replaced while in progress", () => {
    const first = reassign(IMAGE, [1, 2, 4]).image;
    expect(reassign(first, [1, 4]).partition).toMatchObject({
      replicas: [1, 4, 2, 3],
      addingReplicas: [4],
      removingReplicas: [2, 3],
    });
  });

  test("restores the original replicas when cancelled", () => {
    const { image } = reassign(IMAGE, [2, 4]);
    const { partition, error } = reassign(image, null);
    expect(error).toBe("NONE");
    expect(partition).toMatchObject({
      replicas: [2, 1, 3],
      addingReplicas: [],
      removingReplicas: [],
      isr: [1, 2, 3],
      leader: 1,
    });
    expect(reassign(IMAGE, null).error).toBe("NO_REASSIGNMENT_IN_PROGRESS");
  });

  test("keeps an old replica until min.insync.replicas of the remaining ones are in sync", () => {
    const { image } = reassign(changed({ isr: [1] }), [4, 2, 3]);
    const waiting = requestIsr(image, [1, 4]);
    expect(waiting.partition).toMatchObject({ replicas: [4, 2, 3, 1], isr: [1, 4] });
    const { partition } = requestIsr(changed({ isr: [1, 4] }, image), [1, 4, 2]);
    expect(partition).toMatchObject({ replicas: [4, 2, 3], isr: [4, 2] });
  });

  test.each<[string, Partial<PartitionImage>]>([
    ["ISR", { isr: [1, 4] }],
    ["ELR", { isr: [1], eligibleLeaderReplicas: [4] }],
    ["last known ELR", { isr: [1], lastKnownElr: [4] }],
  ])("cannot be cancelled while a new replica in the %s has the second copy", (_set, members) => {
    const image = changed(members, reassign(IMAGE, [2, 4]).image);
    const { error, errorMessage } = reassign(image, null);
    expect(error).toBe("INVALID_REPLICA_ASSIGNMENT");
    expect(errorMessage).toContain("brokers [2, 3]");
    const kafka = new TopicConfigs((key) => (key === "holdfast.failure.handling" ? "kafka" : null));
    expect(reassign(image, null, true, kafka).partition.replicas).toEqual([2, 1, 3]);
  });

  test.each<[string, Partial<PartitionImage>]>([
    ["two old replicas are in sync", { isr: [1, 3, 4] }],
    ["the new replica has not caught up", { isr: [1], lastKnownElr: [3] }],
  ])("can be cancelled if %s", (_when, members) => {
    expect(reassign(changed(members, reassign(IMAGE, [2, 4]).image), null).error).toBe("NONE");
  });

  test("cannot be cancelled if only a new replica is in the ISR", () => {
    const image = changed({ isr: [4], leader: 4 }, reassign(IMAGE, [4]).image);
    expect(reassign(image, null)).toMatchObject({
      error: "INVALID_REPLICA_ASSIGNMENT",
      errorMessage:
        "Unable to revert partition assignment for x:0 because it would require an unclean " +
        "leader election.",
    });
  });

  test.each<[string, Partial<PartitionImage>, string]>([
    [
      "only a new replica is in the ELR",
      { eligibleLeaderReplicas: [4] },
      "INVALID_REPLICA_ASSIGNMENT",
    ],
    [
      "a new replica is in the last known ELR",
      { lastKnownElr: [1, 4] },
      "INVALID_REPLICA_ASSIGNMENT",
    ],
    ["no new replica is a leader candidate", { lastKnownElr: [1, 2] }, "NONE"],
  ])("handles a cancellation with all replicas offline when %s", (_when, members, error) => {
    const down = { leader: NO_LEADER, isr: [], ...members };
    expect(reassign(changed(down, reassign(IMAGE, [4]).image), null).error).toBe(error);
  });

  test.each<[number[], string, string]>([
    [[], "INVALID_REPLICA_ASSIGNMENT", "an empty replica list."],
    [[1, 1], "INVALID_REPLICA_ASSIGNMENT", "the broker 1 more than once."],
    [[9], "INVALID_REPLICA_ASSIGNMENT", "broker 9, but no such broker is registered."],
  ])("rejects the replica list %j with Kafka's message", (replicas, error, message) => {
    const rejected = reassign(IMAGE, replicas);
    expect(rejected.error).toBe(error);
    expect(rejected.errorMessage).toBe(`The manual partition assignment includes ${message}`);
  });

  test("changes the replication factor only if the request allows it (KIP-860)", () => {
    expect(reassign(IMAGE, [1, 2], false)).toMatchObject({
      error: "INVALID_REPLICATION_FACTOR",
      errorMessage: "The replication factor is changed from 3 to 2",
    });
    expect(reassign(IMAGE, [1, 2, 4], false).error).toBe("NONE");
  });

  test("is listed only while in progress", () => {
    const { image } = reassign(IMAGE, [2, 4]);
    const listed = [
      {
        name: "x",
        partitions: [
          {
            partitionIndex: 0,
            replicas: [2, 4, 1, 3],
            addingReplicas: [4],
            removingReplicas: [1, 3],
          },
        ],
      },
    ];
    expect(listPartitionReassignments(image, null)).toEqual(listed);
    const named = [{ name: "x", partitionIndexes: [0, 5] }];
    expect(listPartitionReassignments(image, named)).toEqual(listed);
    expect(listPartitionReassignments(image, [{ name: "no", partitionIndexes: [0] }])).toEqual([]);
    expect(listPartitionReassignments(IMAGE, null)).toEqual([]);
  });
});

describe("AssignReplicasToDirs", () => {
  const assign = (directoryId: ReturnType<typeof uuid>, over: Partial<Overrides> = {}) => {
    const { brokerId = 2, topicId: id = topicId, partitionIndex = 0 } = over;
    const { records, response } = assignReplicasToDirs(
      IMAGE,
      {
        brokerId,
        brokerEpoch: epochOf(IMAGE, brokerId),
        directories: [
          { id: directoryId, topics: [{ topicId: id, partitions: [{ partitionIndex }] }] },
        ],
      },
      topicConfigs,
    );
    const { errorCode } = response[0]!.topics[0]!.partitions[0]!;
    return { error: errorName(errorCode), partition: partitionOf(apply(IMAGE, records)), records };
  };

  test("writes nothing if the directory is already assigned", () => {
    const [known] = IMAGE.brokers.get(2)!.logDirs;
    expect(assign(known!)).toMatchObject({ error: "NONE", records: [] });
  });

  test("removes a replica from the ISR if its directory is offline", () => {
    const directoryId = uuid();
    const { partition } = assign(directoryId);
    expect(partition).toMatchObject({ isr: [1, 3], lastKnownElr: [] });
    expect(partition.directories[1]).toBe(directoryId);
  });

  test.each([
    ["one of three ISR members", {}, { leader: 1, isr: [1, 3], lastKnownElr: [] }],
    ["one of two ISR members", { isr: [1, 2] }, { leader: 1, isr: [1], lastKnownElr: [2] }],
    ["a replica outside the ISR", { isr: [1, 3] }, { isr: [1, 3], lastKnownElr: [] }],
    [
      "the last ISR member while the ELR has another copy",
      { leader: 2, isr: [2], eligibleLeaderReplicas: [3] },
      { leader: 3, isr: [3], lastKnownElr: [2] },
    ],
    [
      "one of two candidates that had every committed record",
      { leader: NO_LEADER, isr: [], lastKnownElr: [2, 3], completeReplicas: [2, 3] },
      { leader: NO_LEADER, lastKnownElr: [2, 3] },
    ],
    [
      "the only candidate, so that all logs are compared",
      { leader: 2, isr: [2] },
      { leader: NO_LEADER, isr: [], lastKnownElr: [2, 1, 3] },
    ],
  ])("handles lost records on %s", (_name, before, after) => {
    const image = changed(before);
    const topics = [{ topicId, partitions: [{ partitionIndex: 0 }] }];
    const incarnation = { brokerId: 2, brokerEpoch: epochOf(image, 2) };
    const command = { ...incarnation, directories: [{ id: LOST_DIRECTORY, topics }] };
    const { records } = assignReplicasToDirs(image, command, topicConfigs);
    const { directories } = partitionOf(image);
    expect(partitionOf(apply(image, records))).toMatchObject({ ...after, directories });
  });

  test("rejects unknown partitions and partitions that the broker does not host", () => {
    expect(assign(uuid(), { topicId: uuid() }).error).toBe("UNKNOWN_TOPIC_ID");
    expect(assign(uuid(), { partitionIndex: 4 }).error).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    expect(assign(uuid(), { brokerId: 4 }).error).toBe("NOT_LEADER_OR_FOLLOWER");
  });
});

import { describe, expect, test } from "vitest";
import { errorName } from "../../../../src/protocol/errors/kafka-error.ts";
import {
  createPartitions,
  type CreatePartitionsTopic,
} from "../../../../src/server/controller/create-partitions.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { apply, clusterOf, topic, withTopics } from "./cluster-image.ts";

const IMAGE = withTopics(
  clusterOf(1, 2),
  topic("x", {
    assignments: [1, 2, 1].map((id, partitionIndex) => ({ partitionIndex, brokerIds: [id] })),
  }),
  topic("y", { numPartitions: 1, replicationFactor: 2 }),
  topic("__consumer_offsets", { numPartitions: 50 }),
  topic("__transaction_state"),
  topic("__share_group_state"),
);

const grow = (name: string, count: number, ...replicas: number[][]): CreatePartitionsTopic => ({
  name,
  count,
  assignments: replicas.length === 0 ? null : replicas.map((brokerIds) => ({ brokerIds })),
});

function run(
  topics: readonly CreatePartitionsTopic[],
  { image = IMAGE, validateOnly = false } = {},
) {
  const { records, response } = createPartitions(image, { topics, validateOnly }, UNRESTRICTED);
  const after = apply(image, records);
  return {
    recordCount: records.length,
    partitions: (name: string) => after.topicsByName.get(name)!.partitions,
    response: response.map(({ name, errorCode, errorMessage }) => [
      name,
      errorName(errorCode),
      errorMessage,
    ]),
  };
}

describe("CreatePartitions", () => {
  test("continues the round-robin placement and leaves existing partitions unchanged", () => {
    const { partitions, response } = run([grow("x", 5)]);
    expect(response).toEqual([["x", "NONE", null]]);
    expect(partitions("x").slice(0, 3)).toEqual(IMAGE.topicsByName.get("x")!.partitions);
    expect(partitions("x").map(({ leader }) => leader)).toEqual([1, 2, 1, 2, 1]);
    expect(partitions("x")[4]).toMatchObject({
      partitionIndex: 4,
      replicas: [1],
      isr: [1],
      leaderEpoch: 0,
      partitionEpoch: 0,
    });
  });

  test("gives new partitions the topic's replication factor", () => {
    const [first, second] = run([grow("y", 2)]).partitions("y");
    expect(second?.replicas).toEqual(first?.replicas.toReversed());
    expect(second?.replicas).toHaveLength(2);
  });

  test("uses a manual assignment as given", () => {
    const { partitions } = run([grow("x", 5, [2], [1])]);
    expect(partitions("x").map(({ replicas }) => replicas)).toEqual([[1], [2], [1], [2], [1]]);
  });

  test("writes nothing with validateOnly", () => {
    const { recordCount, response } = run([grow("x", 5), grow("x2", 5)], {
      validateOnly: true,
    });
    expect(recordCount).toBe(0);
    expect(response.map(([name, error]) => [name, error])).toEqual([
      ["x", "NONE"],
      ["x2", "UNKNOWN_TOPIC_OR_PARTITION"],
    ]);
  });

  test.each<[string, CreatePartitionsTopic, string, string]>([
    [
      "more partitions for __consumer_offsets",
      grow("__consumer_offsets", 60),
      "INVALID_PARTITIONS",
      "The number of partitions for the offsets topic cannot be changed.",
    ],
    [
      "more partitions for __transaction_state",
      grow("__transaction_state", 60),
      "INVALID_PARTITIONS",
      "The number of partitions for the transaction state topic cannot be changed.",
    ],
    [
      "more partitions for __share_group_state",
      grow("__share_group_state", 60),
      "INVALID_PARTITIONS",
      "The number of partitions for the share group state topic cannot be changed.",
    ],
    ["the same count", grow("x", 3), "INVALID_PARTITIONS", "Topic already has 3 partition(s)."],
    [
      "fewer",
      grow("x", 2),
      "INVALID_PARTITIONS",
      "The topic x currently has 3 partition(s); 2 would not be an increase.",
    ],
    [
      "a negative count",
      grow("x", -1),
      "INVALID_PARTITIONS",
      "The topic x currently has 3 partition(s); -1 would not be an increase.",
    ],
    [
      "the wrong number of assignments",
      grow("x", 5, [1]),
      "INVALID_REPLICA_ASSIGNMENT",
      "Attempted to add 2 additional partition(s), but only 1 assignment(s) were specified.",
    ],
    [
      "an unknown broker",
      grow("x", 4, [7]),
      "INVALID_REPLICA_ASSIGNMENT",
      "The manual partition assignment includes broker 7, but no such broker is registered.",
    ],
    [
      "a duplicate broker",
      grow("y", 2, [1, 1]),
      "INVALID_REPLICA_ASSIGNMENT",
      "The manual partition assignment includes the broker 1 more than once.",
    ],
    [
      "a different replication factor",
      grow("y", 2, [1]),
      "INVALID_REPLICA_ASSIGNMENT",
      "The manual partition assignment includes a partition with 1 replica(s), but this is not " +
        "consistent with previous partitions, which have 2 replica(s).",
    ],
    [
      "more partitions than one request may create",
      grow("x", 2 ** 31 - 1),
      "POLICY_VIOLATION",
      "Excessively large number of partitions per request.",
    ],
  ])("rejects %s, and still grows the other topics", (_what, wanted, error, message) => {
    const other = wanted.name === "x" ? "y" : "x";
    const { response, partitions, recordCount } = run([wanted, grow(other, 4)]);
    expect(response).toEqual([
      [wanted.name, error, message],
      [other, "NONE", null],
    ]);
    expect(partitions(other)).toHaveLength(4);
    expect(recordCount).toBe(other === "x" ? 1 : 3);
  });

  test("rejects a topic that is listed twice", () => {
    const { response, recordCount } = run([grow("x", 4), grow("y", 2), grow("x", 5)]);
    expect(response).toEqual([
      ["y", "NONE", null],
      ["x", "INVALID_REQUEST", "Duplicate topic name."],
    ]);
    expect(recordCount).toBe(1);
  });

  test("applies the record limit to the whole request", () => {
    const { response } = run([grow("x", 6003), grow("y", 6001)]);
    expect(response.map(([name, error]) => [name, error])).toEqual([
      ["x", "NONE"],
      ["y", "POLICY_VIOLATION"],
    ]);
  });
});

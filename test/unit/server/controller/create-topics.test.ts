import { describe, expect, test } from "vitest";
import { errorName } from "../../../../src/protocol/errors/kafka-error.ts";
import {
  type CreatableTopic,
  createTopics,
} from "../../../../src/server/controller/create-topics.ts";
import { TopicConfigs } from "../../../../src/server/metadata/topic-configs.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { clusterOf, decoded, DEFAULTS, topic, uuid, withTopics } from "./cluster-image.ts";

const IMAGE = withTopics(clusterOf(1), topic("plain"), topic("a.b"));

function create(
  topics: readonly CreatableTopic[],
  options: { validateOnly?: boolean; image?: typeof IMAGE } = {},
) {
  const topicIds = topics.map(() => uuid());
  const { image = IMAGE, validateOnly = false } = options;
  return {
    topicIds,
    ...createTopics(image, { topics, topicIds, validateOnly }, DEFAULTS, UNRESTRICTED),
  };
}

const configs = (values: Record<string, string | null>) =>
  Object.entries(values).map(([name, value]) => ({ name, value }));

const manual = (...brokerIds: number[][]) =>
  brokerIds.map((ids, partitionIndex) => ({ partitionIndex, brokerIds: ids }));

// The error codes and messages were recorded from Kafka 4.3.1 with its own Admin client, except
// where noted.
const REJECTIONS: [string, CreatableTopic, string, string][] = [
  ["an existing topic", topic("plain"), "TOPIC_ALREADY_EXISTS", "Topic 'plain' already exists."],
  [
    "the metadata log's name",
    topic("__cluster_metadata"),
    "INVALID_REQUEST",
    "Creation of internal topic __cluster_metadata is prohibited.",
  ],
  [
    "an empty name",
    topic(""),
    "INVALID_TOPIC_EXCEPTION",
    "Topic name is invalid: the empty string is not allowed",
  ],
  ["a dot", topic("."), "INVALID_TOPIC_EXCEPTION", "Topic name is invalid: '.' is not allowed"],
  [
    "two dots",
    topic(".."),
    "INVALID_TOPIC_EXCEPTION",
    "Topic name is invalid: '..' is not allowed",
  ],
  [
    "a name with a space",
    topic("a b"),
    "INVALID_TOPIC_EXCEPTION",
    "Topic name is invalid: 'a b' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'",
  ],
  [
    "a name that is too long",
    topic("x".repeat(250)),
    "INVALID_TOPIC_EXCEPTION",
    `Topic name is invalid: the length of '${"x".repeat(250)}' is longer than the max allowed length 249`,
  ],
  [
    "a name that collides with another in metrics",
    topic("a_b"),
    "INVALID_TOPIC_EXCEPTION",
    "Topic 'a_b' collides with existing topic: a.b",
  ],
  [
    "no partitions",
    topic("x", { numPartitions: 0, replicationFactor: 1 }),
    "INVALID_PARTITIONS",
    "Number of partitions was set to an invalid non-positive value.",
  ],
  [
    "too many partitions",
    topic("x", { numPartitions: 20_000, replicationFactor: 1 }),
    "POLICY_VIOLATION",
    "Excessively large number of partitions per request.",
  ],
  [
    "no replicas",
    topic("x", { numPartitions: 1, replicationFactor: 0 }),
    "INVALID_REPLICATION_FACTOR",
    "Replication factor must be larger than 0, or -1 to use the default value.",
  ],
  [
    // Kafka 4.3 added the "... or some brokers have all their log directories cordoned." suffix.
    "more replicas than brokers",
    topic("x", { numPartitions: 1, replicationFactor: 3 }),
    "INVALID_REPLICATION_FACTOR",
    "Unable to replicate the partition 3 time(s): The target replication factor of 3 cannot be reached because only 1 broker(s) are registered or some brokers have all their log directories cordoned.",
  ],
  [
    "an unknown config",
    topic("x", { configs: configs({ "segment.bytes": "abc", foo: "1" }) }),
    "INVALID_CONFIG",
    "Unknown topic config name: foo",
  ],
  [
    "a null config value",
    topic("x", { configs: configs({ "segment.bytes": null }) }),
    "INVALID_CONFIG",
    "Null value not supported for topic configs: segment.bytes",
  ],
  [
    "a gap in the assignment",
    topic("x", {
      assignments: [
        { partitionIndex: 0, brokerIds: [1] },
        { partitionIndex: 2, brokerIds: [1] },
      ],
    }),
    "INVALID_REPLICA_ASSIGNMENT",
    "partitions should be a consecutive 0-based integer sequence",
  ],
  [
    "an unknown broker",
    topic("x", { assignments: manual([9]) }),
    "INVALID_REPLICA_ASSIGNMENT",
    "The manual partition assignment includes broker 9, but no such broker is registered.",
  ],
  [
    "a duplicate broker",
    topic("x", { assignments: manual([1, 1]) }),
    "INVALID_REPLICA_ASSIGNMENT",
    "The manual partition assignment includes the broker 1 more than once.",
  ],
  [
    "an empty replica list",
    topic("x", { assignments: manual([]) }),
    "INVALID_REPLICA_ASSIGNMENT",
    "The manual partition assignment includes an empty replica list.",
  ],
  [
    "a duplicate partition",
    topic("x", {
      assignments: [
        { partitionIndex: 0, brokerIds: [1] },
        { partitionIndex: 0, brokerIds: [1] },
      ],
    }),
    "INVALID_REPLICA_ASSIGNMENT",
    "Found multiple manual partition assignments for partition 0",
  ],
  [
    "an assignment together with a partition count",
    topic("x", { numPartitions: 1, assignments: manual([1]) }),
    "INVALID_REQUEST",
    "A manual partition assignment was specified, but numPartitions was not set to -1.",
  ],
  [
    "an assignment together with a replication factor",
    topic("x", { replicationFactor: 1, assignments: manual([1]) }),
    "INVALID_REQUEST",
    "A manual partition assignment was specified, but replication factor was not set to -1.",
  ],
];

describe("CreateTopics rejects, with Kafka's message,", () => {
  test.each(REJECTIONS)("%s", (_what, wanted, error, message) => {
    const { records, response } = create([wanted]);
    expect(records).toEqual([]);
    expect(response).toHaveLength(1);
    expect(errorName(response[0]!.errorCode)).toBe(error);
    expect(response[0]!.errorMessage).toBe(message);
  });

  test("replica lists of different lengths", () => {
    const { response } = create([topic("x", { assignments: manual([1], [1, 2]) })], {
      image: clusterOf(1, 2),
    });
    expect(response[0]!.errorMessage).toBe(
      "The manual partition assignment includes a partition with 2 replica(s), but this is not consistent with previous partitions, which have 1 replica(s).",
    );
  });

  test("a duplicate name, while creating the other topics", () => {
    const { response, records } = create([topic("x"), topic("y"), topic("x")]);
    expect(response.map(({ name, errorMessage }) => [name, errorMessage])).toEqual([
      ["y", null],
      ["x", "Duplicate topic name."],
    ]);
    expect(decoded(records).map(({ kind }) => kind)).toEqual(["topic", "partition"]);
  });

  test("the second of two colliding names in one request", () => {
    const { response } = create([topic("c.d"), topic("c_d")]);
    expect(response.map(({ errorCode }) => errorName(errorCode))).toEqual([
      "NONE",
      "INVALID_TOPIC_EXCEPTION",
    ]);
  });

  test("too many partitions in total, before it places any replica", () => {
    const image = {
      ...IMAGE,
      get brokers(): never {
        throw new Error("placed a replica");
      },
    };
    const topics = Array.from({ length: 2_000 }, (_, index) =>
      topic(`t${index}`, { numPartitions: 10_000 }),
    );
    const { response } = create(topics, { image, validateOnly: true });
    expect(response.map(({ errorCode }) => errorName(errorCode))).toEqual(
      topics.map(() => "POLICY_VIOLATION"),
    );
  });

  test("a whole request that exceeds the record limit", () => {
    const topics = ["x", "y"].map((name) => topic(name, { numPartitions: 5_000 }));
    const { response, records } = create(topics);
    expect(records).toEqual([]);
    expect(response.map(({ errorCode }) => errorName(errorCode))).toEqual([
      "POLICY_VIOLATION",
      "POLICY_VIOLATION",
    ]);
  });
});

describe("CreateTopics", () => {
  test("writes topic, config and partition records in that order, with an active leader", () => {
    const wanted = topic("x", {
      numPartitions: 2,
      configs: configs({ "segment.bytes": " 1048577 " }),
    });
    const { records, topicIds } = create([wanted]);
    const [topicId] = topicIds;
    const partition = {
      topicId,
      replicas: [1],
      isr: [1],
      leader: 1,
      leaderEpoch: 0,
      partitionEpoch: 0,
      directories: IMAGE.brokers.get(1)!.logDirs,
    };
    expect(decoded(records)).toMatchObject([
      { kind: "topic", record: { name: "x", topicId } },
      { kind: "config", record: { resourceType: 2, resourceName: "x", value: " 1048577 " } },
      { kind: "partition", record: { partitionId: 0, ...partition } },
      { kind: "partition", record: { partitionId: 1, ...partition } },
    ]);
  });

  test("returns the topic id, the counts, and every config with its source", () => {
    const { response, topicIds } = create([
      topic("x", { configs: configs({ "retention.ms": "5" }) }),
    ]);
    expect(response[0]).toMatchObject({
      topicId: topicIds[0],
      errorMessage: null,
      numPartitions: 1,
      replicationFactor: 1,
      topicConfigErrorCode: 0,
    });
    const entries = response[0]!.configs!;
    const names = entries.map(({ name }) => name);
    expect(names).toEqual([...names].sort());
    expect(entries).toHaveLength(37);
    const plain = { readOnly: false, isSensitive: false };
    expect(entries).toContainEqual({ ...plain, name: "retention.ms", value: "5", configSource: 1 });
    expect(entries).toContainEqual({
      ...plain,
      name: "segment.bytes",
      value: "1073741824",
      configSource: 5,
    });
  });

  test("returns the usual response but writes nothing with validateOnly", () => {
    const wanted = topic("x", { numPartitions: 7 });
    const { response, records, topicIds } = create([wanted], { validateOnly: true });
    expect(records).toEqual([]);
    expect(response[0]).toMatchObject({ errorCode: 0, numPartitions: 7, topicId: topicIds[0] });
  });

  test("spreads leaders and replicas over the active brokers", () => {
    const { records } = create([topic("x", { numPartitions: 6, replicationFactor: 2 })], {
      image: clusterOf(1, 2, 3),
    });
    const partitions = decoded(records).flatMap(({ kind, record }) =>
      kind === "partition" ? record : [],
    );
    expect(partitions.map(({ leader }) => leader).toSorted()).toEqual([1, 1, 2, 2, 3, 3]);
    expect(partitions.flatMap(({ replicas }) => replicas).toSorted()).toEqual([
      ...[1, 1, 1, 1],
      ...[2, 2, 2, 2],
      ...[3, 3, 3, 3],
    ]);
  });

  test("applies the broker's defaults", () => {
    const topicConfigs = new TopicConfigs((key) =>
      key === "log.segment.bytes" ? "2097152" : null,
    );
    const { response } = createTopics(
      clusterOf(1, 2),
      { topics: [topic("x")], topicIds: [uuid()], validateOnly: false },
      { numPartitions: 4, replicationFactor: 2, topicConfigs },
      UNRESTRICTED,
    );
    expect(response[0]).toMatchObject({ numPartitions: 4, replicationFactor: 2 });
    expect(response[0]!.configs).toContainEqual(
      expect.objectContaining({ name: "segment.bytes", value: "2097152", configSource: 4 }),
    );
  });
});

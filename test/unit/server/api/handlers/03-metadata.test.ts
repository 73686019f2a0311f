import { describe, expect, test } from "vitest";
import { ZERO_UUID } from "../../../../../src/base/ids.ts";
import { SeededRandom } from "../../../../../src/base/random.ts";
import { type ErrorName, errorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import type {
  MetadataRequest,
  MetadataResponse,
} from "../../../../../src/protocol/messages/03-metadata.ts";
import { metadataHandler } from "../../../../../src/server/api/handlers/03-metadata.ts";
import { registerBroker } from "../../../../../src/server/controller/broker-registration.ts";
import { metadataRecord } from "../../../../../src/server/controller/core/controller.ts";
import type { MetadataImage } from "../../../../../src/server/metadata/image.ts";
import {
  apply,
  clusterOf,
  registration,
  runOperations,
  topic,
  uuid,
  withTopics,
} from "../../controller/cluster-image.ts";
import { call, FakeContext } from "./support.ts";

const VERSIONS = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13];
const OMITTED = -(2 ** 31);

const IMAGE = withTopics(
  clusterOf(1, 2),
  topic("b", {
    assignments: [
      { partitionIndex: 0, brokerIds: [1, 2] },
      { partitionIndex: 1, brokerIds: [2, 1] },
    ],
  }),
  topic("a", { assignments: [{ partitionIndex: 0, brokerIds: [1] }] }),
  topic("__consumer_offsets"),
);
const idOf = (name: string) => IMAGE.topicsByName.get(name)!.topicId;

interface Options {
  readonly image?: MetadataImage;
  readonly listenerName?: string;
  readonly isAutoCreationEnabled?: boolean;
  readonly latelyFenced?: readonly number[];
  /** Turns on `namesRandomController`. */
  readonly random?: SeededRandom;
  /** The auto-creation errors by topic name. Topics that are not listed are created. */
  readonly creationErrors?: ReadonlyMap<string, ErrorName>;
}

async function send(version: number, request: Partial<MetadataRequest>, options: Options = {}) {
  let image = options.image ?? IMAGE;
  const ensured: string[] = [];
  const create = (names: readonly string[]) => {
    ensured.push(...names);
    const errors = options.creationErrors ?? new Map<string, ErrorName>();
    const made = names.filter((name) => !errors.has(name));
    image = withTopics(image, ...made.map((name) => topic(name)));
    return Promise.resolve(errors);
  };
  const handler = metadataHandler({
    metadata: {
      get image() {
        return image;
      },
    },
    latelyFenced: { has: (brokerId) => options.latelyFenced?.includes(brokerId) === true },
    autoCreation: options.isAutoCreationEnabled === false ? null : { create },
    clusterId: "cluster",
    controllerChoice: {
      nodeId: 1,
      random: options.random ?? new SeededRandom(1),
      namesRandomController: options.random !== undefined,
    },
  });
  const listenerName = options.listenerName ?? "PLAINTEXT";
  const context = Object.assign(new FakeContext(version), { listenerName });
  const response = await call(handler, context, {
    topics: [],
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
    ...request,
  });
  return { response: response as MetadataResponse, ensured };
}

const named = (...names: (string | null)[]) => names.map((name) => ({ name, topicId: ZERO_UUID }));
const outcome = ({ topics }: MetadataResponse) =>
  topics.map(({ name, errorCode }) => [name, errorName(errorCode)]);

describe("Metadata", () => {
  test.each(VERSIONS)(
    "v%i lists all topics sorted by name, with partition leaders",
    async (version) => {
      const { response } = await send(version, { topics: version === 0 ? [] : null });
      expect(response.topics.map(({ name }) => name)).toEqual(["__consumer_offsets", "a", "b"]);
      const b = response.topics[2]!;
      expect(b.partitions).toMatchObject([
        { errorCode: 0, partitionIndex: 0, leaderId: 1, replicaNodes: [1, 2], isrNodes: [1, 2] },
        { errorCode: 0, partitionIndex: 1, leaderId: 2, replicaNodes: [2, 1], isrNodes: [2, 1] },
      ]);
      expect(response.topics.map(({ isInternal }) => isInternal)).toEqual(
        version >= 1 ? [true, false, false] : [false, false, false],
      );
      expect(b.topicId).toBe(version >= 10 ? idOf("b") : ZERO_UUID);
      expect(b.partitions[0]!.leaderEpoch).toBe(version >= 7 ? 0 : -1);
      expect(response.clusterId).toBe(version >= 2 ? "cluster" : null);
      expect(response.controllerId).toBe(version >= 1 ? 1 : -1);
      expect(response.brokers.map(({ nodeId, host }) => [nodeId, host])).toEqual([
        [1, "host1"],
        [2, "host2"],
      ]);
    },
  );

  test.each(VERSIONS.slice(1))("v%i lists no topics for an empty request", async (version) => {
    const { response } = await send(version, { topics: [] });
    expect(response.topics).toEqual([]);
    expect(response.brokers).toHaveLength(2);
  });

  test.each(VERSIONS)(
    "v%i lists the requested topics in request order, without duplicates",
    async (version) => {
      const { response } = await send(version, { topics: named("b", "a", "b") });
      expect(outcome(response)).toEqual([
        ["b", "NONE"],
        ["a", "NONE"],
      ]);
    },
  );

  test("with namesRandomController, reports a random unfenced broker as the controller", async () => {
    const image = runOperations(IMAGE, (current) =>
      registerBroker(current, registration(3), current.offset + 1),
    );
    const options = { image, latelyFenced: [3], random: new SeededRandom(1) };
    const sent = await Promise.all(Array.from({ length: 20 }, () => send(9, {}, options)));
    expect(new Set(sent.map(({ response }) => response.controllerId))).toEqual(new Set([1, 2]));
  });

  test("returns the broker addresses of the listener that the client used", async () => {
    const { response } = await send(9, { topics: named("a") }, { listenerName: "OUTSIDE" });
    expect(response.brokers).toMatchObject([
      { nodeId: 1, host: "example.com", port: 19091 },
      { nodeId: 2, host: "example.com", port: 19092 },
    ]);
  });
});

describe("Metadata by topic id", () => {
  test.each([12, 13])("v%i finds a topic by id and reports an unknown id", async (version) => {
    const unknown = uuid();
    const { response, ensured } = await send(version, {
      topics: [
        { name: null, topicId: idOf("b") },
        { name: null, topicId: unknown },
        { name: null, topicId: ZERO_UUID },
      ],
    });
    expect(
      response.topics.map(({ name, topicId, errorCode }) => [name, topicId, errorName(errorCode)]),
    ).toEqual([
      ["b", idOf("b"), "NONE"],
      [null, unknown, "UNKNOWN_TOPIC_ID"],
      [null, ZERO_UUID, "INVALID_REQUEST"],
    ]);
    expect(ensured).toEqual([]);
  });

  test.each([10, 11])("v%i ignores the topic id", async (version) => {
    const { response } = await send(version, {
      topics: [
        { name: "a", topicId: idOf("b") },
        { name: null, topicId: idOf("b") },
      ],
    });
    expect(outcome(response)).toEqual([
      ["a", "NONE"],
      ["", "INVALID_REQUEST"],
    ]);
  });
});

describe("Metadata topic auto-creation", () => {
  test.each(VERSIONS)("v%i creates a missing topic and returns its leader", async (version) => {
    const { response, ensured } = await send(version, { topics: named("a", "new") });
    expect(ensured).toEqual(["new"]);
    expect(outcome(response)).toEqual([
      ["a", "NONE"],
      ["new", "NONE"],
    ]);
    expect(response.topics[1]!.partitions).toMatchObject([{ errorCode: 0, partitionIndex: 0 }]);
    expect([1, 2]).toContain(response.topics[1]!.partitions[0]!.leaderId);
  });

  test.each<[string, Partial<MetadataRequest>, Options]>([
    ["the client disallows it", { allowAutoTopicCreation: false }, {}],
    ["the broker disables it", {}, { isAutoCreationEnabled: false }],
  ])("creates nothing when %s", async (_why, request, options) => {
    const { response, ensured } = await send(9, { topics: named("new"), ...request }, options);
    expect(ensured).toEqual([]);
    expect(outcome(response)).toEqual([["new", "UNKNOWN_TOPIC_OR_PARTITION"]]);
  });

  test("does not create a topic with an invalid name", async () => {
    const { response, ensured } = await send(9, {
      topics: named("a b", ""),
    });
    expect(ensured).toEqual([]);
    expect(outcome(response)).toEqual([
      ["a b", "INVALID_TOPIC_EXCEPTION"],
      ["", "INVALID_TOPIC_EXCEPTION"],
    ]);
  });

  test("returns the creation error of a topic that could not be created", async () => {
    const { response } = await send(
      9,
      { topics: named("x", "y") },
      { creationErrors: new Map([["y", "LEADER_NOT_AVAILABLE"]]) },
    );
    expect(outcome(response)).toEqual([
      ["x", "NONE"],
      ["y", "LEADER_NOT_AVAILABLE"],
    ]);
  });
});

describe("Metadata with unavailable brokers", () => {
  const { brokerEpoch } = IMAGE.brokers.get(2)!;
  const fenced = apply(IMAGE, [
    metadataRecord("fenceBroker", { id: 2, epoch: brokerEpoch }),
    metadataRecord("partitionChange", { partitionId: 1, topicId: idOf("b"), leader: -1 }),
  ]);

  test("reports a leaderless partition and omits the fenced broker", async () => {
    const { response } = await send(9, { topics: named("b") }, { image: fenced });
    expect(response.brokers.map(({ nodeId }) => nodeId)).toEqual([1]);
    expect(response.topics[0]!.partitions).toMatchObject([
      { errorCode: 0, leaderId: 1, offlineReplicas: [2] },
      { leaderId: -1, leaderEpoch: 1, offlineReplicas: [2] },
    ]);
    expect(errorName(response.topics[0]!.partitions[1]!.errorCode)).toBe("LEADER_NOT_AVAILABLE");
  });

  test.each([
    [0, [1], "REPLICA_NOT_AVAILABLE"],
    [1, [1, 2], "NONE"],
  ])("v%i lists the replicas %j with %s if a follower is fenced", async (version, ids, error) => {
    const { response } = await send(version, { topics: named("b") }, { image: fenced });
    const partition = response.topics[0]!.partitions[0]!;
    expect(partition).toMatchObject({ leaderId: 1, replicaNodes: ids, isrNodes: ids });
    expect(errorName(partition.errorCode)).toBe(error);
  });

  test("still lists a recently fenced broker, but not as a leader", async () => {
    const options = { image: fenced, latelyFenced: [2] };
    const { response } = await send(9, { topics: named("b") }, options);
    expect(response.brokers.map(({ nodeId }) => nodeId)).toEqual([1, 2]);
    expect(response.topics[0]!.partitions).toMatchObject([{ leaderId: 1 }, { leaderId: -1 }]);
  });

  test.each([
    [5, "LEADER_NOT_AVAILABLE"],
    [6, "LISTENER_NOT_FOUND"],
  ])("v%i reports a leader without the client's listener as %s", async (version, error) => {
    const { response } = await send(version, { topics: named("a") }, { listenerName: "OTHER" });
    expect(response.brokers).toEqual([]);
    expect(errorName(response.topics[0]!.partitions[0]!.errorCode)).toBe(error);
  });
});

describe("Metadata authorized operations", () => {
  test.each([8, 9, 10])(
    "v%i returns them on request, like Kafka without an authorizer",
    async (v) => {
      const requested = await send(v, {
        topics: named("a"),
        includeClusterAuthorizedOperations: true,
        includeTopicAuthorizedOperations: true,
      });
      expect(requested.response.clusterAuthorizedOperations).toBe(8096);
      expect(requested.response.topics[0]!.topicAuthorizedOperations).toBe(3576);
      const plain = await send(v, { topics: named("a") });
      expect(plain.response.clusterAuthorizedOperations).toBe(OMITTED);
      expect(plain.response.topics[0]!.topicAuthorizedOperations).toBe(OMITTED);
    },
  );

  test("v13 returns them only for topics", async () => {
    const { response } = await send(13, {
      topics: null,
      includeTopicAuthorizedOperations: true,
    });
    expect(response.topics.map((each) => each.topicAuthorizedOperations)).toEqual([
      3576, 3576, 3576,
    ]);
  });
});

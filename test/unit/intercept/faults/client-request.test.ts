import { readdirSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { type Uuid, uuidFromBytes, ZERO_UUID } from "../../../../src/base/ids.ts";
import type { Call } from "../../../../src/intercept/call.ts";
import { ShareSession } from "../../../../src/intercept/faults/share-requests.ts";
import { type Api, APIS } from "../../../../src/protocol/apis.ts";
import { codecFor } from "../../../../src/protocol/codec/codec.ts";
import { type Field, type Fields, includesVersion } from "../../../../src/protocol/codec/schema.ts";
import { errorCode, type ErrorName } from "../../../../src/protocol/errors/kafka-error.ts";
import type { FetchRequest } from "../../../../src/protocol/messages/01-fetch.ts";
import type { PartitionResponse } from "../../../../src/replica/fetch/delayed-fetch.ts";
import type { RequestContext } from "../../../../src/server/api/api-handler.ts";
import { canName, SERVED_APIS } from "../../../../src/intercept/faults/apis.ts";
import { ClientRequest } from "../../../../src/intercept/faults/client-request.ts";
import type { RequestConditions } from "../../../../src/intercept/faults/rules.ts";
import { newFetchSessions } from "../../server/support/fetch-sessions.ts";
import type { Struct } from "../../../../src/protocol/requests/layout.ts";
import { ANONYMOUS } from "../../../../src/server/security/principal.ts";

const TOPIC_ID = uuidFromBytes(Buffer.alloc(16, 1));
const ERROR = "POLICY_VIOLATION";
const CODE = errorCode(ERROR);

/**
 * For each API, what its requests name, and where its newest version reports the error of a whole
 * request: the lists that lead to the error code, or "" for the top level.
 */
const EXPECTED: Readonly<Record<string, readonly [names: string, errorPath: string]>> = {
  Produce: ["topic partition transactionalId", "responses.partitionResponses"],
  Fetch: ["topic partition", "responses.partitions"],
  ListOffsets: ["topic partition", "topics.partitions"],
  Metadata: ["topic", "topics"],
  OffsetCommit: ["topic partition group", "topics.partitions"],
  OffsetFetch: ["topic partition group", "groups"],
  FindCoordinator: ["group", "coordinators"],
  JoinGroup: ["group", ""],
  Heartbeat: ["group", ""],
  LeaveGroup: ["group", ""],
  SyncGroup: ["group", ""],
  DescribeGroups: ["group", "groups"],
  ListGroups: ["", ""],
  ApiVersions: ["", ""],
  SaslHandshake: ["", ""],
  SaslAuthenticate: ["", ""],
  DescribeUserScramCredentials: ["", ""],
  AlterUserScramCredentials: ["", "results"],
  CreateTopics: ["topic", "topics"],
  DeleteTopics: ["topic", "responses"],
  DeleteRecords: ["topic partition", "topics.partitions"],
  InitProducerId: ["transactionalId", ""],
  OffsetForLeaderEpoch: ["topic partition", "topics.partitions"],
  DescribeConfigs: ["topic", "results"],
  DescribeAcls: ["", ""],
  CreateAcls: ["", "results"],
  DeleteAcls: ["", "filterResults"],
  AlterConfigs: ["topic", "responses"],
  AlterReplicaLogDirs: ["topic partition", "results.partitions"],
  DescribeLogDirs: ["topic partition", ""],
  CreatePartitions: ["topic", "results"],
  DeleteGroups: ["group", "results"],
  ElectLeaders: ["topic partition", ""],
  IncrementalAlterConfigs: ["topic", "responses"],
  AlterPartitionReassignments: ["topic partition", ""],
  ListPartitionReassignments: ["topic partition", ""],
  OffsetDelete: ["topic partition group", ""],
  DescribeQuorum: ["topic partition", ""],
  UpdateFeatures: ["", ""],
  DescribeCluster: ["", ""],
  DescribeProducers: ["topic partition", "topics.partitions"],
  UnregisterBroker: ["", ""],
  ListConfigResources: ["", ""],
  DescribeClientQuotas: ["", ""],
  AlterClientQuotas: ["", "entries"],
  DescribeTopicPartitions: ["topic", "topics"],
  AddRaftVoter: ["", ""],
  RemoveRaftVoter: ["", ""],
  AddPartitionsToTxn: ["topic partition transactionalId", ""],
  AddOffsetsToTxn: ["group transactionalId", ""],
  EndTxn: ["transactionalId", ""],
  WriteTxnMarkers: ["topic partition", "markers.topics.partitions"],
  TxnOffsetCommit: ["topic partition group transactionalId", "topics.partitions"],
  DescribeTransactions: ["transactionalId", "transactionStates"],
  ListTransactions: ["", ""],
  ConsumerGroupHeartbeat: ["topic partition group", ""],
  ConsumerGroupDescribe: ["group", "groups"],
  ShareGroupHeartbeat: ["group", ""],
  ShareGroupDescribe: ["group", "groups"],
  ShareFetch: ["topic partition group", "responses.partitions"],
  ShareAcknowledge: ["topic partition group", "responses.partitions"],
  DescribeShareGroupOffsets: ["topic partition group", "groups"],
  AlterShareGroupOffsets: ["topic partition group", ""],
  DeleteShareGroupOffsets: ["topic group", ""],
};

/** Builds a struct with one element in every array, "x" in every string and 7 in most numbers. */
function sampleOf(fields: Fields, version: number): Struct {
  return Object.fromEntries(
    Object.entries(fields)
      .filter(([, { options }]) => includesVersion(options.versions ?? "0+", version))
      .map(([name, field]) => [name, SPECIAL_VALUES[name] ?? sampleValue(field, version)]),
  );
}

const SPECIAL_VALUES: Struct = { keyType: 0, resourceType: 2, sessionEpoch: -1 };

function sampleValue({ kind, fields, element }: Field, version: number): unknown {
  if (element !== null) return [sampleValue(element, version)];
  if (fields !== null) return sampleOf(fields, version);
  const values: Struct = { string: "x", uuid: TOPIC_ID, bool: true, exactInt64: 7n };
  return kind === "bytes" ? Buffer.from("x") : (values[kind] ?? 7);
}

function setUp(api: Api, apiVersion: number, body: Struct, handle: Call["handle"] = () => ({})) {
  const fetchSessions = newFetchSessions();
  const context = {
    apiVersion,
    clientId: "app",
    correlationId: 1,
    principal: ANONYMOUS,
  } as RequestContext;
  const topicNames = new Map([[TOPIC_ID, "x"]]);
  const topicNameOf = (id: Uuid) => topicNames.get(id);
  const session = new ShareSession();
  const requestOf = (value: Struct) => {
    const codec = codecFor(api.request, apiVersion);
    const call = { api, context, handle, request: codec.decode(codec.encode(value)) };
    return new ClientRequest(
      call,
      { fetchSessions, topicNameOf, shareRulesOf: () => undefined },
      session,
    );
  };
  /** Fails a request, and returns the response as a client decodes it. */
  const fail = async (
    rule: RequestConditions & { error?: ErrorName; action?: "error-after-effect" } = {},
    value = body,
  ): Promise<Struct> => {
    const result = await requestOf(value).fail({ id: 1, action: "error", error: ERROR, ...rule });
    const codec = codecFor(api.response, apiVersion);
    return codec.decode(codec.encode(result as Struct));
  };
  return { request: requestOf(body), requestOf, fail, fetchSessions, topicNames };
}

/** Lists the paths of the structs that have the injected error. */
function errorPathsIn(struct: Struct, path: readonly string[] = []): string[] {
  return Object.entries(struct).flatMap(([name, value]) => {
    if (/^(partitionE|e)rrorCode$/.test(name)) return value === CODE ? [path.join(".")] : [];
    const entries = Array.isArray(value) ? (value as Struct[]) : [];
    return entries.flatMap((entry) => errorPathsIn(entry, [...path, name]));
  });
}

function versionsOf({ minVersion, maxVersion }: Api): number[] {
  return Array.from({ length: maxVersion - minVersion + 1 }, (_, index) => minVersion + index);
}

const SHARE_SERVED = {
  throttleTimeMs: 0,
  errorCode: 0,
  acquisitionLockTimeoutMs: 1,
  nodeEndpoints: [],
};

describe("every API", () => {
  test("the list of served APIs matches the handlers, and each has expectations here", () => {
    const keys = readdirSync("src/server/api/handlers").flatMap((file) =>
      /^\d+-/.test(file) ? [Number.parseInt(file)] : [],
    );
    expect(SERVED_APIS.map(({ key }) => key)).toEqual(keys.toSorted((a, b) => a - b));
    expect(SERVED_APIS.map(({ name }) => name).filter((name) => !(name in EXPECTED))).toEqual([]);
  });

  const apis: Api[] = Object.values(APIS).filter(({ name }) => name in EXPECTED);
  test.each(apis)("$name: finds its targets and fails in every version", async (api) => {
    const [names, errorPath] = EXPECTED[api.name]!;
    for (const version of versionsOf(api)) {
      const served = {
        brokers: [],
        responses: [],
        topics: [],
        ...(api.name.startsWith("Share") && SHARE_SERVED),
      };
      // A partition that a ShareFetch also forgets is no longer its target.
      const body = {
        ...sampleOf(api.request.fields, version),
        ...(api === APIS.shareFetch && { forgottenTopicsData: [] }),
      };
      const { request, fail } = setUp(api, version, body, () => served);
      const partitions = names.includes("partition") ? [7] : [];
      expect(request.record(null), `v${version}`).toMatchObject({
        topics: names.includes("topic") ? [{ topic: "x", partitions }] : [],
        groups: names.includes("group") ? ["x"] : [],
        transactionalIds: names.includes("transactionalId") ? ["x"] : [],
      });

      const paths = errorPathsIn(await fail());
      // Before v3, DescribeLogDirs has no field for the error. Kafka also returns an empty list.
      expect(paths, `v${version}`).toHaveLength(
        api === APIS.describeLogDirs && version < 3 ? 0 : 1,
      );
      if (version === api.maxVersion) expect(paths).toEqual([errorPath]);
      if (!names.includes("topic") || paths.length === 0) continue;
      expect(errorPathsIn(await fail({ topic: "x" })), `v${version}`).toHaveLength(1);
    }
    for (const condition of ["topic", "partition", "group"] as const) {
      const isGroupConfig = condition === "group" && api.name.endsWith("Configs");
      expect(canName(api, condition)).toBe(names.includes(condition) || isGroupConfig);
    }
    expect(canName(api, "transactionalId")).toBe(
      names.includes("transactionalId") || api === APIS.findCoordinator,
    );
  });

  test.each([
    { keyType: 0, groups: ["x"], transactionalIds: [] },
    { keyType: 1, groups: [], transactionalIds: ["x"] },
  ])("FindCoordinator: key type $keyType decides what the key names", ({ keyType, ...names }) => {
    const { request } = setUp(APIS.findCoordinator, 4, { keyType, coordinatorKeys: ["x"] });
    expect(request.record(null)).toMatchObject(names);
    expect(request.matches({ transactionalId: "x" })).toBe(keyType === 1);
    expect(request.matches({ transactionalId: "y" })).toBe(false);
  });
});

describe("error responses", () => {
  describe("of a share consumer", () => {
    const acknowledgementBatches = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] }];
    const partitions = [0, 1].map((partitionIndex) => ({ partitionIndex, acknowledgementBatches }));
    const bodyOf = (api: Api) => ({
      ...sampleOf(api.request.fields, 2),
      topics: [{ topicId: TOPIC_ID, partitions }],
      forgottenTopicsData: [],
    });

    test.each([
      [APIS.shareAcknowledge, "ShareAcknowledge", { errorCode: CODE }, undefined],
      [APIS.shareFetch, "OffsetCommit", { errorCode: 0, acknowledgeErrorCode: CODE }, 7],
      [APIS.shareFetch, "ShareFetch", { errorCode: CODE, acknowledgeErrorCode: CODE }, 0],
    ])(
      "fail one partition, and withhold its acknowledgements (%#)",
      async (api, name, result, maxRecords) => {
        const handled: Struct[] = [];
        const { fail } = setUp(api, 2, bodyOf(api), (request) => {
          handled.push(request);
          return { ...SHARE_SERVED, responses: [] };
        });
        expect(await fail({ api: name, topic: "x", partition: 1 })).toMatchObject({
          errorCode: 0,
          responses: [{ partitions: [{ partitionIndex: 1, ...result }] }],
        });
        const kept = [{ acknowledgementBatches }, { acknowledgementBatches: [] }];
        expect(handled).toMatchObject([{ topics: [{ partitions: kept }] }]);
        expect(handled[0]?.["maxRecords"]).toBe(maxRecords);
      },
    );

    test("fail the whole request with an error of the session", async () => {
      const { fail } = setUp(APIS.shareFetch, 2, bodyOf(APIS.shareFetch), () =>
        expect.unreachable(),
      );
      expect(await fail({ error: "SHARE_SESSION_NOT_FOUND" })).toMatchObject({
        errorCode: errorCode("SHARE_SESSION_NOT_FOUND"),
        responses: [],
      });
    });

    test("reach the partitions of the session that a request does not list", () => {
      const { request, requestOf } = setUp(APIS.shareFetch, 2, bodyOf(APIS.shareFetch));
      const later = requestOf({ ...bodyOf(APIS.shareFetch), topics: [] });
      const apis = ["Fetch", "OffsetCommit", "ListOffsets"];
      const matches = (each: ClientRequest) =>
        apis.filter((api) => each.matches({ api, topic: "x", partition: 1 }));
      expect([matches(request), matches(later)]).toEqual([apis, ["Fetch"]]);
    });
  });

  const produce = {
    acks: -1,
    timeoutMs: 1,
    topicData: ["a", "b"].map((name) => ({
      name,
      partitionData: [0, 1].map((index) => ({ index, records: null })),
    })),
  };

  function produceSetUp() {
    const appended: string[] = [];
    const { fail } = setUp(APIS.produce, 9, produce, (request) => ({
      responses: (request as typeof produce).topicData.map(({ name, partitionData }) => ({
        name,
        partitionResponses: partitionData.map(({ index }) => {
          appended.push(`${name}${index}`);
          return { index, errorCode: 0, baseOffset: 5 };
        }),
      })),
    }));
    return { appended, fail };
  }

  const ok = (index: number) => ({ index, errorCode: 0, baseOffset: 5 });
  const failed = (index: number) => ({ index, errorCode: CODE, baseOffset: -1 });
  const PARTLY_FAILED = [
    { name: "a", partitionResponses: [ok(0), ok(1)] },
    { name: "b", partitionResponses: [ok(0), failed(1)] },
  ];

  test("a rule with a partition fails only that partition, which has no effect", async () => {
    const { appended, fail } = produceSetUp();
    expect(await fail({ topic: "b", partition: 1 })).toMatchObject({ responses: PARTLY_FAILED });
    expect(appended).toEqual(["a0", "a1", "b0"]);
  });

  test("error-after-effect serves every partition first", async () => {
    const { appended, fail } = produceSetUp();
    const response = await fail({ topic: "b", partition: 1, action: "error-after-effect" });
    expect(response).toMatchObject({ responses: PARTLY_FAILED });
    expect(appended).toEqual(["a0", "a1", "b0", "b1"]);
  });

  test("a partition keeps its result if its topic id becomes known while the handler runs", async () => {
    const newId = uuidFromBytes(Buffer.alloc(16, 2));
    const partitionData = [{ index: 0, records: null }];
    const topicData = [TOPIC_ID, newId].map((topicId) => ({ topicId, partitionData }));
    const { fail, topicNames } = setUp(APIS.produce, 13, { ...produce, topicData }, () => {
      topicNames.set(newId, "x");
      return { responses: [{ topicId: newId, partitionResponses: [ok(0)] }] };
    });
    expect(await fail({ topic: "x" })).toMatchObject({
      responses: [
        { topicId: newId, partitionResponses: [ok(0)] },
        { topicId: TOPIC_ID, partitionResponses: [failed(0)] },
      ],
    });
  });

  test("a rule without conditions fails every partition and never runs the handler", async () => {
    const { appended, fail } = produceSetUp();
    expect(await fail()).toMatchObject({
      responses: ["a", "b"].map((name) => ({ name, partitionResponses: [failed(0), failed(1)] })),
    });
    expect(appended).toEqual([]);
  });

  test("a rule with a group fails only that key of a batched FindCoordinator", async () => {
    const found = { key: "a", nodeId: 1, host: "h", port: 1, errorCode: 0 };
    const { fail } = setUp(APIS.findCoordinator, 4, { coordinatorKeys: ["a", "b"] }, (request) => {
      expect(request["coordinatorKeys"]).toEqual(["a"]);
      return { coordinators: [found] };
    });
    expect(await fail({ group: "b" })).toMatchObject({
      coordinators: [found, { key: "b", nodeId: -1, host: "", port: -1, errorCode: CODE }],
    });
  });

  test("error-after-effect replaces a result that does not repeat the rule's group", async () => {
    const partitions = [0, 1].map((partitionIndex) => ({
      partitionIndex,
      errorCode: 0,
      committedOffset: 1,
      committedMetadata: null,
    }));
    const body = { groupId: "g", topics: [{ name: "a", partitions }] };
    const { fail } = setUp(APIS.offsetCommit, 9, body, () => body);
    expect(await fail({ group: "g", partition: 0, action: "error-after-effect" })).toMatchObject({
      topics: [
        {
          partitions: [
            { partitionIndex: 1, errorCode: 0 },
            { partitionIndex: 0, errorCode: CODE },
          ],
        },
      ],
    });
  });

  test("error-after-effect leaves nothing of the result for a topic whose id is new", async () => {
    const topicId = uuidFromBytes(Buffer.alloc(16, 2));
    const topics = ["a", "b"].map((name) => ({
      name,
      topicId,
      errorCode: 0,
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }));
    const { fail } = setUp(APIS.createTopics, 7, { topics }, () => ({ topics }));
    expect(await fail({ topic: "b", action: "error-after-effect" })).toMatchObject({
      topics: [
        { name: "a", errorCode: 0 },
        { name: "b", errorCode: CODE, numPartitions: -1 },
      ],
    });
  });

  test("a transactional id is not a group", () => {
    const { request } = setUp(APIS.findCoordinator, 4, { keyType: 1, coordinatorKeys: ["a"] });
    expect(request.matches({ group: "a" })).toBe(false);
  });

  test("a Metadata error for a topic keeps the brokers", async () => {
    const brokers = [{ nodeId: 1, host: "h", port: 1 }];
    const body = { topics: [{ name: "a" }], includeTopicAuthorizedOperations: false };
    const { fail } = setUp(APIS.metadata, 13, body, () => ({ brokers, topics: [] }));
    expect(await fail()).toMatchObject({
      brokers,
      errorCode: 0,
      topics: [{ name: "a", topicId: ZERO_UUID, errorCode: CODE }],
    });
  });

  const partition = {
    errorCode: 0,
    partitionIndex: 0,
    leaderId: 1,
    replicaNodes: [1],
    isrNodes: [1],
    offlineReplicas: [],
  };
  const metadata = {
    brokers: [],
    topics: [{ errorCode: 0, name: "x", topicId: TOPIC_ID, partitions: [partition] }],
  };

  test.each(versionsOf(APIS.metadata))(
    "Metadata v%i reports a missing leader per partition",
    async (version) => {
      const body = sampleOf(APIS.metadata.request.fields, version);
      const { fail } = setUp(APIS.metadata, version, body, () => metadata);
      const partitions = [
        { errorCode: errorCode("LEADER_NOT_AVAILABLE"), leaderId: -1, replicaNodes: [1] },
      ];
      expect(await fail({ error: "LEADER_NOT_AVAILABLE" })).toMatchObject({
        topics: [{ errorCode: 0, partitions }],
      });
    },
  );

  test("a Metadata request for all topics gets the error for each", async () => {
    const body = { topics: null, includeTopicAuthorizedOperations: false };
    expect(await setUp(APIS.metadata, 13, body, () => metadata).fail()).toMatchObject({
      errorCode: 0,
      topics: [{ name: "x", errorCode: CODE, partitions: [] }],
    });
  });

  test.each([7, 8, 9])(
    "OffsetFetch v%i reports a pending offset per partition",
    async (version) => {
      const { fail } = setUp(
        APIS.offsetFetch,
        version,
        sampleOf(APIS.offsetFetch.request.fields, version),
      );
      const partitions = [{ errorCode: errorCode("UNSTABLE_OFFSET_COMMIT"), committedOffset: -1 }];
      const group = { errorCode: 0, topics: [{ partitions }] };
      expect(await fail({ error: "UNSTABLE_OFFSET_COMMIT" })).toMatchObject(
        version < 8 ? group : { groups: [group] },
      );
    },
  );

  test("an incremental Fetch fails a partition that only its session names", async () => {
    const partitions = [0, 1].map((partition) => ({
      partition,
      fetchOffset: 0,
      partitionMaxBytes: 1,
    }));
    const base = { maxWaitMs: 500, minBytes: 1, forgottenTopicsData: [] };
    const serve = (request: Struct): Struct => {
      const targets = fetchSessions.targetsOf(request as FetchRequest, "ANONYMOUS");
      const context = fetchSessions.begin(request as FetchRequest, true, "ANONYMOUS");
      if (typeof context === "string") throw new Error(context);
      const results = targets.map(({ partition }) => ({
        partitionIndex: partition,
        errorCode: 0,
        highWatermark: 3,
        logStartOffset: 0,
        preferredReadReplica: -1,
        records: Buffer.alloc(0),
      }));
      return { ...context.finish(targets, results as PartitionResponse[]), errorCode: 0 };
    };
    const full = { ...base, sessionEpoch: 0, topics: [{ topicId: TOPIC_ID, partitions }] };
    const { fail, requestOf, fetchSessions } = setUp(APIS.fetch, 17, full, serve);
    const { sessionId } = await fail({ topic: "x", partition: 0 });

    const incremental = { ...base, sessionId, sessionEpoch: 1, topics: [] };
    expect(requestOf(incremental).record(null).topics).toEqual([
      { topic: "x", partitions: [0, 1] },
    ]);
    // Partition 0 is listed because the first error hid its high watermark from the client.
    const expected = [
      { partitionIndex: 0, errorCode: 0, highWatermark: 3 },
      { partitionIndex: 1, errorCode: CODE, highWatermark: -1 },
    ];
    expect(await fail({ topic: "x", partition: 1 }, incremental)).toMatchObject({
      errorCode: 0,
      sessionId,
      responses: [{ topicId: TOPIC_ID, partitions: expected }],
    });
    expect(await fail({ error: "FETCH_SESSION_ID_NOT_FOUND" }, incremental)).toMatchObject({
      errorCode: errorCode("FETCH_SESSION_ID_NOT_FOUND"),
      responses: [],
    });
  });
});

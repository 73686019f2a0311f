import kafkajs, { type Admin, type Producer } from "kafkajs";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { mergeMetadata } from "../../../src/timeline/metadata-history.ts";
import { addressText } from "../../../src/base/address.ts";
import { uuidFromBytes, ZERO_UUID } from "../../../src/base/ids.ts";
import { Connection } from "../../../src/client/connection.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../src/intercept/call.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorCode } from "../../../src/protocol/errors/kafka-error.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { fc } from "../../support/fast-check.ts";
import { spinUntil, until } from "../../support/until.ts";
import {
  type Host,
  HOSTS,
  newInterceptorHost,
  type NewRule,
  type TestFaults,
  type TestLedger,
} from "./hosts.ts";
import { metadataOf, produceFrame, RawClient, requestFrame } from "./raw-client.ts";

// What every host of the interceptor guarantees. faults/injector.test.ts covers the timing of delays.

const error = "NOT_ENOUGH_REPLICAS";
const FOREVER_MS = 600_000;

let host: Host;
let faults: TestFaults;
let ledger: TestLedger;
let topicCount = 0;

describe.each(["broker", "proxy"] as const)("hosted by the %s", (name) => {
  beforeAll(async () => {
    ({ faults, ledger } = newInterceptorHost());
    host = await HOSTS[name]({ faults, ledger });
  });
  afterEach(() => expect(ledger.failures).toEqual([]));
  afterAll(() => host.close());

  describe("a fault on the second of three pipelined Produce requests", pipelineTests);
  describe("request faults", faultTests);
  describe("the ledger", ledgerTests);
  describe("the ledger of odd Produce requests", oddProduceTests);
  // A host serves nothing after this fault, so it comes last.
  test("a crash follows the response, and no other response does", async () => {
    const { topic, client } = await newTopic();
    const other = await RawClient.open(host.address);
    const id = faults.inject({ topic, action: "kill" });
    client.send(produceFrame(topic, [0]));
    await client.next();
    await until(() => faults.crashed.includes(id), "the host is told to crash");
    await expect(other.request(APIS.apiVersions, 0, {})).rejects.toThrow("has closed");
  });
});

function kafka() {
  const retry = { initialRetryTime: 10, maxRetryTime: 50, retries: 200 };
  const brokers = [addressText(host.address)];
  return new kafkajs.Kafka({
    brokers,
    retry,
    clientId: "test",
    logLevel: kafkajs.logLevel.NOTHING,
  });
}

async function connected<Client extends Producer | Admin>(client: Client): Promise<Client> {
  await client.connect();
  onTestFinished(() => client.disconnect());
  return client;
}

async function withAdmin(use: (admin: Admin) => Promise<unknown>): Promise<void> {
  await use(await connected(kafka().admin()));
}

async function createTopic(name: string, numPartitions = 1): Promise<void> {
  const client = await RawClient.open(host.address);
  const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] }];
  await client.request(APIS.createTopics, 7, {
    topics,
    timeoutMs: FOREVER_MS,
    validateOnly: false,
  });
}

async function send(topic: string, value: string): Promise<void> {
  await (await connected(kafka().producer())).send({ topic, messages: [{ value }] });
}

/** Creates a topic with three partitions that accept records, and connects a client. */
async function newTopic() {
  const topic = `topic-${(topicCount += 1)}`;
  await createTopic(topic, 3);
  await until(async () => (await endOffsetsOf(topic)).every((end) => end === 0), "it has leaders");
  return { topic, client: await RawClient.open(host.address) };
}

async function endOffsetsOf(name: string): Promise<number[]> {
  const options = { clientId: SUPERVISOR_CLIENT_ID, timeoutMs: FOREVER_MS };
  const connection = await Connection.open(host.address, options);
  const partitions = [0, 1, 2].map((partitionIndex) => ({ partitionIndex, timestamp: -1n }));
  const request = { replicaId: -1, isolationLevel: 0, topics: [{ name, partitions }] };
  const { topics } = await connection.send(APIS.listOffsets, 5, request);
  connection.close();
  return topics[0]!.partitions.map(({ offset }) => offset);
}

/** A Fetch request of partitions 0 to 2, or of what its session has. */
function fetchOf(topic: string | null, sessionId = 0, sessionEpoch = 0) {
  const partitions = [0, 1, 2].map((partition) => {
    return { partition, fetchOffset: 0, partitionMaxBytes: 1e6 };
  });
  const topics = topic === null ? [] : [{ topic, partitions }];
  return { maxWaitMs: 0, minBytes: 1, sessionId, sessionEpoch, topics, forgottenTopicsData: [] };
}

function pipelineTests(): void {
  const responded = "responded";
  const accepted = "accepted";
  const lost = "no-response";
  test.each<[NewRule, acks: number, endOffsets: number[], outcomes: string[], closes: boolean]>([
    [{ action: "error", error }, -1, [1, 0, 1], [responded, responded, responded], false],
    [
      { action: "error-after-effect", error },
      -1,
      [1, 1, 1],
      [responded, responded, responded],
      false,
    ],
    [{ action: "drop-request" }, -1, [1, 0, 0], [responded, lost, lost], true],
    [{ action: "drop-response" }, -1, [1, 1, 0], [responded, lost, lost], true],
    [{ action: "blackhole" }, -1, [1, 0, 0], [responded, lost, lost], false],
    [{ action: "stall", delayMs: 1 }, -1, [1, 0, 0], [responded, lost, lost], true],
    [
      { action: "delay-request", delayMs: 20 },
      -1,
      [1, 1, 1],
      [responded, responded, responded],
      false,
    ],
    [
      { action: "delay-response", delayMs: 20 },
      -1,
      [1, 1, 1],
      [responded, responded, responded],
      false,
    ],
    [{ action: "throttle", delayMs: 1 }, -1, [1, 1, 1], [responded, responded, responded], false],
    [{ action: "error", error }, 0, [1, 0, 0], [accepted, lost, lost], true],
    [{ action: "drop-response" }, 0, [1, 1, 0], [accepted, lost, lost], true],
    [{ action: "blackhole" }, 0, [1, 0, 1], [accepted, lost, accepted], false],
  ])("%o with acks=%i", async (rule, acks, endOffsets, outcomes, closes) => {
    const { topic, client } = await newTopic();
    const id = faults.inject({ topic, partition: 1, ...rule });
    faults.heldApis = ["Produce"];
    client.send(...[0, 1, 2].map((partition) => produceFrame(topic, [partition], { acks })));
    await until(() => ledger.eventsOf("produce", topic).length === 3, "all are in flight");
    faults.heldApis = [];
    faults.held.pop()!.release(null);
    const ids = [0, 1, 2].filter((index) => outcomes[index] === responded);
    await until(
      () => ledger.resultsOf(topic).length === 3 && client.frames.length >= ids.length,
      "all requests have ended",
    );
    if (closes) await client.closed;
    await until(
      async () => String(await endOffsetsOf(topic)) === String(endOffsets),
      "it has effect",
    );

    expect([client.correlationIds, client.socket.destroyed]).toEqual([ids, closes]);
    expect(ledger.resultsOf(topic).map(({ outcome }) => outcome)).toEqual(outcomes);
    expect(ledger.resultsOf(topic).map(({ faultId }) => faultId)).toEqual([null, id, null]);
    expect(faults.confirmed.filter((each) => each === id)).toHaveLength(1);
    expect(faults.requests.find(({ fault }) => fault?.id === id)).toMatchObject({
      topics: [{ topic, partitions: [1] }],
      sender: { acks },
      errors: outcomes[1] === responded ? ("error" in rule ? [error] : []) : null,
    });
  });
}

function faultTests(): void {
  test("an error fails only its partition of a request", async () => {
    const { topic, client } = await newTopic();
    faults.inject({ topic, partition: 1, action: "error", error });
    client.send(produceFrame(topic, [0, 1, 2]));
    await client.next();
    expect(await endOffsetsOf(topic)).toEqual([1, 0, 1]);
    const errors = ledger.resultsOf(topic)[0]?.partitions.map((each) => each.error);
    expect(errors).toEqual([null, error, null]);
  });

  test("a held request has no effect until its release, which may follow its client's close", async () => {
    const { topic, client } = await newTopic();
    const port = client.socket.localPort;
    faults.heldApis = ["Produce"];
    client.send(produceFrame(topic, [0]));
    await until(() => faults.held.length === 1, "the request is held");
    faults.heldApis = [];
    client.socket.destroy();
    expect(await endOffsetsOf(topic)).toEqual([0, 0, 0]);
    const { request, release } = faults.held.pop()!;
    expect(request.sender.port).toBe(port);
    release(null);
    await until(() => ledger.resultsOf(topic).length === 1, "the request has ended");
    expect(await endOffsetsOf(topic)).toEqual([1, 0, 0]);
  });

  test("a response that is delayed beyond its client's close is recorded as not sent", async () => {
    const { topic, client } = await newTopic();
    const id = faults.inject({ topic, action: "delay-response", delayMs: FOREVER_MS });
    client.send(produceFrame(topic, [0]));
    await until(() => faults.confirmed.includes(id), "the request has taken effect");
    client.socket.destroy();
    await until(() => ledger.resultsOf(topic).length === 1, "the request has ended");
    expect(ledger.resultsOf(topic)).toMatchObject([{ outcome: "no-response" }]);
  });

  test("a fault hits a partition that only the fetch session names, and the next response lists all", async () => {
    const { topic, client } = await newTopic();
    const { sessionId } = await client.request(APIS.fetch, 12, fetchOf(topic));
    const next = async (epoch: number) => {
      const { responses } = await client.request(APIS.fetch, 12, fetchOf(null, sessionId, epoch));
      const partitions = responses.flatMap((each) => each.partitions);
      return partitions.map((each) => [each.partitionIndex, each.errorCode]).sort();
    };
    expect(await next(1)).toEqual([]);
    faults.inject({ topic, partition: 1, action: "error", error });
    expect(await next(2)).toEqual([[1, errorCode(error)]]);
    expect(await next(3)).toEqual([0, 1, 2].map((partition) => [partition, 0]));
    expect(await next(4)).toEqual([]);
  });

  test("a Metadata response with an injected error still leads clients to the host", async () => {
    const { topic, client } = await newTopic();
    faults.inject({ api: "Metadata", topic, action: "error", error: "LEADER_NOT_AVAILABLE" });
    expect(await client.request(APIS.metadata, 7, metadataOf([topic]))).toMatchObject({
      brokers: [host.address],
      topics: [{ partitions: [{ leaderId: -1 }, { leaderId: -1 }, { leaderId: -1 }] }],
    });
  });

  test("the supervisor's requests get no fault, and are neither logged nor recorded", async () => {
    const { topic } = await newTopic();
    faults.inject({ topic, action: "drop-request" });
    expect(await endOffsetsOf(topic)).toEqual([0, 0, 0]);
    const all = [...faults.requests, ...ledger.events];
    expect(all.filter(({ clientId }) => clientId === SUPERVISOR_CLIENT_ID)).toEqual([]);
  });
}

function ledgerTests(): void {
  test.each([-1, 0])(
    "has the batches, offsets and leader of requests with acks=%i",
    async (acks) => {
      const { topic, client } = await newTopic();
      const values = ["first", "second"].map((text) => Buffer.from(text));
      client.send(...values.map((value) => produceFrame(topic, [0], { acks, value })));
      await until(() => ledger.resultsOf(topic).length === 2, "both requests have ended");

      const { topicId, leader } = mergeMetadata(ledger.changes).currentStates.find(
        (state) => state.topic === topic,
      )!;
      expect(ledger.resultsOf(topic)).toMatchObject(
        [0, 1].map((baseOffset) => ({ nodeId: leader, partitions: [{ topicId, baseOffset }] })),
      );
      const [first] = ledger.eventsOf("produce", topic);
      expect(first).toMatchObject({ acks, clientId: "raw" });
      expect(ledger.payloads.get(first!)?.includes("first")).toBe(true);
    },
  );

  test("an acks=0 request that the broker rejects closes the connection", async () => {
    const { topic, client } = await newTopic();
    client.send(produceFrame(topic, [99], { acks: 0 }));
    await client.closed;
    expect([client.frames, ledger.resultsOf(topic)]).toMatchObject([
      [],
      [{ outcome: "no-response" }],
    ]);
  });

  test("has the fetch offset of a delivery in an incremental Fetch", async () => {
    const { topic, client } = await newTopic();
    const { sessionId } = await client.request(APIS.fetch, 12, fetchOf(topic));
    client.send(produceFrame(topic, [2]));
    await client.next();
    await client.request(APIS.fetch, 12, fetchOf(null, sessionId, 1));
    expect(ledger.eventsOf("fetch", topic)).toMatchObject([
      { partitions: [{ partition: 2, fetchOffset: 0, batches: [{ baseOffset: 0 }] }] },
    ]);
  });

  test("names the topic of a request that has only its id", async () => {
    const topic = "by-id";
    const client = await RawClient.open(host.address);
    const topics = [
      { name: topic, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
    ];
    const created = await client.request(APIS.createTopics, 7, {
      topics,
      timeoutMs: 60_000,
      validateOnly: false,
    });
    const { topicId } = created.topics[0]!;
    const topicData = [{ topicId, partitionData: [{ index: 0, records: null }] }];
    await client.request(APIS.produce, 13, { acks: 1, timeoutMs: 60_000, topicData });
    expect(ledger.eventsOf("produce", topic)).toMatchObject([{ partitions: [{ topicId }] }]);
    expect(faults.requests.at(-1)?.topics).toEqual([{ topic, partitions: [0] }]);
  });

  test("records a consumer's assignment, offset reset, deliveries and commit", async () => {
    const topic = "consumed";
    await createTopic(topic);
    await send(topic, "value");
    const consumer = kafka().consumer({ groupId: "g", maxWaitTimeInMs: 50 });
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({ eachMessage: () => Promise.resolve() });
    await until(
      () => ledger.eventsOf("offset-commit", topic).length > 0,
      "the consumer has committed",
    );
    await consumer.disconnect();

    const { topicId } = mergeMetadata(ledger.changes).topics.find(({ name }) => name === topic)!;
    const [assignment] = ledger.eventsOf("assignment", topic);
    expect(assignment).toMatchObject({
      group: "g",
      partitions: [{ topic, topicId, partition: 0 }],
    });
    expect(ledger.eventsOf("list-offsets", topic)[0]?.partitions).toMatchObject([
      { target: "earliest", offset: 0 },
    ]);
    const batches = [{ baseOffset: 0, lastOffset: 0, recordCount: 1, leaderEpoch: 0 }];
    expect(ledger.eventsOf("fetch", topic)).toMatchObject([
      { isReadCommitted: true, partitions: [{ topicId, fetchOffset: 0, batches }] },
    ]);
    expect(ledger.eventsOf("offset-commit", topic).at(-1)).toMatchObject({
      group: "g",
      memberId: assignment?.memberId,
      transaction: null,
      partitions: [{ topicId, offset: 1, isAcknowledged: true }],
    });

    await withAdmin((admin) => admin.fetchOffsets({ groupId: "g" }));
    // The consumer's own lookup found no committed offset.
    expect(ledger.eventsOf("offset-fetch", topic)).toMatchObject([
      { partitions: [{ group: "g", topicId, offset: 1 }] },
    ]);
  });

  test.each([
    ["drop-response", true],
    ["drop-request", false],
  ] as const)("records whether commits took effect under %s", async (action, hasEffect) => {
    const topic = action;
    await createTopic(topic);
    const options = { transactionalId: action, retry: { retries: 1 } };
    const producer = await connected(kafka().producer(options));
    const transaction = await producer.transaction();
    const topics = [{ topic, partitions: [{ partition: 0, offset: "5" }] }];
    for (const api of ["TxnOffsetCommit", "EndTxn"]) faults.inject({ api, action });
    // Only the first attempt of each request matters here, so the client may give up.
    await transaction.sendOffsets({ consumerGroupId: action, topics }).catch(() => undefined);
    await transaction.commit().catch(() => undefined);

    expect(ledger.eventsOf("offset-commit", topic)[0]?.partitions).toMatchObject([
      { isAcknowledged: hasEffect },
    ]);
    const end = ledger.eventsOf("end-transaction").find((each) => each.transactionalId === action);
    expect([end?.isAcknowledged, end?.effectMs !== undefined]).toEqual([false, hasEffect]);
  });

  test("records a share consumer's deliveries, and its acknowledgements even if a fault fails them", async () => {
    const { topic, client } = await newTopic();
    const metadata = {
      topics: [{ name: topic, topicId: ZERO_UUID }],
      includeTopicAuthorizedOperations: false,
    };
    const { topicId } = (await client.request(APIS.metadata, 12, metadata)).topics[0]!;
    const member = { groupId: "workers", memberId: "AAAAAAAAAAAAAAAAAAAAAg" };
    const join = { ...member, memberEpoch: 0, subscribedTopicNames: [topic] };
    await client.request(APIS.findCoordinator, 3, { key: "workers", keyType: 0 });
    await until(async () => {
      const { assignment } = await client.request(APIS.shareGroupHeartbeat, 1, join);
      return (assignment?.topicPartitions.length ?? 0) > 0;
    }, "the member has partitions");
    let shareSessionEpoch = 0;
    const fetch = async (acknowledgementBatches: object[] = []) => {
      const { responses } = await client.request(APIS.shareFetch, 1, {
        ...member,
        shareSessionEpoch: shareSessionEpoch++,
        maxWaitMs: 0,
        minBytes: 1,
        maxRecords: 1,
        batchSize: 1,
        topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
        forgottenTopicsData: [],
      });
      return responses[0]?.partitions[0];
    };
    let offset = -1;
    await until(async () => {
      client.send(produceFrame(topic, [0]));
      await client.next();
      offset = (await fetch())?.acquiredRecords[0]?.firstOffset ?? -1;
      return offset >= 0;
    }, "the member has acquired a record");
    expect(ledger.eventsOf("fetch").at(-1)).toMatchObject({
      share: { group: "workers", deliveryCountLimit: 5, lockDurationMs: 30_000 },
      partitions: [{ topic, fetchOffset: offset, deliveryCount: 1 }],
    });

    const accept = [{ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [1] }];
    const failure = "COORDINATOR_NOT_AVAILABLE";
    faults.inject({ api: "ShareAcknowledge", action: "error", error: failure });
    expect(await fetch(accept)).toMatchObject({
      errorCode: 0,
      acknowledgeErrorCode: errorCode(failure),
    });
    faults.rules.length = 0;
    // The member still holds the record, and its session goes on.
    const release = [{ ...accept[0], acknowledgeTypes: [2] }];
    expect(await fetch(release)).toMatchObject({ acknowledgeErrorCode: 0 });
    expect(ledger.eventsOf("acknowledge").flatMap(({ partitions }) => partitions)).toMatchObject([
      { topic, first: offset, last: offset, type: "accept" },
      { topic, first: offset, last: offset, type: "release" },
    ]);
  });

  test("records how a client introduces itself", async () => {
    await withAdmin((admin) => admin.listTopics());
    expect(ledger.eventsOf("api-versions").at(-1)).toMatchObject({
      clientId: "test",
      apiVersion: 2,
    });
  });

  test("records a transaction with its offsets", async () => {
    const topic = "transactional";
    await createTopic(topic);
    const options = { transactionalId: "t", transactionTimeout: 45_000 };
    const producer = await connected(kafka().producer(options));
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: [{ value: "value" }] });
    const topics = [{ topic, partitions: [{ partition: 0, offset: "5" }] }];
    await transaction.sendOffsets({ consumerGroupId: "copier", topics });
    await transaction.abort();

    const init = ledger.eventsOf("init-producer-id").at(-1);
    expect(init).toMatchObject({ transactionalId: "t", transactionTimeoutMs: 45_000 });
    const { producerId } = init!;
    expect(ledger.eventsOf("offset-commit", topic).at(-1)).toMatchObject({
      transaction: { transactionalId: "t", producerId },
      partitions: [{ offset: 5, isAcknowledged: true }],
    });
    expect(ledger.eventsOf("end-transaction").at(-1)).toMatchObject({
      producerId,
      isCommit: false,
      isAcknowledged: true,
    });
  });

  test("follows a topic's config, its deleted records and its deletion by topic id", async () => {
    const topic = "recreated";
    await createTopic(topic);
    await send(topic, "old");
    await withAdmin(async (admin) => {
      await admin.fetchTopicOffsets(topic);
      await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: "-1" }] });
      const configEntries = [{ name: "cleanup.policy", value: "compact" }];
      const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: topic, configEntries }];
      await admin.alterConfigs({ validateOnly: false, resources });
      await host.refresh();
      await admin.deleteTopics({ topics: [topic] });
    });
    await createTopic(topic);
    await send(topic, "new");

    const topics = mergeMetadata(ledger.changes).topics.filter(({ name }) => name === topic);
    expect(topics).toMatchObject([
      {
        deletedMs: expect.any(Number) as unknown,
        configs: [
          { isCompacted: false, flushMessages: null, minInsyncReplicas: 1 },
          { isCompacted: true },
        ],
      },
      { deletedMs: null, configs: [{ isCompacted: false }] },
    ]);
    const topicIds = topics.map(({ topicId }) => topicId);
    expect(ledger.resultsOf(topic).map((result) => result.partitions[0]?.topicId)).toEqual(
      topicIds,
    );
    expect(ledger.eventsOf("delete-records", topic)[0]?.partitions).toMatchObject([
      { topicId: topicIds[0], offset: 1 },
    ]);
  });
}

function oddProduceTests(): void {
  test("has the error for both batches of a partition that is listed twice", async () => {
    const { topic, client } = await newTopic();
    faults.inject({ topic, action: "error", error });
    client.send(produceFrame(topic, [0, 0]));
    await client.next();
    expect(ledger.resultsOf(topic)).toMatchObject([{ partitions: [{ error }, { error }] }]);
  });

  test("has a result for each batch, whatever the request and the fault", async () => {
    const { topic, client } = await newTopic();
    const { topics } = await client.request(APIS.metadata, 12, metadataOf([topic]));
    const keys = [
      { name: topic, topicId: topics[0]!.topicId },
      { name: "unknown", topicId: uuidFromBytes(Buffer.alloc(16, 1)) },
      { name: "", topicId: ZERO_UUID },
    ];
    const batch = buildBatch({ records: [{ key: null, value: null }], timestampMs: Date.now() });
    const partition = fc.record({
      index: fc.constantFrom(0, 1, -1, 3),
      records: fc.constantFrom(batch, null, Buffer.alloc(3)),
    });
    const entry = fc
      .tuple(fc.constantFrom(...keys), fc.array(partition, { maxLength: 3 }))
      .map(([key, partitionData]) => ({ partitionData, ...key }));
    const request = fc.record({
      acks: fc.constantFrom(-1, 1, 0, 2),
      timeoutMs: fc.constant(FOREVER_MS),
      topicData: fc.array(entry, { maxLength: 3 }),
    });
    const action = fc.constantFrom<NewRule>(
      { action: "error", error },
      { action: "error-after-effect", error },
      { action: "throttle", delayMs: 1 },
      { action: "delay-response", delayMs: 1 },
      { action: "drop-response" },
    );
    const conditions = fc.record(
      { topic: fc.constantFrom(topic, "unknown"), partition: fc.constantFrom(0, 1) },
      { requiredKeys: [] },
    );
    const version = fc.constantFrom(3, 9, 13);
    await fc.assert(
      fc.property(request, version, action, conditions, async (body, version, rule, where) => {
        const sender = await RawClient.open(host.address);
        faults.inject({ ...rule, ...where, api: "Produce" });
        ledger.events.length = 0;
        sender.send(requestFrame(APIS.produce, version, body));
        await spinUntil(
          () => ledger.eventsOf("produce-result").length + ledger.failures.length > 0,
        );
        faults.rules = [];
        sender.socket.destroy();
        expect(ledger.failures.splice(0)).toEqual([]);
        const { outcome, partitions } = ledger.eventsOf("produce-result")[0]!;
        const indexes = body.topicData.flatMap((each) =>
          each.partitionData.map(({ index }) => index),
        );
        expect(partitions.map((each) => each.partition)).toEqual(
          outcome === "no-response" ? [] : indexes,
        );
      }),
    );
  });
}

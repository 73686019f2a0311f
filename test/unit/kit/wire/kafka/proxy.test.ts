import type { Socket } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { mergeMetadata } from "../../../../../src/timeline/metadata-history.ts";
import { uuidFromBytes } from "../../../../../src/base/ids.ts";
import { APIS } from "../../../../../src/protocol/apis.ts";
import { codecFor } from "../../../../../src/protocol/codec/codec.ts";
import { UNKNOWN_TAGS } from "../../../../../src/protocol/codec/reader.ts";
import { errorCode } from "../../../../../src/protocol/errors/kafka-error.ts";
import { decodeRequestHeader } from "../../../../../src/protocol/header.ts";
import {
  MAX_IN_FLIGHT_REQUESTS,
  MAX_REQUEST_BYTES,
} from "../../../../../src/kit/wire/kafka/connection.ts";
import type { ProxyOptions } from "../../../../../src/kit/wire/kafka/types.ts";
import { framed, MAX_RESPONSE_BYTES } from "../../../../../src/kit/wire/kafka/upstream.ts";
import { until } from "../../../../support/until.ts";
import { FakeBroker } from "../../../client/fake-broker.ts";
import { newInterceptorHost, startProxy } from "../../../intercept/hosts.ts";
import {
  metadataOf,
  produceFrame,
  RawClient,
  requestFrame,
} from "../../../intercept/raw-client.ts";
import { RecordingLogger } from "../../../server/support/recording-logger.ts";

const HEARTBEAT = { groupId: "g", generationId: 1, memberId: "m" };
const TOPIC = metadataOf(["t"]);
const PRODUCED = {
  responses: [{ name: "t", partitionResponses: [{ index: 0, errorCode: 0, baseOffset: 0 }] }],
};

/** A proxy in front of broker 1, on which every topic exists with the state in `cluster`. */
async function setUp(options: Partial<ProxyOptions> = {}) {
  const broker = await FakeBroker.start();
  const cluster = {
    brokers: [{ nodeId: 1, ...broker.address }],
    partition: { leaderId: 1, leaderEpoch: 0 },
    requests: [] as { names: (string | null)[] | undefined; createsTopics: boolean }[],
  };
  broker.on(APIS.heartbeat, ({ respond }) => respond({ errorCode: 0 }));
  broker.on(APIS.metadata, ({ frame, respond }) => {
    const { apiVersion, bodyOffset, clientId } = decodeRequestHeader(frame);
    const request = codecFor(APIS.metadata.request, apiVersion).decode(frame, bodyOffset);
    const names = request.topics?.map(({ name }) => name);
    if (clientId !== "raw")
      cluster.requests.push({ names, createsTopics: request.allowAutoTopicCreation });
    const replicas = { replicaNodes: [1, 2], isrNodes: [1, 2] };
    const partitions = [{ errorCode: 0, partitionIndex: 0, ...replicas, ...cluster.partition }];
    const topics = (names ?? ["t", "__consumer_offsets"]).map((name) => ({
      errorCode: 0,
      name,
      topicId: uuidFromBytes(Buffer.alloc(16, name!)),
      partitions,
    }));
    respond({ brokers: cluster.brokers, topics });
  });
  const { faults, ledger } = newInterceptorHost();
  const logger = new RecordingLogger();
  const { proxy, listener } = await startProxy(
    broker.address,
    { faults, ledger },
    { logger, ...options },
  );
  onTestFinished(() => proxy.close());
  const connect = () => RawClient.open(listener.address);
  return { broker, cluster, proxy, listener, faults, ledger, logger, connect };
}

function sizePrefix(sizeBytes: number): Buffer {
  const prefix = Buffer.alloc(4);
  prefix.writeInt32BE(sizeBytes);
  return prefix;
}

function frameOf(bytes: Buffer | string): Buffer {
  return Buffer.concat(framed([Buffer.from(bytes)]));
}

describe("brokers", () => {
  test("a closed listener drops and refuses connections, and reopens with another host", async () => {
    const { broker, listener, ledger, connect } = await setUp();
    broker.on(APIS.produce, () => undefined);
    const client = await connect();
    client.send(produceFrame("t", [0]));
    await until(() => broker.requests.includes("Produce v9"), "the request is in flight");
    expect(listener.isConnected(client.socket.localPort!)).toBe(true);

    const closing = listener.close();
    expect(ledger.resultsOf("t")).toMatchObject([{ outcome: "no-response" }]);
    await Promise.all([closing, client.closed]);
    await expect(connect()).rejects.toThrow("ECONNREFUSED");

    const next = newInterceptorHost();
    await listener.open(next, { port: 0 });
    const { brokers } = await (await connect()).request(APIS.metadata, 7, TOPIC);
    expect(brokers).toMatchObject([listener.address]);
    expect(next.faults.requests).toHaveLength(1);
    expect(next.ledger.changes[0]).toMatchObject({ isFull: true, topics: [{ name: "t" }] });
  });

  test("a request that waits behind a delay uses up no fault after its listener has closed", async () => {
    const { listener, faults, ledger, connect } = await setUp();
    faults.inject({ api: "Produce", action: "delay-request", delayMs: 600_000 });
    faults.inject({ api: "Produce", action: "drop-request" });
    (await connect()).send(produceFrame("t", [0]), produceFrame("t", [0]));
    await until(() => ledger.eventsOf("produce").length === 2, "both requests are in flight");
    await listener.close();
    expect([faults.rules.length, faults.requests.length]).toEqual([1, 1]);
  });

  test("a lagging listener keeps reporting the old leader and coordinator", async () => {
    const { broker, cluster, proxy, listener, connect } = await setUp();
    const other = { nodeId: 2, ...(await FakeBroker.start()).address };
    const { address } = proxy.addBroker(other, 19092);
    broker.on(APIS.findCoordinator, ({ respond }) =>
      respond({ errorCode: 0, ...other, coordinators: [] }),
    );
    const client = await connect();
    const view = async () => {
      const { topics } = await client.request(APIS.metadata, 7, TOPIC);
      const { port } = await client.request(APIS.findCoordinator, 3, {
        key: "g",
        coordinatorKeys: [],
      });
      return [topics[0]?.partitions[0]?.leaderId, port];
    };
    await client.request(APIS.metadata, 7, TOPIC);
    await listener.lagMetadata(true);
    cluster.brokers.push(other);
    cluster.partition = { leaderId: 2, leaderEpoch: 1 };
    expect(await view()).toEqual([1, listener.address.port]);
    await listener.lagMetadata(false);
    expect(await view()).toEqual([2, address.port]);
  });
});

describe("the metadata in the ledger", () => {
  test("has all topics, without a config that cannot be read, and its requests create none", async () => {
    const { cluster, proxy, ledger, connect } = await setUp();
    const client = await connect();
    await client.request(APIS.metadata, 7, TOPIC);
    await proxy.refresh();
    const topics = ledger.changes.flatMap((change) => change.topics);
    expect(topics.map(({ name, config }) => [name, config])).toEqual([
      ["t", null],
      ["__consumer_offsets", null],
    ]);
    expect(cluster.requests.filter(({ createsTopics }) => createsTopics)).toEqual([]);
  });

  test("has a new leader before its first acknowledgement", async () => {
    const { broker, cluster, proxy, ledger, connect } = await setUp();
    broker.on(APIS.produce, ({ respond }) => respond(PRODUCED));
    cluster.partition = { leaderId: 2, leaderEpoch: 0 };
    await proxy.refresh();
    cluster.partition = { leaderId: 1, leaderEpoch: 1 };
    const client = await connect();
    client.send(produceFrame("t", [0]));
    await client.next();
    const state = mergeMetadata(ledger.changes).currentStates[0]!;
    expect(state).toMatchObject({ leader: 1, leaderEpoch: 1 });
    expect(state.timeMs).toBeLessThan(ledger.resultsOf("t")[0]!.timeMs);
  });

  test("is not requested once for each acknowledgement of a new leader", async () => {
    const { broker, cluster, proxy, connect } = await setUp();
    const responses: Buffer[] = [];
    broker.on(APIS.produce, ({ socket, frameOf: encode }) => {
      if (responses.push(encode(PRODUCED)) === 20) socket.write(Buffer.concat(responses));
    });
    cluster.partition = { leaderId: 2, leaderEpoch: 0 };
    await proxy.refresh();
    cluster.partition = { leaderId: 1, leaderEpoch: 1 };
    cluster.requests.length = 0;
    const client = await connect();
    client.send(...Array.from({ length: 20 }, () => produceFrame("t", [0])));
    await until(() => client.frames.length === 20, "all responses have arrived");
    expect(cluster.requests).toHaveLength(2);
  });

  test("identifies a topic that a client first meets in its committed offsets", async () => {
    const { broker, ledger, connect } = await setUp();
    const partitions = [{ partitionIndex: 0, committedOffset: 5, metadata: "", errorCode: 0 }];
    broker.on(APIS.offsetFetch, ({ respond }) =>
      respond({ topics: [{ name: "t", partitions }], groups: [] }),
    );
    await (
      await connect()
    ).request(APIS.offsetFetch, 5, { groupId: "g", topics: null, groups: [] });
    const { topicId } = mergeMetadata(ledger.changes).topics[0]!;
    expect(ledger.eventsOf("offset-fetch")).toMatchObject([
      { partitions: [{ topicId, offset: 5 }] },
    ]);
  });

  test("follows the cluster by polling", async () => {
    const { cluster, proxy, ledger } = await setUp({ pollIntervalMs: 1 });
    await proxy.refresh();
    cluster.partition = { leaderId: -1, leaderEpoch: 1 };
    const leader = () => mergeMetadata(ledger.changes).currentStates[0]?.leader;
    await until(() => leader() === null, "the partition is offline in the ledger");
  });
});

describe("versions and bytes", () => {
  test("offers only the APIs and versions that it can decode", async () => {
    const { broker, connect } = await setUp();
    const range = (apiKey: number, minVersion: number, maxVersion: number) => ({
      apiKey,
      minVersion,
      maxVersion,
    });
    const streamsGroupHeartbeat = range(88, 0, 0);
    const apiKeys = [
      range(0, 0, 99),
      range(1, 0, 99),
      range(3, 2, 5),
      range(2, 98, 99),
      streamsGroupHeartbeat,
    ];
    broker.on(APIS.apiVersions, ({ respond }) => respond({ errorCode: 0, apiKeys }));
    expect((await (await connect()).request(APIS.apiVersions, 3, {})).apiKeys).toEqual([
      range(0, 0, APIS.produce.maxVersion),
      range(1, APIS.fetch.minVersion, APIS.fetch.maxVersion),
      range(3, 2, 5),
    ]);
  });

  test("rejects an ApiVersions request that is too new for the proxy or the broker in version 0", async () => {
    const { broker, connect } = await setUp();
    const rejection = (maxVersion: number) => ({
      errorCode: errorCode("UNSUPPORTED_VERSION"),
      apiKeys: [{ apiKey: 18, minVersion: 0, maxVersion }],
    });
    broker.on(APIS.apiVersions, ({ socket }) => {
      const body = codecFor(APIS.apiVersions.response, 0).encode(rejection(2));
      socket.write(frameOf(Buffer.concat([Buffer.alloc(4), body])));
    });
    const client = await connect();
    client.send(
      frameOf(Buffer.from("0012006300000000", "hex")),
      requestFrame(APIS.apiVersions, 3, {}),
    );
    expect(await client.response(APIS.apiVersions, 0)).toMatchObject(
      rejection(APIS.apiVersions.maxVersion),
    );
    expect(await client.response(APIS.apiVersions, 0)).toMatchObject(rejection(2));
  });

  test("relays unchanged messages byte for byte, including bytes that it does not decode", async () => {
    const { broker, connect } = await setUp();
    const padded = (frame: Buffer) => Buffer.concat([frame.subarray(4), Buffer.from("tail")]);
    const frames: Buffer[] = [];
    broker.on(APIS.heartbeat, (call) => {
      frames.push(call.frame, padded(call.frameOf({ errorCode: 0 })));
      call.socket.write(frameOf(frames[1]!));
    });
    const client = await connect();
    const request = padded(requestFrame(APIS.heartbeat, 4, HEARTBEAT));
    client.send(frameOf(request));
    expect([request, await client.next()]).toEqual(frames);
  });

  test("keeps the unknown tagged fields of a response whose addresses it replaces", async () => {
    const { broker, listener, connect } = await setUp();
    const tags = { [UNKNOWN_TAGS]: [{ tag: 77, bytes: Buffer.from("new") }] };
    const nodeEndpoints = [{ nodeId: 1, ...broker.address, ...tags }];
    broker.on(APIS.produce, ({ respond }) => respond({ responses: [], nodeEndpoints, ...tags }));
    listener.advertisedAddress = { host: "proxy.example", port: 19092 };
    const request = { acks: 1, timeoutMs: 1, topicData: [] };
    const response = await (await connect()).request(APIS.produce, 10, request);
    expect(response.nodeEndpoints).toMatchObject([listener.advertisedAddress]);
    for (const struct of [response, response.nodeEndpoints[0]!])
      expect(Reflect.get(struct, UNKNOWN_TAGS)).toEqual(tags[UNKNOWN_TAGS]);
  });

  test("makes a client restart a fetch session that began before the listener opened", async () => {
    const { connect } = await setUp();
    const request = { maxWaitMs: 0, minBytes: 1, topics: [], forgottenTopicsData: [] };
    const response = await (
      await connect()
    ).request(APIS.fetch, 12, { ...request, sessionId: 7, sessionEpoch: 3 });
    expect(response.errorCode).toBe(errorCode("FETCH_SESSION_ID_NOT_FOUND"));
  });
});

describe("closing", () => {
  const truncated = requestFrame(APIS.heartbeat, 4, HEARTBEAT).subarray(4, -4);
  test.each([
    ["a negative size", sizePrefix(-1)],
    ["an oversized frame", sizePrefix(MAX_REQUEST_BYTES + 1)],
    ["an empty frame", sizePrefix(0)],
    ["a truncated request", frameOf(truncated)],
    ["a StreamsGroupHeartbeat request", frameOf(Buffer.from("0058000000000000ffff00", "hex"))],
  ])("%s from a client closes only its connection", async (_what, bytes) => {
    const { logger, connect } = await setUp();
    const client = await connect();
    const other = await connect();
    client.send(bytes);
    await client.closed;
    expect(client.frames).toEqual([]);
    expect(logger.lines[0]?.message).toContain("the client sent an invalid");
    await other.request(APIS.heartbeat, 4, HEARTBEAT);
  });

  test.each<[string, (socket: Socket, frame: Buffer) => unknown]>([
    ["closes", (socket) => socket.end()],
    ["resets the connection", (socket) => socket.resetAndDestroy()],
    ["sends an oversized frame", (socket) => socket.write(sizePrefix(MAX_RESPONSE_BYTES + 1))],
    ["truncates a response", (socket, frame) => socket.write(frameOf(frame.subarray(4, -3)))],
    ["mixes up correlation ids", (socket, frame) => socket.write(frame.fill(9, 4, 8))],
    ["responds twice", (socket, frame) => socket.write(Buffer.concat([frame, frame]))],
  ])("a broker that %s costs only that client its connection", async (what, misbehave) => {
    const { broker, connect } = await setUp();
    broker.on(APIS.heartbeat, (call) => misbehave(call.socket, call.frameOf({ errorCode: 0 })));
    const client = await connect();
    const other = await connect();
    client.send(requestFrame(APIS.heartbeat, 4, HEARTBEAT));
    await client.closed;
    expect(client.frames).toHaveLength(what === "responds twice" ? 1 : 0);
    await other.request(APIS.apiVersions, 0, {});
  });

  test("a broker's close reaches a client whose request is held", async () => {
    const { broker, faults, connect } = await setUp();
    const client = await connect();
    await client.request(APIS.apiVersions, 0, {});
    faults.heldApis = ["Heartbeat"];
    client.send(requestFrame(APIS.heartbeat, 4, HEARTBEAT));
    await until(() => faults.held.length === 1, "the request is held");
    broker.sockets.at(-1)!.destroy();
    await client.closed;
  });

  test("a broker's close loses the response that a fault delays", async () => {
    const { broker, faults, ledger, connect } = await setUp();
    let upstream: Socket | undefined;
    broker.on(APIS.produce, ({ socket, respond }) => {
      upstream = socket;
      respond(PRODUCED);
    });
    const id = faults.inject({ api: "Produce", action: "delay-response", delayMs: 600_000 });
    const client = await connect();
    client.send(produceFrame("t", [0]));
    await until(() => faults.confirmed.includes(id), "the request has taken effect");
    upstream?.destroy();
    await client.closed;
    expect(client.frames).toEqual([]);
    await until(() => ledger.resultsOf("t").length === 1, "the request has ended");
    expect(ledger.resultsOf("t")).toMatchObject([{ outcome: "no-response" }]);
  });

  test("a client's close is noticed while its requests wait behind a delayed response", async () => {
    const { broker, faults, ledger, connect } = await setUp();
    broker.on(APIS.produce, ({ respond }) => respond(PRODUCED));
    faults.inject({ api: "Produce", action: "delay-response", delayMs: 600_000 });
    // The last request takes several reads.
    const frames = [
      produceFrame("t", [0]),
      requestFrame(APIS.heartbeat, 4, HEARTBEAT),
      produceFrame("t", [0], { value: Buffer.alloc(200_000) }),
    ];
    (await connect()).socket.end(Buffer.concat(frames));
    await until(() => ledger.resultsOf("t").length === 2, "both Produce requests have ended");
    expect(ledger.resultsOf("t")[0]).toMatchObject({ outcome: "no-response" });
  });

  test("the requests that a client sent before its close reach the broker, which then sees the close", async () => {
    const { broker, ledger, connect } = await setUp();
    let upstream: Socket | undefined;
    broker.on(APIS.produce, ({ socket, respond }) => {
      upstream = socket;
      respond(PRODUCED);
    });
    const count = 3 * MAX_IN_FLIGHT_REQUESTS;
    const frames = Array.from({ length: count }, () => produceFrame("t", [0], { acks: 0 }));
    (await connect()).socket.end(Buffer.concat(frames));
    await until(() => upstream?.destroyed === true, "the broker's connection has closed");
    expect(ledger.resultsOf("t").filter(({ outcome }) => outcome === "accepted")).toHaveLength(
      count,
    );
  });
});

describe("backpressure", () => {
  /** Lets the proxy do all that it would: each round trip takes several ticks of the shared event loop. */
  async function settle(other: RawClient): Promise<void> {
    for (let round = 0; round < 80; round += 1) await other.request(APIS.apiVersions, 0, {});
  }

  test("stops reading from a client while its broker does not respond", async () => {
    const { broker, connect } = await setUp();
    const responses: (() => void)[] = [];
    broker.on(APIS.produce, ({ respond }) => responses.push(() => respond(PRODUCED)));
    const client = await connect();
    const frame = produceFrame("t", [0], { value: Buffer.alloc(100_000) });
    for (let count = 0; count < 640; count += 1) client.socket.write(frame);
    await until(() => responses.length >= MAX_IN_FLIGHT_REQUESTS, "the window is full");
    await settle(await connect());
    expect(responses).toHaveLength(MAX_IN_FLIGHT_REQUESTS);
    expect(client.socket.writableLength).toBeGreaterThan(0);
    responses[0]!();
    await until(() => responses.length === MAX_IN_FLIGHT_REQUESTS + 1, "one more has started");
  });

  test("forwards no request while its client does not read", async () => {
    const { broker, connect } = await setUp();
    let servedCount = 0;
    broker.on(APIS.saslAuthenticate, ({ respond }) => {
      servedCount += 1;
      respond({ errorCode: 0, errorMessage: null, authBytes: Buffer.alloc(1e6) });
    });
    const client = await connect();
    client.socket.pause();
    const frame = requestFrame(APIS.saslAuthenticate, 0, { authBytes: Buffer.alloc(0) });
    client.send(...Array.from({ length: 40 }, () => frame));
    await settle(await connect());
    // The kernel's socket buffers take a few.
    expect(servedCount).toBeLessThan(20);
    client.socket.resume();
    await until(() => client.frames.length === 40, "all responses have arrived");
  });
});

import { describe, expect, test } from "vitest";
import { ignore } from "../../../../src/base/ignore.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { createBroker } from "../../../../src/server/broker.ts";
import { resolveConfig } from "../../../../src/server/config/config.ts";
import { MetricsText } from "../../../../src/server/metrics/text.ts";
import { InlineOffload } from "../../../../src/server/process/offload.ts";
import { SimClient } from "../../../../src/sim/clients/client.ts";
import { SimNet } from "../../../../src/sim/runtime/net.ts";
import { LOG_DIRECTORY, SimWorld } from "../../../support/sim-world.ts";

const PORT = 9092;
const TOPIC = "orders";
const BATCH = buildBatch({ timestampMs: 0, records: [{ key: null, value: Buffer.alloc(4000) }] });
/** The time for which the broker's event loop is busy with a Produce request. */
const PRODUCE_MS = 20;

/** Each of these quotas allows one request per second. */
const QUOTAS = {
  producer_byte_rate: BATCH.length,
  consumer_byte_rate: BATCH.length,
  request_percentage: (100 * PRODUCE_MS) / 1000,
};
const TEN_TIMES_THE_QUOTA_MS = 100;
const RUN_SECONDS = 100;

type World = Awaited<ReturnType<typeof startBroker>>;

/** Starts a simulated broker with one topic, and one quota for the client id "limited". */
async function startBroker(key: keyof typeof QUOTAS, overrides: Record<string, string> = {}) {
  const world = new SimWorld(1);
  const net = new SimNet(world);
  const values = {
    "node.id": "1",
    listeners: `PLAINTEXT://localhost:${PORT}`,
    "log.dirs": LOG_DIRECTORY,
    "log.retention.ms": "-1",
    ...overrides,
  };
  const { config } = resolveConfig(
    Object.entries(values).map(([name, value]) => ({ key: name, value, where: "test" })),
  );
  const broker = await createBroker(
    {
      ...world.startProcess(),
      net: net.host(),
      offload: new InlineOffload(),
      openRpc: () => Promise.reject(new Error("A single node has no peers")),
    },
    config,
  );
  await world.run(broker.start());
  const connect = (clientId = "limited", port = PORT) => SimClient.connect(net, port, clientId);
  const admin = await world.run(connect("admin"));
  const topics = [
    { name: TOPIC, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
  ];
  await world.run(admin.request(APIS.createTopics, 7, { topics, timeoutMs: 10_000 }));
  const alterQuota = (remove: boolean) => {
    const entity = [{ entityType: "client-id", entityName: "limited" }];
    const entries = [{ entity, ops: [{ key, value: QUOTAS[key], remove }] }];
    return world.run(admin.request(APIS.alterClientQuotas, 1, { entries, validateOnly: false }));
  };
  await alterQuota(false);
  return {
    broker,
    admin,
    connect,
    clock: world.clock,
    run: world.run,
    removeQuota: () => alterQuota(true),
    sleep: (ms: number) =>
      new Promise<void>((resolve) => world.clock.schedule("timer", ms, resolve)),
  };
}

/** Stalls the clock in the one topic lookup of each request, since simulated code takes no time. */
function slowDownProduce({ broker, clock }: Pick<World, "broker" | "clock">): void {
  const replicas = broker.replicas!;
  const topicByName = replicas.topicByName.bind(replicas);
  replicas.topicByName = (name) => {
    clock.stall(PRODUCE_MS);
    return topicByName(name);
  };
}

function produceRequest(acks = -1) {
  const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records: BATCH }] }];
  return { transactionalId: null, acks, timeoutMs: 30_000, topicData };
}

function produce(client: SimClient, version = 9) {
  return client.request(APIS.produce, version, produceRequest());
}

async function fill({ run, admin }: World, batchCount: number): Promise<void> {
  await run(Promise.all(Array.from({ length: batchCount }, () => produce(admin))));
}

/** Fetches from the start of the topic, by default one batch without a session. */
async function fetch(
  client: SimClient,
  { version = 12, maxBytes = 1, sessionId = 0, sessionEpoch = -1 } = {},
) {
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: maxBytes }];
  const topics = sessionEpoch > 0 ? [] : [{ topic: TOPIC, partitions }];
  const request = { maxWaitMs: 0, minBytes: 1, maxBytes, sessionId, sessionEpoch, topics };
  const response = await client.request(APIS.fetch, version, {
    forgottenTopicsData: [],
    ...request,
  });
  const partition = response.responses[0]?.partitions[0];
  const batchCount = (partition?.records?.length ?? 0) / BATCH.length;
  return { ...response, batchCount, endOffset: Number(partition?.highWatermark) };
}

/** Calls `send` at ten times the quota, or as often as it completes, for the length of a run. */
async function overload(
  { run, sleep, clock }: World,
  ...senders: (() => unknown)[]
): Promise<void> {
  const endMs = clock.nowMs + 1000 * RUN_SECONDS;
  const repeat = async (send: () => unknown) => {
    while (clock.nowMs < endMs) await Promise.all([send(), sleep(TEN_TIMES_THE_QUOTA_MS)]);
  };
  await run(Promise.all(senders.map(repeat)));
}

/** Checks the number of requests that were served in a run, including the initial burst. */
function expectWithin15Percent(count: number): void {
  expect(count / RUN_SECONDS).toBeGreaterThan(0.85);
  expect(count / RUN_SECONDS).toBeLessThan(1.15);
}

describe.each(["producer_byte_rate", "request_percentage"] as const)(
  "at ten times its %s",
  (key) => {
    test.each<[string, (client: SimClient, world: World) => unknown]>([
      [
        "waits for throttle times",
        async (client, { sleep }) => sleep((await produce(client)).throttleTimeMs),
      ],
      ["predates KIP-219 and ignores throttle times", (client) => produce(client, 3)],
      ["pipelines without limit", (client) => void produce(client).catch(ignore)],
      ["uses acks=0", (client) => client.sendOneWay(APIS.produce, 9, produceRequest(0))],
    ])("a producer that %s is held within 15 percent", async (_name, send) => {
      const world = await startBroker(key);
      slowDownProduce(world);
      const client = await world.run(world.connect());
      await overload(world, () => send(client, world));
      expectWithin15Percent((await world.run(fetch(world.admin))).endOffset);
    });
  },
);

describe("at ten times its consumer_byte_rate", () => {
  test.each([
    { name: "waits for throttle times", version: 12, waits: true },
    { name: "predates KIP-219 and ignores throttle times", version: 4 },
    { name: "reconnects for every fetch", version: 12, reconnects: true },
  ])(
    "a consumer that $name is held within 15 percent",
    async ({ version, waits = false, reconnects = false }) => {
      const world = await startBroker("consumer_byte_rate");
      await fill(world, 1);
      let client = await world.run(world.connect());
      let count = 0;
      await overload(world, async () => {
        const { batchCount, throttleTimeMs } = await fetch(client, { version });
        count += batchCount;
        if (waits) await world.sleep(throttleTimeMs);
        if (!reconnects) return;
        client.close();
        client = await world.connect();
      });
      expectWithin15Percent(count);
    },
  );

  test("two consumers get half of it each", async () => {
    const world = await startBroker("consumer_byte_rate");
    await fill(world, 1);
    const clients = await world.run(Promise.all([world.connect(), world.connect()]));
    const consumers = clients.map((client) => ({ client, count: 0 }));
    await overload(
      world,
      ...consumers.map((each) => async () => (each.count += (await fetch(each.client)).batchCount)),
    );
    for (const { count } of consumers) expectWithin15Percent(2 * count);
  });
});

test("an empty throttled fetch keeps its session, and opens none", async () => {
  const world = await startBroker("consumer_byte_rate", { "quota.window.num": "3" });
  const { run, connect } = world;
  const [client, greedy, late] = await run(Promise.all([connect(), connect(), connect()]));
  const { sessionId } = await run(fetch(client, { sessionEpoch: 0 }));
  await fill(world, 5);
  // A response has at most one burst, which is two windows here.
  expect(await run(fetch(greedy, { maxBytes: 1e6 }))).toMatchObject({
    batchCount: 2,
    throttleTimeMs: 0,
  });
  await run(fetch(greedy, { maxBytes: 1e6 }));

  expect(await run(fetch(late, { sessionEpoch: 0 }))).toMatchObject({
    sessionId: 0,
    responses: [],
  });
  const throttled = await run(fetch(client, { sessionId, sessionEpoch: 1 }));
  expect(throttled).toMatchObject({ errorCode: 0, sessionId, responses: [] });
  expect(throttled.throttleTimeMs).toBeGreaterThan(1000);
  const next = await run(fetch(client, { sessionId, sessionEpoch: 2 }));
  expect(next).toMatchObject({ errorCode: 0, sessionId, batchCount: 1, endOffset: 5 });
});

test("a throttled client gets its response at once, and is muted until the throttle time is over", async () => {
  const { run, connect, clock, admin, broker, removeQuota } = await startBroker(
    "producer_byte_rate",
    { "quota.window.num": "1" },
  );
  const client = await run(connect());
  const startMs = clock.nowMs;
  const { throttleTimeMs } = await run(produce(client));
  expect(await run(produce(admin))).toMatchObject({ throttleTimeMs: 0 });
  expect(clock.nowMs - startMs).toBeLessThan(throttleTimeMs);
  await run(fetch(client));
  expect(clock.nowMs - startMs).toBeGreaterThan(throttleTimeMs);

  const text = new MetricsText("kafka_server_produce_");
  await run(broker.writeMetrics(text));
  expect(text.toBuffer().toString()).toContain(
    `throttle_time{user="",client_id="limited"} ${throttleTimeMs}\n`,
  );
  await removeQuota();
  expect(await run(produce(client))).toMatchObject({ throttleTimeMs: 0 });
});

test("ApiVersions does not escape the request quota", async () => {
  const { run, connect, clock, broker } = await startBroker("request_percentage", {
    "quota.window.num": "1",
  });
  const [first, second] = await run(Promise.all([connect(), connect()]));
  slowDownProduce({ broker, clock });
  await run(produce(first));
  const { throttleTimeMs } = await run(second.request(APIS.apiVersions, 2, {}));
  expect(throttleTimeMs).toBeGreaterThan(0);
});

test("a response without a throttle time field is sent unchanged", async () => {
  const { run, connect, clock, broker } = await startBroker("request_percentage", {
    "quota.window.num": "1",
  });
  const [first, second] = await run(Promise.all([connect(), connect()]));
  slowDownProduce({ broker, clock });
  await run(produce(first));
  const startMs = clock.nowMs;
  const metadata = () =>
    run(
      second.request(APIS.metadata, 1, {
        topics: null,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      }),
    );
  expect(await metadata()).toEqual(await metadata());
  expect(clock.nowMs - startMs).toBeGreaterThan(500);
});

test("a user's quota applies to the connections that have authenticated as that user", async () => {
  const { run, connect, admin } = await startBroker("producer_byte_rate", {
    listeners: `PLAINTEXT://localhost:${PORT},SASL_PLAINTEXT://localhost:${PORT + 2}`,
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config":
      'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret" user_bob="secret";',
  });
  const entity = [{ entityType: "user", entityName: "alice" }];
  const entries = [{ entity, ops: [{ key: "producer_byte_rate", value: 100, remove: false }] }];
  await run(admin.request(APIS.alterClientQuotas, 1, { entries, validateOnly: false }));
  const throttleTimeOf = async (user: string) => {
    const client = await connect("app", PORT + 2);
    await client.request(APIS.saslHandshake, 1, { mechanism: "PLAIN" });
    await client.request(APIS.saslAuthenticate, 2, { authBytes: Buffer.from(`\0${user}\0secret`) });
    return (await produce(client)).throttleTimeMs;
  };
  expect(await run(throttleTimeOf("alice"))).toBeGreaterThan(0);
  expect(await run(throttleTimeOf("bob"))).toBe(0);
});

import { once } from "node:events";
import { createConnection } from "node:net";
import kafkajs, { type KafkaConfig, type ProducerConfig } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, type RequestFaultRule, startCluster } from "../../../src/index.ts";
import { portOf } from "../../support/clusters.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";

const FOREVER_MS = 600_000;

let cluster: Cluster;
let topicCount = 0;

beforeAll(async () => {
  cluster = await startCluster({ profile: "durable", nodes: 3 });
});

afterAll(() => cluster.close());

async function newTopic(options: Parameters<Cluster["createTopic"]>[1] = {}): Promise<string> {
  const topic = `topic-${(topicCount += 1)}`;
  await cluster.createTopic(topic, options);
  return topic;
}

async function inject(rule: RequestFaultRule) {
  const fault = await cluster.injectRequestFault(rule);
  onTestFinished(() => fault.remove());
  return fault;
}

/** Connects a producer, by default without retries, that sends one keyed record at a time. */
async function connect(topic: string, options: ProducerConfig & Partial<KafkaConfig> = {}) {
  const { brokers } = cluster;
  const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, ...options });
  const producer = kafka.producer({ retry: { retries: 0 }, ...options });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const send = (value: string, { partition = 0, acks = -1 } = {}) =>
    producer.send({ topic, acks, messages: [{ key: value, value, partition }] });
  const succeeds = (...args: Parameters<typeof send>) =>
    send(...args).then(
      () => true,
      () => false,
    );
  return { producer, send, succeeds };
}

async function valuesIn(topic: string): Promise<string[]> {
  return (await readTopic(kafkaClient(...cluster.brokers), topic)).map(({ value }) => value).sort();
}

async function highWatermarkOf(topic: string): Promise<number | null | undefined> {
  return (await cluster.status()).partitions.find((each) => each.topic === topic)?.highWatermark;
}

const RETRY = { retries: 50, initialRetryTime: 20, maxRetryTime: 100 };

describe("actions", () => {
  test.each([
    [{ action: "error", error: "POLICY_VIOLATION" }, /configured policy/, "0"],
    [{ action: "error-after-effect", error: "POLICY_VIOLATION" }, /configured policy/, "1"],
    [{ action: "drop-request" }, /Closed connection|Connection error/, "0"],
    [{ action: "drop-response" }, /Closed connection|Connection error/, "1"],
    [{ action: "blackhole" }, /timed out/, "0"],
  ] as const)("%o fails a send", async (action, message, nextOffset) => {
    const topic = await newTopic();
    const fault = await inject({ api: "Produce", topic, times: 1, ...action });
    const requestTimeout = action.action === "blackhole" ? 1000 : FOREVER_MS;
    await expect((await connect(topic, { requestTimeout })).send("a")).rejects.toThrow(message);
    expect(await fault.hits()).toBe(1);
    expect(await (await connect(topic)).send("b")).toMatchObject([{ baseOffset: nextOffset }]);
    expect(await cluster.requests({ fault: fault.id })).toMatchObject([
      { fault: { action: action.action }, errors: "error" in action ? [action.error] : null },
    ]);
  });

  test.each([
    { idempotent: false, expected: ["a", "b", "b", "c"] },
    { idempotent: true, expected: ["a", "b", "c"] },
  ])(
    "a lost ack with idempotent=$idempotent leaves $expected",
    async ({ idempotent, expected }) => {
      const topic = await newTopic();
      await inject({ api: "Produce", topic, action: "drop-response", skip: 1, times: 1 });
      const { send } = await connect(topic, { idempotent, retry: RETRY });
      for (const value of ["a", "b", "c"]) await send(value);
      expect(await valuesIn(topic)).toEqual(expected);
    },
  );

  test("a delayed request takes effect after its client has disconnected", async () => {
    const topic = await newTopic();
    const fault = await inject({ api: "Produce", topic, action: "delay-request", delayMs: 500 });
    const { producer, send } = await connect(topic);
    await send("a", { acks: 0 });
    await fault.waitForHit();
    await producer.disconnect();
    await until(async () => (await highWatermarkOf(topic)) === 1, "the record is appended");
  });

  test("a delayed response follows the effect, and no delay holds up a restart", async () => {
    const topic = await newTopic({ replicationFactor: 1 });
    const rule = { api: "Produce", topic, delayMs: FOREVER_MS, times: 1 };
    const request = await inject({ ...rule, action: "delay-request" });
    const response = await inject({ ...rule, action: "delay-response" });
    const delayed = (await connect(topic)).succeeds("delayed request");
    await request.waitForHit();
    const held = (await connect(topic)).succeeds("delayed response");
    await response.waitForHit();
    expect(await valuesIn(topic)).toEqual(["delayed response"]);
    expect(await cluster.requests({ api: "Produce", topic })).toMatchObject([
      { errors: null },
      { errors: null },
    ]);

    const leader = await cluster.leaderOf(topic);
    await leader.stop();
    expect(leader.state).toBe("stopped");
    await leader.start();
    await cluster.waitUntilHealthy();
    expect([await delayed, await held]).toEqual([false, true]);
  });

  test("throttle holds up the next request", async () => {
    const topic = await newTopic();
    await inject({ api: "Produce", topic, action: "throttle", delayMs: 200, times: 1 });
    const { send } = await connect(topic);
    for (const value of ["a", "b"]) await send(value);
    const [first, second] = await cluster.requests({ api: "Produce", topic });
    // A lower bound holds on a machine of any speed. Timers and timestamps round differently.
    expect(second!.timestampMs - first!.timestampMs).toBeGreaterThan(190);
  });

  test.each([
    { action: "kill", state: "killed", expected: ["a", "b"] },
    { action: "power-off", state: "powered-off", expected: [] },
  ] as const)("$action follows the second ack", async ({ action, state, expected }) => {
    const config = { "flush.messages": 1_000_000 };
    const topic = await newTopic({ replicationFactor: 1, config });
    const leader = await cluster.leaderOf(topic);
    const fault = await inject({ api: "Produce", topic, action, skip: 1, times: 1 });
    const later = await inject({ api: "Produce", topic, action: "drop-request", skip: 2 });
    const { send } = await connect(topic);
    for (const value of ["a", "b"]) await send(value);
    await fault.waitForHit();
    expect(leader.state).toBe(state);
    // Only a killed node tells a client that it is down.
    const socket = createConnection(portOf(leader), "127.0.0.1");
    const [connecting] = await Promise.allSettled([once(socket, "connect")]);
    socket.destroy();
    expect(connecting.status).toBe(action === "kill" ? "rejected" : "fulfilled");
    expect(await cluster.requests({ api: "Produce", topic })).toMatchObject([
      { node: leader.id, errors: [], fault: null },
      { node: leader.id, errors: [], fault: { id: fault.id, action } },
    ]);

    await leader.start();
    await cluster.waitUntilHealthy();
    expect(await valuesIn(topic)).toEqual(expected);
    // The counts survive the restart: the crash is used up, and `later` has skipped only "a".
    const { succeeds } = await connect(topic);
    expect([await succeeds("c"), await succeeds("d")]).toEqual([true, false]);
    expect([await fault.hits(), await later.hits()]).toEqual([1, 1]);
  });

  test("power-off takes effect before a start that is already queued", async () => {
    const topic = await newTopic({ replicationFactor: 1, config: { "flush.messages": 1_000_000 } });
    const leader = await cluster.leaderOf(topic);
    const other = cluster.nodes.find((node) => node !== leader)!;
    await inject({ api: "Produce", topic, action: "power-off", skip: 1, times: 1 });
    const { send } = await connect(topic);
    await send("a");

    // A mutation on a process that is frozen from outside keeps later mutations waiting.
    process.kill(other.pid, "SIGSTOP");
    const queued = Promise.all([other.skewClock(0), leader.start()]);
    await send("b");
    await until(() => leader.state !== "running", "the leader has crashed");
    process.kill(other.pid, "SIGCONT");
    await queued;
    await cluster.waitUntilHealthy();
    expect(await valuesIn(topic)).toEqual([]);
  });
});

describe("conditions and triggers", () => {
  const ERROR = { action: "error", error: "POLICY_VIOLATION" } as const;

  test("topic and partition fail only their part of a request", async () => {
    // With more partitions than nodes, partition 0 shares a request with another.
    const topic = await newTopic({ partitions: 6 });
    const other = await newTopic({ partitions: 3 });
    await inject({ topic, partition: 0, api: "Produce", ...ERROR });
    const messages = (name: string, length: number) =>
      Array.from({ length }, (_, partition) => ({ partition, value: `${name}${partition}` }));
    const topicMessages = [
      { topic, messages: messages("a", 6) },
      { topic: other, messages: messages("b", 3) },
    ];
    const { producer } = await connect(topic);
    await expect(producer.sendBatch({ topicMessages })).rejects.toThrow(/configured policy/);
    await until(async () => {
      const requests = await cluster.requests({ api: "Produce", topic });
      return requests.filter(({ errors }) => errors !== null).length === 3;
    }, "every leader has responded");
    expect(await valuesIn(topic)).toEqual(["a1", "a2", "a3", "a4", "a5"]);
    expect(await valuesIn(other)).toEqual(["b0", "b1", "b2"]);
  });

  test("clientId and node select requests", async () => {
    const topic = await newTopic({ partitions: 2 });
    const { id: node } = await cluster.leaderOf(topic, 0);
    await inject({ api: "Produce", clientId: "victim", node, ...ERROR });
    const victim = await connect(topic, { clientId: "victim" });
    expect(await victim.succeeds("a", { partition: 0 })).toBe(false);
    expect(await victim.succeeds("b", { partition: 1 })).toBe(true);
    expect(await (await connect(topic)).succeeds("c", { partition: 0 })).toBe(true);
    expect(await cluster.requests({ api: "Produce", clientId: "victim", node })).toMatchObject([
      { topics: [{ topic, partitions: [0] }], errors: [ERROR.error] },
    ]);
  });

  test("group selects requests", async () => {
    const admin = kafkaClient(...cluster.brokers).admin();
    await admin.connect();
    onTestFinished(() => admin.disconnect());
    await inject({ api: "OffsetFetch", group: "victim", ...ERROR });
    const topics = [await newTopic()];
    await admin.fetchOffsets({ groupId: "other", topics });
    await expect(admin.fetchOffsets({ groupId: "victim", topics })).rejects.toThrow(/policy/);
    expect(await cluster.requests({ group: "victim", limit: 1 })).toMatchObject([
      { api: "OffsetFetch", groups: ["victim"], errors: [ERROR.error] },
    ]);
  });

  test("skip and times count across nodes, and probability follows the seed", async () => {
    const topic = await newTopic({ partitions: 3 });
    const { succeeds } = await connect(topic);
    const pattern = async (trigger: object, length: number) => {
      const fault = await inject({ api: "Produce", topic, ...ERROR, ...trigger });
      let text = "";
      for (let index = 0; index < length; index += 1) {
        text += (await succeeds("a", { partition: index % 3 })) ? "." : "x";
      }
      await fault.remove();
      expect(await fault.hits()).toBe(text.replaceAll(".", "").length);
      return text;
    };
    expect(await pattern({ skip: 2, times: 4 }, 9)).toBe("..xxxx...");
    const random = await pattern({ probability: 0.5, seed: 7 }, 12);
    expect(random).toMatch(/x\.|\.x/);
    expect(await pattern({ probability: 0.5, seed: 7 }, 12)).toBe(random);
    expect(await pattern({ probability: 0.5, seed: 8 }, 12)).not.toBe(random);
  });

  test("the supervisor's own requests get no fault and are not logged", async () => {
    const fault = await inject({ api: "CreateTopics", action: "drop-request" });
    await newTopic();
    expect(await fault.hits()).toBe(0);
    expect(await cluster.requests({ clientId: "holdfast-supervisor" })).toEqual([]);
  });
});

test.each([
  [{ api: "Produse" }, /unknown API "Produse".*Produce, Fetch/],
  [{ api: "AlterPartition" }, /unknown API "AlterPartition".*Produce, Fetch/],
  [{ action: "error", error: "NOPE" }, /unknown error "NOPE".*NOT_COORDINATOR/],
  [{ topic: "nope" }, /Unknown topic "nope".*__consumer_offsets/],
  [{ topic: "__consumer_offsets", partition: 999 }, /999/],
  [{ node: 7 }, /Unknown node 7; the nodes are 1, 2, 3/],
  [{ api: "Heartbeat", topic: "__consumer_offsets" }, /Heartbeat requests name no topic.*Produce/],
  [{ api: "Fetch", group: "g" }, /Fetch requests name no group.*OffsetCommit/],
  [{ api: "DescribeQuorum", action: "throttle", delayMs: 1 }, /no throttle time.*Produce/],
] as const)("rejects the rule %o and injects nothing", async (rule, message) => {
  const injecting = cluster.injectRequestFault({ action: "blackhole", ...rule });
  await expect(injecting).rejects.toThrow(message);
  expect((await cluster.status()).faults).toEqual([]);
});

import { connect, type Socket } from "node:net";
import kafkajs from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { toHaveNoDataLoss } from "../../../src/runners/matchers.ts";
import { holdfast, unwrapped } from "../../support/cli.ts";
import { until } from "../../support/until.ts";
import { FAST_FAILOVER, withAdmin } from "./kafkajs.ts";

expect.extend({ toHaveNoDataLoss });

// The tests share a cluster, so each also shows that the risks and losses of the others do not count.
let cluster: Cluster;
beforeAll(async () => {
  cluster = await startCluster({ profile: "durable", config: FAST_FAILOVER });
});
afterAll(() => cluster.close());

/** Returns a function that writes a value to a topic. */
async function writerOf(topic: string, acks = -1, clientId = "shop", timestamp?: () => string) {
  const retry = { retries: 100, maxRetryTime: 500 };
  const kafka = new kafkajs.Kafka({
    brokers: cluster.brokers,
    clientId,
    retry,
    logLevel: kafkajs.logLevel.NOTHING,
  });
  const producer = kafka.producer({ allowAutoTopicCreation: false });
  onTestFinished(() => producer.disconnect());
  await producer.connect();
  return (value: string) =>
    producer.send({ topic, acks, messages: [{ value, timestamp: timestamp?.() }] });
}

/** `dial` opens each of the consumer's connections. */
async function consume(
  topic: string,
  handle: (value: string) => unknown,
  dial = (port: number, host: string) => connect(port, host),
): Promise<void> {
  const kafka = new kafkajs.Kafka({
    brokers: cluster.brokers,
    clientId: `${topic}-reader`,
    retry: { retries: 1_000, maxRetryTime: 200 },
    logLevel: kafkajs.logLevel.NOTHING,
    socketFactory: ({ host, port, onConnect }) => dial(port, host).once("connect", onConnect),
  });
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50 });
  onTestFinished(() => consumer.disconnect());
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ message }) => {
      await handle(String(message.value));
    },
  });
}

async function doubtsAbout(...topics: string[]) {
  return (await cluster.audit({ topics })).doubts.map(({ code }) => code);
}

test("a service that writes its output with acks=1 passes only with allow", async () => {
  for (const topic of ["orders", "shipments"]) await cluster.createTopic(topic);
  await consume("orders", await writerOf("shipments", 1));
  const traffic = cluster.keepSending("orders", await writerOf("orders"), { sink: "shipments" });
  await traffic.waitForAcks(5);

  await expect(expect(traffic).toHaveNoDataLoss()).rejects.toThrow(
    "writes to shipments with acks=1",
  );
  await expect(traffic).toHaveNoDataLoss({ allow: ["acks-below-all:shipments"] });
  const audit = (flags: string) =>
    holdfast(`audit --url ${cluster.controlUrl} --topic shipments${flags}`);
  expect((await audit("")).code).toBe(4);
  const { code, stdout } = await audit(" --allow acks-below-all");
  expect([code, unwrapped(stdout)]).toEqual([
    0,
    expect.stringContaining("Allowed, and not tested: acks-below-all:shipments."),
  ]);
  await expect(cluster.audit({ allow: ["acks"] })).rejects.toThrow('unknown risk "acks"');
});

test("a traffic fails for a loss that a second copy has hidden, and the next one on its topic passes", async () => {
  await cluster.createTopic("refunds", { replicas: [1, 2, 3] });
  const unsafe = await writerOf("refunds", 1);
  const first = cluster.keepSending("refunds", unsafe);
  await first.waitForAcks(5);
  await cluster.scenario("unreplicated-tail", { topic: "refunds" });
  await first.waitForAcks(5);
  const safe = await writerOf("refunds");
  const { lost } = await first.stop();
  // A second copy from the same client could be a retry after a lost response.
  const repair = await writerOf("refunds", -1, "repair");
  for (const id of lost) await repair(id);

  expect(lost).not.toHaveLength(0);
  await expect(expect(first).toHaveNoDataLoss({ allow: ["acks-below-all"] })).rejects.toThrow(
    /have arrived, but the audit has not passed.\s+FAILED: .* lost/,
  );
  const second = cluster.keepSending("refunds", safe);
  await second.waitForAcks(5);
  await expect(second).toHaveNoDataLoss();
});

test("a fault that never hits is a doubt of the audit, and stop() rejects for it", async () => {
  await cluster.createTopic("payments");
  const fault = await cluster.injectRequestFault({
    api: "Fetch",
    topic: "payments",
    action: "drop-response",
  });
  const traffic = cluster.keepSending("payments", await writerOf("payments"));
  await traffic.waitForAcks(5);
  await fault.remove();

  await expect(traffic.stop()).rejects.toThrow("No injected fault has hit");
  await expect(expect(traffic).toHaveNoDataLoss()).rejects.toThrow("No injected fault has hit");
  await expect(traffic).toHaveNoDataLoss({ allow: ["faults-without-hit"] });
  expect(await doubtsAbout("payments")).toEqual(["faults-without-hit"]);
  const audit = (topic: string) => holdfast(`audit --url ${cluster.controlUrl} --topic ${topic}`);
  expect((await audit("payments")).stdout).toContain("No injected fault has hit");
  expect((await audit("refunds")).stdout).not.toContain("No injected fault has hit");
});

describe("a topic", () => {
  const MIN_ISR_1 = [{ name: "min.insync.replicas", value: "1" }];
  const create = (topic: kafkajs.ITopicConfig) =>
    withAdmin(cluster.node(1), (admin) => admin.createTopics({ topics: [topic] }));
  const change = async (name: string, use: (admin: kafkajs.Admin) => Promise<unknown>) => {
    await cluster.createTopic(name, { replicas: [1, 2, 3] });
    await withAdmin(cluster.node(1), use);
  };

  test.for<[string, string[], (topic: string) => Promise<unknown>]>([
    ["created-single", ["single-replica"], (topic) => create({ topic, replicationFactor: 1 })],
    [
      "assigned-single",
      ["single-replica"],
      (topic) => create({ topic, replicaAssignment: [{ partition: 0, replicas: [2] }] }),
    ],
    ["created-min-isr", ["min-isr-1"], (topic) => create({ topic, configEntries: MIN_ISR_1 })],
    [
      "altered-min-isr",
      ["min-isr-1"],
      (name) =>
        change(name, (admin) =>
          admin.alterConfigs({
            validateOnly: false,
            resources: [
              { type: kafkajs.ConfigResourceTypes.TOPIC, name, configEntries: MIN_ISR_1 },
            ],
          }),
        ),
    ],
    [
      "reassigned",
      ["single-replica"],
      (topic) =>
        change(topic, (admin) =>
          admin.alterPartitionReassignments({
            topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [1] }] }],
          }),
        ),
    ],
    [
      "created-unclean",
      ["unclean-election"],
      (topic) =>
        create({
          topic,
          configEntries: [{ name: "unclean.leader.election.enable", value: "True" }],
        }),
    ],
    ["created-with-defaults", [], (topic) => create({ topic })],
    [
      "already-existing",
      [],
      (topic) => change(topic, () => create({ topic, replicationFactor: 1 })),
    ],
    ["single-by-the-kit", [], (topic) => cluster.createTopic(topic, { replicationFactor: 1 })],
    [
      "min-isr-by-the-kit",
      [],
      (topic) =>
        cluster
          .createTopic(topic)
          .then(() => cluster.configureTopic(topic, { "min.insync.replicas": 1 })),
    ],
  ])("named %s has the doubts %j", async ([topic, codes, setUp]) => {
    await setUp(topic);
    await (
      await writerOf(topic)
    )("order");
    expect(await doubtsAbout(topic)).toEqual(codes);
  });
});

test.for([
  // The kill of the first test must not count for the others.
  ["is killed", "closes"],
  ["outlives the function crash", "stays"],
  ["is not killed", "none"],
] as const)("a consumer that commits before it stores, and %s", async ([, crash]) => {
  const topic = `buffered-${crash}`;
  await cluster.createTopic(topic);
  const buffer: string[] = [];
  const sockets: Socket[] = [];
  const dial = (port: number, host: string) => sockets[sockets.push(connect(port, host)) - 1]!;
  await consume(topic, (value) => buffer.push(value), dial);
  // The buffer is flushed at the twentieth reading after the kill. The pauses between the readings make that at least two seconds.
  let readCount = -Infinity;
  const sink = () => (++readCount < 20 ? [] : buffer);
  const traffic = cluster.keepSending(topic, await writerOf(topic), { sink });
  await expect.poll(() => buffer.length, { timeout: 30_000 }).toBeGreaterThan(20);
  const close = () => sockets.forEach((each) => each.destroy(new Error("It was killed.")));
  if (crash !== "none")
    await cluster.scenario("application-crash", {
      topic,
      crash: crash === "closes" ? close : () => {},
    });
  readCount = 0;

  const outcome = await expect(traffic)
    .toHaveNoDataLoss()
    ?.catch((error: unknown) => unwrapped(String(error)));
  expect(outcome).toEqual(
    crash === "closes"
      ? undefined
      : expect.stringMatching(/sink still lacked their output.* search index/),
  );
  expect(await doubtsAbout(topic)).toEqual(crash === "closes" ? [] : ["committed-without-output"]);
});

test.for([1, -1])(
  "a topic between a traffic's own and its sink counts, with acks=%i",
  async (acks) => {
    const [topic, middle] = [`unpriced${acks}`, `priced${acks}`];
    for (const name of [topic, middle]) await cluster.createTopic(name);
    const rows: string[] = [];
    await consume(topic, await writerOf(middle, acks));
    await consume(middle, (value) => rows.push(value));
    const traffic = cluster.keepSending(topic, await writerOf(topic), { sink: () => rows });
    await traffic.waitForAcks(5);

    const matching = Promise.resolve(expect(traffic).toHaveNoDataLoss());
    expect(await matching.catch(String)).toEqual(
      acks === 1 ? expect.stringContaining(`writes to ${middle} with acks=1`) : undefined,
    );
  },
);

test.for(["CreateTime", "LogAppendTime"])(
  "timestamps in seconds on a topic with %s",
  async (type) => {
    const config = { "message.timestamp.type": type };
    await cluster.createTopic(type, { config });
    const write = await writerOf(type, -1, "shop", () => String(Math.floor(Date.now() / 1000)));
    const traffic = cluster.keepSending(type, write);
    await traffic.waitForAcks(5);

    // Retention may or may not have run by then.
    const matching = Promise.resolve(expect(traffic).toHaveNoDataLoss());
    expect(await matching.catch((error: unknown) => unwrapped(String(error)))).toEqual(
      type === "CreateTime" ? expect.stringContaining("had a timestamp older") : undefined,
    );
  },
);

test.for([
  ["drops its second row", "dropped", /\d+ lost of/],
  ["reports that in its row", "reported", /"failed".* may report a failure/],
  ["retries it", "retried", undefined],
] as const)("a consumer whose write fails, and that %s", async ([, topic, problem]) => {
  const reminders = `${topic}-reminders`;
  for (const name of [topic, reminders]) await cluster.createTopic(name);
  const remind = await writerOf(reminders);
  const rows: object[] = [];
  await consume(topic, async (order) => {
    rows.push({ order, due: "2030-01-01", status: "planned" });
    const retry = () => topic === "retried" && remind(order);
    const isSent = (await remind(order).catch(retry)) !== false;
    if (isSent || topic === "reported")
      rows.push({ order, due: "2030-02-01", status: isSent ? "planned" : "failed" });
  });
  const traffic = cluster.keepSending(topic, await writerOf(topic), { sink: () => rows });
  await expect.poll(() => rows.length, { timeout: 30_000 }).toBeGreaterThan(10);
  const rule = { api: "Produce", topic: reminders, action: "error", times: 1 } as const;
  await (await cluster.injectRequestFault({ ...rule, error: "INVALID_RECORD" })).waitForHit();
  await traffic.waitForAcks(20);

  const timeoutMs = topic === "dropped" ? 10_000 : undefined;
  const matching = Promise.resolve(expect(traffic).toHaveNoDataLoss({ timeoutMs }));
  expect(await matching.catch(String)).toEqual(problem && expect.stringMatching(problem));
});

test.for([
  ["is stuck on it", true],
  ["fails over", false],
] as const)("a dead leader stays down for a consumer that %s", async ([, isStuck]) => {
  const topic = `failover-${isStuck}`;
  await cluster.createTopic(topic);
  const leader = await cluster.leaderOf(topic);
  const rows: string[] = [];
  // This stands for a client library that goes on asking only the old leader.
  await consume(topic, async (value) => {
    if (isStuck) await until(() => leader.state === "running", "the old leader is back");
    rows.push(value);
  });
  await using traffic = cluster.keepSending(topic, await writerOf(topic), { sink: () => rows });
  await expect.poll(() => rows.length, { timeout: 30_000 }).toBeGreaterThan(0);

  const timeoutMs = isStuck ? 10_000 : undefined;
  const playing = cluster.scenario("leader-stays-down", { topic, timeoutMs });
  expect(await playing.then(() => undefined, String)).toEqual(
    isStuck ? expect.stringContaining(`No new id of ${topic}-0 reached the sink`) : undefined,
  );
  expect(leader.state).toBe("running");
  await expect(traffic).toHaveNoDataLoss();
});

import kafkajs from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import {
  type Cluster,
  type Config,
  type ScenarioName,
  type ScenarioOptions,
  startCluster,
} from "../../../src/index.ts";
import { holdfast, textWith } from "../../support/cli.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { send } from "./kafkajs.ts";

const NO_FSYNC = { "flush.messages": "9223372036854775807" };
const WAIT_FOREVER = { timeoutMs: 600_000 };

let cluster: Cluster;
let topicCount = 0;

beforeAll(async () => {
  cluster = await startCluster({
    profile: "durable",
    timeoutMs: START_TIMEOUT_MS,
    config: {
      "broker.session.timeout.ms": 5_000,
      "broker.heartbeat.interval.ms": 500,
      "auto.leader.rebalance.enable": false,
    },
  });
});

afterAll(() => cluster.close());

async function newTopic(config: Config = {}): Promise<string> {
  const topic = `topic-${(topicCount += 1)}`;
  await cluster.createTopic(topic, { config });
  return topic;
}

/** Starts scenarios, and resolves when the nodes hold requests for the first. */
async function begin(names: readonly ScenarioName[], options: ScenarioOptions) {
  const results = names.map((name) => cluster.scenario(name, { ...WAIT_FOREVER, ...options }));
  onTestFinished(() => cluster.cancelScenarios());
  await cluster.status();
  return { finished: Promise.all(results) };
}

/** Sends "0", "1" and so on, one record for each setting in `acks`. Returns those that were acknowledged. */
async function produce(topic: string, { acks = [-1, -1, -1], retries = 1_000 }) {
  const retry = { retries, initialRetryTime: 50, maxRetryTime: 200 };
  const producer = kafkaClient(...cluster.brokers).producer({ retry });
  await producer.connect();
  const acknowledged: string[] = [];
  for (const [index, setting] of acks.entries()) {
    const value = String(index);
    const sending = producer.send({ topic, acks: setting, messages: [{ value }] });
    acknowledged.push(...(await sending.then(() => [value]).catch(() => [])));
  }
  await producer.disconnect();
  return acknowledged;
}

async function valuesIn(topic: string): Promise<string[]> {
  return (await readTopic(kafkaClient(...cluster.brokers), topic)).map(({ value }) => value);
}

async function expectRestored(): Promise<void> {
  await expect(cluster.status()).resolves.toMatchObject({ faults: [], links: [], problems: [] });
}

/** Starts a consumer in a group with the topic's name. It commits after each record. */
async function consume(topic: string): Promise<void> {
  const kafka = new kafkajs.Kafka({ brokers: cluster.brokers, logLevel: kafkajs.logLevel.NOTHING });
  const timeouts = { heartbeatInterval: 100, maxWaitTimeInMs: 100, sessionTimeout: 6_000 };
  const consumer = kafka.consumer({ groupId: topic, ...timeouts });
  onTestFinished(() => consumer.disconnect());
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: () => Promise.resolve() });
}

describe("cluster.scenario", () => {
  test("queued scenarios each meet a producer that sends only seven requests", async () => {
    const topic = await newTopic();
    const { finished } = await begin(["lost-ack", "retriable-errors", "unreplicated-tail"], {});
    // The crash may lose any write with acks=1, so only the last one has it.
    const acknowledged = await produce(topic, { acks: [-1, -1, -1, -1, -1, -1, 1], retries: 0 });
    expect((await finished).map(({ metTraffic }) => metTraffic)).toEqual([true, true, true]);
    expect(acknowledged).toEqual(["1", "3", "5", "6"]);
    expect(await valuesIn(topic)).toEqual(["0", "1", "3", "5"]);
    await expectRestored();
  });

  test("lost-ack aims only at the given topic, and makes a retry store its record twice", async () => {
    const other = await newTopic();
    const topic = await newTopic();
    const { finished } = await begin(["lost-ack"], { topic });
    await produce(other, {});
    await produce(topic, {});
    await finished;
    expect(await valuesIn(other)).toEqual(["0", "1", "2"]);
    expect(await valuesIn(topic)).toEqual(["0", "0", "1", "2"]);
  });

  // KafkaJS sends no leader epoch, so the former leader keeps serving it as a follower.
  test("a scenario meets a consumer that keeps fetching from a former leader", async () => {
    const topic = await newTopic();
    await consume(topic);
    const options = { topic, timeoutMs: 20_000 };
    await cluster.scenario("leader-move-under-consumer", { topic, ...WAIT_FOREVER });
    const leader = await cluster.leaderOf(topic);
    const { metTraffic } = await cluster.scenario("throttling", options);
    const fetches = await cluster.requests({ api: "Fetch", topic });
    expect(fetches.map(({ node }) => node)).not.toContain(leader.id);
    expect(metTraffic).toBe(true);
  });

  test.for<[ScenarioName, Config, number]>([
    ["power-loss-all", NO_FSYNC, -1],
    ["isr-shrink-power-loss", { "min.insync.replicas": 1, ...NO_FSYNC }, -1],
    ["unclean-election", { "min.insync.replicas": 1, "unclean.leader.election.enable": true }, -1],
    ["zombie-leader", {}, 1],
  ])("%s loses an acknowledged record with %j and acks=%i", async ([name, config, acks]) => {
    const topic = await newTopic(config);
    const { finished } = await begin([name], { topic });
    expect(await produce(topic, { acks: [acks] })).toEqual(["0"]);
    await finished;
    await expectRestored();
    expect(await valuesIn(topic)).toEqual([]);
  });

  test.for<[ScenarioName, RegExp]>([
    ["leader-crash", /^Node \d crashed\. Node \d became the leader/],
    ["full-disk", /had no disk space/],
    ["slow-disk", /took \d+ ms for each write/],
    ["rolling-restart", /^(Node \d restarted\. ?){3}$/],
  ])("%s replaces the leader and loses nothing with acks=all", async ([name, steps]) => {
    const topic = await newTopic();
    const { finished } = await begin([name], { topic });
    const leader = await cluster.leaderOf(topic);
    const { pid } = leader;
    const acknowledged = await produce(topic, {});
    expect((await finished)[0]!.steps.join(" ")).toMatch(steps);
    await expectRestored();
    expect([(await cluster.leaderOf(topic)).id, leader.pid]).not.toEqual([leader.id, pid]);
    expect([...new Set(await valuesIn(topic))]).toEqual(acknowledged);
  });

  test("leader-stays-down ends with the retry of a producer that sends nothing else", async () => {
    const topic = await newTopic();
    const { finished } = await begin(["leader-stays-down"], { topic });
    await produce(topic, { acks: [-1] });
    expect((await finished)[0]!.steps.at(-1)).toContain("Produce request reached the successor");
    await expectRestored();
  });

  test("leader-stays-down rejects if no write reaches the successor, and restores the cluster", async () => {
    const topic = await newTopic();
    const producer = kafkaClient(...cluster.brokers).producer({ retry: { retries: 0 } });
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    const message = { topic, messages: [{ value: "a" }] };
    await producer.send(message);
    const { finished } = await begin(["leader-stays-down"], { topic, timeoutMs: 5_000 });
    await Promise.all([
      expect(producer.send(message)).rejects.toThrow("Closed connection"),
      expect(finished).rejects.toThrow("No Produce request reached the successor"),
    ]);
    await expectRestored();
  });

  test("coordinator-failover leaves a commit without a response, and rebalance-storm makes the group rejoin", async () => {
    const group = await newTopic();
    await send(cluster, group, "a");
    const { id } = await cluster.coordinatorOf({ group });
    const { finished } = await begin(["coordinator-failover", "rebalance-storm"], { group });
    await consume(group);
    const [, storm] = await finished;
    const answered = await cluster.requests({ api: "OffsetCommit", group, node: id });
    expect(answered.filter(({ errors }) => errors?.length === 0)).toEqual([]);
    expect((await cluster.coordinatorOf({ group })).id).not.toBe(id);
    expect(storm!.steps).toEqual(Array(2).fill(`Group "${group}" rebalanced.`));
    expect((await cluster.requests({ api: "SyncGroup", group })).length).toBeGreaterThan(2);
    await expectRestored();
  });

  test("application-crash calls crash once a commit has taken effect", async () => {
    const group = await newTopic();
    await send(cluster, group, "a");
    const commits: unknown[] = [];
    const crash = async () =>
      void commits.push(...(await cluster.requests({ group, limit: 1_000 })));
    const { finished } = await begin(["application-crash"], { group, crash });
    await consume(group);
    await finished;
    const fault = expect.objectContaining({ action: "delay-response" }) as unknown;
    expect(commits).toContainEqual(expect.objectContaining({ api: "OffsetCommit", fault }));
    const { timeline } = await cluster.audit();
    expect(timeline.faults.at(-1)).toMatchObject({
      kind: "application-crash",
      scenario: "application-crash",
    });
    await expect(cluster.scenario("application-crash")).rejects.toThrow("needs the option crash");
  });

  test("a started scenario hits the very next write, and keeps its result", async () => {
    const topic = await newTopic();
    const command = (line: string) =>
      holdfast(`cluster ${line} --json --url ${cluster.controlUrl}`);
    const started = await command(`start-scenario lost-ack --topic ${topic} --timeout-ms 600000`);
    const { id } = JSON.parse(started.stdout) as { id: number };
    await produce(topic, { acks: [-1] });
    const { stdout } = await command(`wait-for-scenario ${id}`);
    expect(JSON.parse(stdout)).toMatchObject({ name: "lost-ack", metTraffic: true });
    expect(await command(`wait-for-scenario ${id}`)).toMatchObject({ stdout });
    expect(await command(`wait-for-scenario ${id + 1}`)).toMatchObject({
      stdout: textWith("NOT_FOUND"),
    });
    expect((await command("start-scenario application-crash")).stdout).toContain("needs a run");
  });

  test.each(["leader-move", "zombie-leader"] as const)(
    "rejects %s if it has nothing to test, and says why",
    async (name) => {
      const topic = `single-${name}`;
      await cluster.createTopic(topic, { replicationFactor: 1 });
      const { finished } = await begin([name], { topic });
      const rejection = expect(finished).rejects.toMatchObject({
        code: "INVALID_STATE",
        message: expect.stringMatching(/had nothing to test\. .*has no other replica/) as string,
      });
      await produce(topic, { acks: [-1] });
      await rejection;
    },
  );

  test("without traffic, injects nothing, and rejects unless it is cancelled", async () => {
    const topic = await newTopic();
    const { finished } = await begin(["power-loss-all", "leader-crash"], { topic });
    await cluster.cancelScenarios();
    expect(await finished).toEqual([
      { name: "power-loss-all", metTraffic: false, steps: [] },
      { name: "leader-crash", metTraffic: false, steps: [] },
    ]);
    const url = `--url ${cluster.controlUrl}`;
    await expect(cluster.scenario("full-disk", { topic, timeoutMs: 1 })).rejects.toMatchObject({
      code: "INVALID_STATE",
      message: textWith(`It waited 1 ms for Produce requests for topic ${topic}.`),
    });
    const started = await holdfast(`cluster start-scenario full-disk --timeout-ms 1 --json ${url}`);
    const { id } = JSON.parse(started.stdout) as { id: number };
    expect(await holdfast(`cluster wait-for-scenario ${id} ${url}`)).toMatchObject({
      code: 1,
      stderr: textWith("The scenario full-disk met no request"),
    });
    expect(await holdfast(`cluster scenario fire ${url}`)).toMatchObject({
      code: 2,
      stderr: textWith('unknown scenario "fire"; the choices are lost-ack,'),
    });
    expect(await produce(topic, {})).toHaveLength(3);
  });
});

import kafkajs from "kafkajs";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { type Cluster, type ScenarioName, startCluster } from "../../../src/index.ts";
import { holdfast } from "../../support/cli.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { ConsoleClient } from "../../support/console-client.ts";
import { until } from "../../support/until.ts";

const CANCELLED = "The scenario was cancelled.";
const KILLS = [1, 2, 3].map((id) => `Node ${id} was killed.`);
const HOUR_MS = 3_600_000;

let cluster: Cluster;
let api: ConsoleClient;
let topicCount = 0;

beforeAll(async () => {
  cluster = await startCluster({ profile: "durable", timeoutMs: START_TIMEOUT_MS });
  api = new ConsoleClient(cluster.controlUrl);
});

afterAll(() => cluster.close());

/**
 * Starts a scenario with a write that gets no response, for which the scenario waits before its last fault.
 * Node 1 is the leader. `inject` adds the user's faults.
 */
async function begin(name: ScenarioName, inject?: () => Promise<unknown>, replicas = [1, 2, 3]) {
  const topic = `topic-${(topicCount += 1)}`;
  const config = { "flush.messages": "1000000", "min.insync.replicas": "1" };
  await cluster.createTopic(topic, { config, replicas });
  const rule = { api: "Produce", topic, action: "delay-response", delayMs: HOUR_MS } as const;
  await cluster.injectRequestFault(rule);
  const kafka = new kafkajs.Kafka({
    brokers: [cluster.node(1).address],
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { retries: 0 },
    requestTimeout: 20_000,
  });
  const producer = kafka.producer();
  await producer.connect();
  onTestFinished(() => void producer.disconnect().catch(ignore));
  await inject?.();
  const result = cluster.scenario(name, { topic, timeoutMs: HOUR_MS, outageMs: HOUR_MS });
  await cluster.status();
  producer.send({ topic, acks: 1, messages: [{ value: "v" }] }).catch(ignore);
  await until(async () => (await listed()).at(-1)!.faults.length > 0, "the first fault");
  return { result, topic };
}

async function listed() {
  return (await api.call("activeFaults", {})).scenarios;
}

async function faultKindsOf(name: ScenarioName): Promise<string[]> {
  const { faults } = await api.call("timeline", {});
  const own = faults.filter(({ scenario }) => scenario === name);
  return [...new Set(own.map(({ kind }) => kind))];
}

test.for([
  ["isr-shrink-power-loss", "stop"],
  ["unclean-election", "stop"],
  ["unreplicated-tail", "isolate"],
] as const)("a cancelled %s injects nothing after its %s", async ([name, firstKind]) => {
  const { result } = await begin(name);
  await cluster.cancelScenarios();
  expect(await faultKindsOf(name)).toEqual([firstKind]);
  const { metTraffic, steps } = await result;
  expect(metTraffic).toBe(false);
  expect(steps.join(" ")).toMatch(
    /^(Node \d was (shut down|isolated)\. )+The scenario was cancelled\.$/,
  );
  expect(await cluster.status()).toMatchObject({ links: [], problems: [] });
});

test("a cancelled scenario lists a fault that it had not logged yet", async () => {
  const { result } = await begin("rolling-restart");
  await cluster.cancelScenarios();
  const { steps } = await result;
  expect(steps.join(" ")).toMatch(/was shut down\..* The scenario was cancelled\.$/);
});

test("an outage that the CLI cancels reports only what has happened", async () => {
  const { result } = await begin("long-outage");
  const { code } = await holdfast(`cluster cancel-scenarios --url ${cluster.controlUrl}`);
  expect(code).toBe(0);
  expect((await result).steps.toSorted()).toEqual([...KILLS, CANCELLED]);
  expect(await cluster.status()).toMatchObject({ problems: [] });
});

test("the console keeps the result of each scenario that a cancellation has ended", async () => {
  await begin("long-outage");
  const queued = cluster.scenario("lost-ack");
  await cluster.cancelScenarios();
  await queued;
  const results = (await listed()).map(({ name, result }) => [name, result?.steps.toSorted()]);
  expect(results).toEqual([
    ["long-outage", [...KILLS, CANCELLED]],
    ["lost-ack", []],
  ]);
});

describe("with the user's own faults", () => {
  /** Returns a node other than the leader, whose loss needs no election. */
  const follower = async () => cluster.node((await cluster.controller()).id === 3 ? 2 : 3);

  afterEach(async () => {
    await cluster.heal();
    await cluster.start();
    await cluster.waitUntilHealthy();
  });

  test("a cancellation ends the wait for a healthy cluster, and leaves the isolation", async () => {
    const node = await follower();
    const { result, topic } = await begin("rolling-restart", () => cluster.isolate(node));
    await cluster.node(1).start();
    await cluster.waitForIsr(topic, 0, { size: 2 });
    await cluster.cancelScenarios();
    expect((await result).steps).toEqual(["Node 1 was shut down.", CANCELLED]);
    expect(cluster.node(1).state).toBe("running");
    expect((await cluster.status()).links).toHaveLength(4);
  });

  test("the result names the disk fault that keeps a node from starting", async () => {
    const node = await follower();
    const { result } = await begin("long-outage");
    await until(() => cluster.nodes.every(({ state }) => state === "killed"), "all nodes are down");
    const fault = await node.injectDiskFault({ fault: { kind: "error" }, sticky: true });
    await cluster.cancelScenarios();
    await fault.remove();
    const { steps } = await result;
    expect(steps.slice(0, -1).toSorted()).toEqual([...KILLS, CANCELLED]);
    expect(steps.at(-1)).toMatch(
      RegExp(`^Node ${node.id} has crashed: .*check the disk.* disk fault ${fault.id} had hit it`),
    );
    expect(cluster.nodes.filter(({ state }) => state === "running")).toHaveLength(2);
  });

  test("the result names the isolation that keeps a node from starting", async () => {
    const node = await follower();
    const { result } = await begin("long-outage", () => cluster.isolate(node));
    await cluster.cancelScenarios();
    expect((await result).steps.at(-1)).toMatch(
      RegExp(`^Node ${node.id} cannot finish its start.* Traffic between nodes is blocked`),
    );
  });

  test("a cancellation takes back a reassignment that cannot complete", async () => {
    const { id } = await follower();
    const replicas = [1, id === 3 ? 2 : 3];
    const { result, topic } = await begin("reassignment", () => cluster.isolate(id), replicas);
    await cluster.cancelScenarios();
    expect((await result).steps).toEqual([expect.stringContaining("was reassigned"), CANCELLED]);
    const read = async () => (await cluster.waitForIsr(topic, 0, { size: 2 })).replicas;
    await until(async () => (await read()).join() === replicas.join(), "the replicas are back");
  });

  test("a fault that the user injects during a scenario is not the scenario's", async () => {
    const { result } = await begin("long-outage");
    await cluster.node(2).skewClock(1_000);
    onTestFinished(() => cluster.node(2).skewClock(0));
    await cluster.cancelScenarios();
    expect((await result).steps.toSorted()).toEqual([...KILLS, CANCELLED]);
    const { faults } = await api.call("timeline", {});
    expect(faults.find(({ kind }) => kind === "skew-clock")).toMatchObject({ scenario: null });
  });

  test("a cancellation takes back only the scenario's faults on nodes and links", async () => {
    const slow = { from: 1, to: 2, latencyMs: 1 };
    const { result } = await begin("unreplicated-tail", () => cluster.degrade(slow));
    await cluster.node(3).kill();
    await cluster.cancelScenarios();
    expect((await result).steps).toEqual(["Node 1 was isolated.", CANCELLED]);
    expect((await cluster.status()).links).toEqual([{ ...slow, isBlocked: false }]);
    expect(cluster.node(3).state).toBe("killed");
    const { faults } = await api.call("timeline", {});
    const inForce = faults.filter(({ id, endMs }) => id === null && endMs === null);
    expect(inForce.map(({ kind }) => kind).toSorted()).toEqual(["degrade", "kill"]);
  });
});

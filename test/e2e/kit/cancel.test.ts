import kafkajs from "kafkajs";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { type Cluster, type ScenarioName, startCluster } from "../../../src/index.ts";
import { holdfast } from "../../support/cli.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { ConsoleClient } from "../../support/console-client.ts";
import { until } from "../../support/until.ts";

const CANCELLED = "The scenario was cancelled.";
const HOUR_MS = 3_600_000;

let cluster: Cluster;
let api: ConsoleClient;

beforeAll(async () => {
  cluster = await startCluster({ profile: "durable", timeoutMs: START_TIMEOUT_MS });
  api = new ConsoleClient(cluster.controlUrl);
});

afterAll(() => cluster.close());

/** Starts a scenario with a write that gets no response, for which the scenario waits before its last fault. */
async function begin(name: ScenarioName) {
  const config = { "flush.messages": "1000000", "min.insync.replicas": "1" };
  await cluster.createTopic(name, { config });
  const rule = { api: "Produce", topic: name, action: "delay-response", delayMs: HOUR_MS } as const;
  await cluster.injectRequestFault(rule);
  const kafka = new kafkajs.Kafka({
    brokers: cluster.brokers,
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { retries: 0 },
    requestTimeout: 20_000,
  });
  const producer = kafka.producer();
  await producer.connect();
  onTestFinished(() => void producer.disconnect().catch(ignore));
  const result = cluster.scenario(name, { topic: name, timeoutMs: HOUR_MS, outageMs: HOUR_MS });
  await cluster.status();
  producer.send({ topic: name, acks: 1, messages: [{ value: "v" }] }).catch(ignore);
  await until(async () => (await faultKindsOf(name)).length > 0, "the first fault");
  return { result };
}

async function faultKindsOf(name: ScenarioName): Promise<string[]> {
  const { faults } = await api.call("timeline", {});
  const own = faults.filter(({ scenario, kind }) => scenario === name && kind !== "delay-response");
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
  expect(steps.filter((step) => !step.includes("responses delayed")).join(" ")).toMatch(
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
  const kills = [1, 2, 3].map((id) => `Node ${id} was killed.`);
  expect((await result).steps.toSorted()).toEqual([...kills, CANCELLED]);
  expect(await cluster.status()).toMatchObject({ problems: [] });
});

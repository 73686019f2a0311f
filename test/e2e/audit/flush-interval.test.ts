import { expect, test } from "vitest";
import { type AuditReport, startCluster } from "../../../src/index.ts";
import { send } from "../kit/kafkajs.ts";
import { WAIT } from "./support.ts";

const HOUR_MS = 3_600_000;
const NEEDS_SCHEDULER = "ms=1 has no effect unless log.flush.scheduler.interval.ms is set";

async function afterPowerLoss(profile: "durable" | "kafka", flushMs: number) {
  const config = { "log.flush.interval.ms": flushMs, "holdfast.disk.page.cache.age.ms": HOUR_MS };
  await using cluster = await startCluster({
    nodes: 1,
    profile,
    config,
    topics: { orders: {} },
    ...WAIT,
  });
  await send(cluster, "orders", "a");
  await cluster.powerOff();
  await cluster.start(WAIT);
  return { report: await cluster.audit(WAIT), log: await cluster.node(1).logs() };
}

function flushWarningsOf({ warnings }: AuditReport): string[] {
  return warnings.filter(({ code }) => code === "flush-ms-ignored").map(({ message }) => message);
}

test("a flush interval replaces the durable profile's fsync of every write", async () => {
  const { report, log } = await afterPowerLoss("durable", HOUR_MS);
  expect(report.findings).toMatchObject([{ kind: "lost", count: 1 }]);
  expect(report.findings[0]?.cause).toContain(`within about ${HOUR_MS} ms`);
  expect(report.assumptions).toMatchObject([{ code: "flush-interval", topics: ["orders"] }]);
  expect(flushWarningsOf(report)).toEqual([]);
  expect(log).toContain("log.flush.interval.ms replaces the durable profile's");
});

test("the kafka profile promises no flush interval without the scheduler", async () => {
  const { report, log } = await afterPowerLoss("kafka", 1);
  for (const text of [log, report.findings[0]?.cause, flushWarningsOf(report)[0]]) {
    expect(text).toContain(NEEDS_SCHEDULER);
  }
});

test("the audit warns of a topic's flush.ms under the profile's fsync of every write", async () => {
  const topics = { bare: {}, timed: { config: { "flush.ms": 1000 } } };
  await using cluster = await startCluster({ profile: "durable", nodes: 1, topics, ...WAIT });
  for (const topic of Object.keys(topics)) await send(cluster, topic, "a");
  expect(flushWarningsOf(await cluster.audit(WAIT))).toEqual([
    expect.stringContaining("For timed, flush.ms=1000 has no effect, because flush.messages=1"),
  ]);
});

test("the kafka profile applies no flush interval before log.initial.task.delay.ms", async () => {
  const config = {
    "log.flush.interval.ms": 0,
    "log.flush.scheduler.interval.ms": 1,
    "log.initial.task.delay.ms": HOUR_MS,
    "holdfast.disk.page.cache.age.ms": HOUR_MS,
  };
  await using cluster = await startCluster({ nodes: 1, config, topics: { orders: {} }, ...WAIT });
  for (const value of "abc") await send(cluster, "orders", value);
  await cluster.powerOff();
  await cluster.start(WAIT);
  expect(await cluster.readTopic("orders")).toEqual([]);
});

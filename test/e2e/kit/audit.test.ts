import { existsSync, readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { connectCluster, startCluster } from "../../../src/index.ts";
import { textWith } from "../../support/cli.ts";
import { START_TIMEOUT_MS, startNodes } from "../../support/clusters.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { send, valuesIn } from "./kafkajs.ts";

// The audit operation: when a log is final, and when an audit is inconclusive.

const topics = { orders: {} };
const WAIT = { timeoutMs: START_TIMEOUT_MS };

test("reports what a power loss took, but nothing while the leader is down", async () => {
  await using cluster = await startCluster({
    nodes: 1,
    profile: "kafka",
    topics,
    // Prevent age-based writeback on a slow machine.
    config: { "holdfast.disk.page.cache.age.ms": 3_600_000 },
  });
  await send(cluster, "orders", "before");
  expect(await cluster.audit(WAIT)).toMatchObject({
    ok: true,
    totals: { stored: 1, delivered: 0 },
  });

  await cluster.powerOff();
  const whileDown = await cluster.audit({ timeoutMs: 0 });
  expect(whileDown).toMatchObject({ ok: false, findings: [] });
  expect(whileDown.doubts[0]!.reason).toBe(
    "Partition orders-0 was not audited: its leader, node 1, is powered off.",
  );

  const ofOtherTopic = await cluster.audit({ topics: ["invoices"], timeoutMs: 0 });
  expect(ofOtherTopic.doubts).toMatchObject([{ code: "nothing-checked" }]);

  // An audit that waits lets other operations run.
  const auditing = (await connectCluster(cluster.controlUrl)).audit(WAIT);
  await startNodes(cluster.nodes);
  expect(await auditing).toMatchObject({
    ok: false,
    doubts: [],
    profile: "kafka",
    findings: [{ kind: "lost", offsets: [{ first: 0, last: 0 }], fault: { kind: "power-off" } }],
  });
  expect(readdirSync(cluster.dataDir).filter((name) => name.startsWith("audit-copy"))).toEqual([]);
});

test("finds no loss while traffic continues, a node is down, or records are uncommitted", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    // With a controller of its own, the last broker keeps its partitions.
    nodes: [{ roles: ["controller"] }, { roles: ["broker"] }, { roles: ["broker"] }],
    topics: { ...topics, strict: { config: { "min.insync.replicas": 2 } } },
    ...WAIT,
  });
  const producer = kafkaClient(...cluster.brokers).producer();
  await producer.connect();
  let count = 0;
  const sendNext = (topic: string, acks: number) =>
    producer.send({ topic, acks, messages: [{ value: `value ${count++}` }] });
  await sendNext("orders", -1);

  const state = { isAuditing: true };
  const auditing = cluster.audit(WAIT).finally(() => (state.isAuditing = false));
  while (state.isAuditing) await sendNext("orders", -1);
  // The follower's fetches are not deliveries.
  expect(await auditing).toMatchObject({ ok: true, findings: [], totals: { delivered: 0 } });

  const leader = await cluster.leaderOf("orders", 0, WAIT);
  await cluster.node(leader.id === 2 ? 3 : 2).kill();
  await sendNext("orders", 1);
  const report = await cluster.audit({ ...WAIT, allow: ["acks-below-all"] });
  expect(report).toMatchObject({ ok: true, totals: { acknowledged: count } });

  // Below min.insync.replicas, the high watermark does not advance.
  await sendNext("strict", 1);
  const uncommitted = await cluster.audit({ timeoutMs: 0 });
  expect(uncommitted).toMatchObject({ ok: false, findings: [] });
  expect(uncommitted.doubts.map(({ reason }) => reason)).toContainEqual(
    expect.stringContaining("Partition strict-0 was not audited"),
  );
  await producer.disconnect();
});

test("is inconclusive if the ledger of a node is removed before the node is killed", async () => {
  await using cluster = await startCluster({ profile: "durable", nodes: 1, topics, ...WAIT });
  await send(cluster, "orders", "value");
  rmSync(join(cluster.dataDir, "audit-timeline", "node-1.1.events"));
  await cluster.node(1).kill();
  await startNodes(cluster.nodes);
  expect(await cluster.audit(WAIT)).toMatchObject({
    ok: false,
    findings: [],
    doubts: [{ reason: textWith("node-1.1.events") }],
  });
});

test("is inconclusive until a client has used the cluster", async () => {
  await using cluster = await startCluster({ profile: "durable", nodes: 1, topics, ...WAIT });
  expect(await cluster.audit(WAIT)).toMatchObject({
    verdict: "inconclusive",
    doubts: [{ reason: "No client has produced or consumed a record." }],
  });
  await send(cluster, "orders", "value");
  expect(await cluster.audit(WAIT)).toMatchObject({ verdict: "passed" });
});

test("is inconclusive if the ledger is truncated", async () => {
  await using cluster = await startCluster({ profile: "durable", nodes: 1, topics, ...WAIT });
  await send(cluster, "orders", "value");
  const path = join(cluster.dataDir, "audit-timeline", "node-1.1.events");
  truncateSync(path, statSync(path).size - 1);
  expect(await cluster.audit(WAIT)).toMatchObject({
    ok: false,
    findings: [],
    doubts: [{ reason: textWith("is truncated") }],
  });
});

test("is inconclusive if the ledger is full, which fails no request", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    topics,
    ledger: { maxBytes: 1 },
  });
  await send(cluster, "orders", "value");
  expect(await valuesIn(cluster, "orders")).toEqual(["value"]);
  expect(await cluster.audit(WAIT)).toMatchObject({
    ok: false,
    findings: [],
    doubts: [{ reason: textWith("ledger.maxBytes") }],
  });
});

test("is rejected if the ledger is off", async () => {
  await using cluster = await startCluster({ profile: "durable", nodes: 1, topics, ledger: false });
  await send(cluster, "orders", "value");
  expect(existsSync(join(cluster.dataDir, "audit-timeline"))).toBe(false);
  await expect(cluster.audit()).rejects.toMatchObject({ code: "INVALID_STATE" });
});

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import {
  checkLag,
  checkRecords,
  checkTopics,
  checkTransactions,
  createTopic,
} from "../../support/console-checks.ts";
import { ConsoleClient, valuesOf } from "../../support/console-client.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";

const WAIT = { timeoutMs: START_TIMEOUT_MS };

let cluster: Cluster;
let api: ConsoleClient;

beforeAll(async () => {
  const config = {
    "group.initial.rebalance.delay.ms": 0,
    // Only an fsync makes a write durable, however long a test takes.
    "holdfast.disk.page.cache.age.ms": 3_600_000,
  };
  cluster = await startCluster({ profile: "durable", nodes: 3, config, ...WAIT });
  api = new ConsoleClient(cluster.controlUrl);
});

afterAll(() => cluster.close());

describe("the console of a test cluster", () => {
  test("shows the nodes and the quorum", async () => {
    expect(await api.call("session", {})).toEqual({
      hasControlApi: true,
      security: { protocol: "PLAINTEXT", mechanism: null, users: [] },
      bootstrapServers: cluster.brokers,
    });
    await api.until("overview", {}, (overview) => {
      const node = { roles: ["broker", "controller"], isOnline: true, state: "running" };
      expect(overview).toMatchObject({
        connection: { problem: null },
        nodes: [1, 2, 3].map((id) => ({ id, address: cluster.node(id).address, ...node })),
        quorum: { members: [{ id: 1 }, { id: 2 }, { id: 3 }] },
        problemCounts: { offline: 0, "under-min-isr": 0, "under-replicated": 0 },
      });
    });
  });

  test("manages topics", () => checkTopics(api, "holdfast"));
  test("reads and writes records", () => checkRecords(api, kafkaClient(...cluster.brokers)));
  test("shows transactions", () => checkTransactions(api, kafkaClient(...cluster.brokers)));
  test("shows lag and members", () => checkLag(api, kafkaClient(...cluster.brokers)));

  test("reads without using up a request fault", async () => {
    const topic = "faulty";
    await createTopic(api, topic, 1);
    await api.call("produce", { topic, value: "v" });
    const fault = await cluster.injectRequestFault({ api: "Fetch", topic, action: "blackhole" });
    expect(valuesOf(await api.readAll({ topic, from: "oldest" }))).toEqual(["v"]);
    expect(await fault.hits()).toBe(0);
    await fault.remove();
  });

  test("returns hostile records as data, and rejects hostile names", async () => {
    const topic = "hostile";
    await createTopic(api, topic, 1);
    const markup = '<img src=x onerror="alert(1)">';
    const headers = [{ name: "__proto__", value: markup }];
    await api.call("produce", { topic, key: "\u001b[2J", value: "é".repeat(400_000), headers });
    expect(await api.readAll({ topic, from: "newest" })).toMatchObject([
      {
        key: { encoding: "hex", data: "1b5b324a" },
        value: { data: "é".repeat(8192), sizeBytes: 800_000, isTruncated: true },
        headers: [{ name: "__proto__", value: { data: markup } }],
      },
    ]);

    const invalid = { code: "INVALID_ARGUMENT", status: 400 };
    for (const name of ["../etc", markup, "\0", "\ud800", "€".repeat(10_000)]) {
      await expect(api.call("createTopic", { topic: name })).rejects.toMatchObject(invalid);
      await expect(api.call("topic", { topic: name })).rejects.toMatchObject({ status: 404 });
    }
    for (const rejected of [
      () => api.call("createTopic", { topic: "huge", partitions: 2 ** 31 - 1 }),
      () => api.call("deleteTopic", { topic: "__consumer_offsets" }),
      () => api.call("produce", { topic: "__consumer_offsets", value: "v" }),
      () => api.call("produce", { topic, value: "x".repeat(1_500_000) }),
      () => api.call("produce", { topic, value: "0g", encoding: "hex" }),
      () => api.call("records", { topic, from: { cursor: "newer:-1" } }),
    ]) {
      await expect(rejected(), String(rejected)).rejects.toMatchObject(invalid);
    }
    expect(await api.readAll({ topic, from: { offset: Number.MAX_SAFE_INTEGER } })).toEqual([]);
  });

  test("shows the records that a power loss then takes", async () => {
    await createTopic(api, "synced", 1);
    await createTopic(api, "unsynced", 1, { "flush.messages": "1000000" });
    for (const topic of ["synced", "unsynced"]) await api.call("produce", { topic, value: "v" });
    const untilOffsets = (topic: string, offsets: object) =>
      api.until("partition", { topic, partition: 0 }, ({ logs }) => {
        expect(logs).toMatchObject([{ offsets }, { offsets }, { offsets }]);
      });
    await untilOffsets("synced", { fsyncedOffset: 1, highWatermark: 1, logEndOffset: 1 });
    await untilOffsets("unsynced", { fsyncedOffset: 0, highWatermark: 1, logEndOffset: 1 });

    await cluster.powerOff();
    await api.until("overview", {}, ({ connection, topicCount }) => {
      expect(connection.problem).toMatch(/^Cannot reach a broker\. .*is powered off/);
      expect(topicCount).toBeNull();
    });
    await expect(api.call("createTopic", { topic: "t" })).rejects.toMatchObject({ status: 503 });

    await cluster.start(WAIT);
    await cluster.waitUntilHealthy(WAIT);
    await untilOffsets("synced", { logEndOffset: 1 });
    await untilOffsets("unsynced", { logEndOffset: 0 });
    const { findings } = await cluster.audit(WAIT);
    expect(findings.filter(({ severity }) => severity === "error")).toMatchObject([
      { kind: "lost", topic: "unsynced", count: 1 },
    ]);
    const { faults, events } = await api.until("timeline", {}, (t) => !t.connection.problem);
    expect(faults.filter(({ kind }) => kind === "power-off")).toHaveLength(3);
    expect(events.map(({ description }) => description)).toEqual(
      expect.arrayContaining(["The cluster is unreachable", "The cluster is reachable"]),
    );
  });

  test("says what an offline partition is waiting for, and the remedy works", async () => {
    const id = { topic: "offline", partition: 0 };
    const config = { "min.insync.replicas": "1" };
    await api.call("createTopic", { topic: id.topic, replicationFactor: 2, config });
    const { replicas } = await api.call("partition", id);
    const [last, stale] = replicas.map((nodeId) => cluster.node(nodeId));
    const untilReason = (text: string) =>
      api.until("partition", id, ({ offlineReason }) => offlineReason?.includes(text) === true);
    await stale!.stop();
    await last!.wipeDisk();
    await stale!.start(WAIT);
    await untilReason(`waiting for the replicas on brokers [${last!.id}]`);
    await last!.start(WAIT);
    await untilReason("waiting for an unclean election");
    await cluster.electUnclean(id.topic, id.partition);
    await cluster.waitUntilHealthy(WAIT);
  });
});

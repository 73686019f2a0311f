import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { ZERO_UUID } from "../../../../src/base/ids.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { AdminHttp, parseAdminAddress } from "../../../../src/server/http/admin-http.ts";
import { type Broker, createBroker } from "../../../../src/server/broker.ts";
import { resolveConfig } from "../../../../src/server/config/config.ts";
import { nodePorts } from "../../../../src/server/process/node-ports.ts";
import { metricsPage } from "../../../support/metrics-page.ts";
import { until } from "../../../support/until.ts";
import type { Connection } from "../../../../src/client/connection.ts";
import { connectTo } from "../../../support/connect.ts";

let directory: string;
let broker: Broker;
let admin: AdminHttp;
let adminPort: number;
let client: Connection;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "holdfast-admin-"));
  const settings = {
    "node.id": "1",
    listeners: "PLAINTEXT://127.0.0.1:0",
    "log.dirs": join(directory, "data"),
    "offsets.topic.replication.factor": "1",
    "offsets.topic.num.partitions": "1",
  };
  const { config } = resolveConfig(
    Object.entries(settings).map(([key, value]) => ({ key, value, where: "test" })),
  );
  const { ports } = await nodePorts(config, SILENT_LOGGER);
  broker = await createBroker(ports, config);
  admin = new AdminHttp(() => broker, ports.clock);
  adminPort = await admin.listen({ host: "127.0.0.1", port: 0 });
  expect(await get("/readyz")).toMatchObject({ status: 503 });
  await broker.start();
  client = await connectTo(broker.listeners[0]!.port);
});

afterAll(async () => {
  client.close();
  await admin.close();
  await broker.close();
  await rm(directory, { recursive: true, force: true });
});

function get(path: string): Promise<{ status: number; type: string; body: string }> {
  return new Promise((resolve, reject) => {
    const sent = request({ host: "127.0.0.1", port: adminPort, path, agent: false }, (response) => {
      let body = "";
      response.setEncoding("utf8").on("data", (text: string) => (body += text));
      response.on("end", () => {
        const type = response.headers["content-type"] ?? "";
        resolve({ status: response.statusCode!, type, body });
      });
    });
    sent.on("error", reject);
    sent.end();
  });
}

/** Scrapes `/metrics` and returns the samples, keyed by name and labels. */
async function samples(query = ""): Promise<ReadonlyMap<string, number>> {
  const { body } = await get(`/metrics${query}`);
  const lines = body.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(
    lines.map((line) => {
      const end = line.lastIndexOf(" ");
      return [line.slice(0, end), Number(line.slice(end + 1))];
    }),
  );
}

async function createTopic(name: string, configs: Readonly<Record<string, string>>): Promise<void> {
  const { topics } = await client.request(APIS.createTopics, 7, {
    topics: [
      {
        name,
        numPartitions: 1,
        replicationFactor: 1,
        assignments: [],
        configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
      },
    ],
    timeoutMs: 10_000,
  });
  expect(topics[0]!.errorCode).toBe(0);
}

/** Produces three records and returns the size of their batch. */
async function produce(topic: string): Promise<number> {
  const value = Buffer.alloc(100);
  const records = buildBatch({
    timestampMs: Date.now(),
    records: [1, 2, 3].map(() => ({ key: null, value })),
  });
  const { responses } = await client.request(APIS.produce, 9, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 10_000,
    topicData: [{ name: topic, partitionData: [{ index: 0, records }] }],
  });
  expect(responses[0]!.partitionResponses[0]!.errorCode).toBe(0);
  return records.length;
}

/** Commits an offset of partition 0, as soon as the group's coordinator is ready. */
async function commit(groupId: string, topic: string, committedOffset: number): Promise<void> {
  await until(async () => {
    await client.request(APIS.findCoordinator, 3, {
      key: groupId,
      keyType: 0,
      coordinatorKeys: [],
    });
    const { topics } = await client.request(APIS.offsetCommit, 8, {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: "",
      topics: [
        {
          name: topic,
          partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: "" }],
        },
      ],
    });
    return topics[0]!.partitions[0]!.errorCode === 0;
  }, `group ${groupId} has committed`);
}

describe("the admin HTTP server", () => {
  test("reports liveness and the readiness checks", async () => {
    expect(await get("/livez")).toMatchObject({ status: 200, body: '{"status":"alive"}' });
    const ready = await get("/readyz");
    expect(ready.status).toBe(200);
    const { status, checks } = JSON.parse(ready.body) as {
      status: string;
      checks: readonly { name: string; ok: boolean }[];
    };
    expect(status).toBe("ready");
    expect(checks.map(({ name, ok }) => [name, ok])).toEqual([
      ["listeners", true],
      ["registration", true],
      ["log-directories", true],
      ["metadata-log", true],
    ]);
    for (const path of ["/else", "//"]) expect((await get(path)).status).toBe(404);
  });

  test.each([
    ["send nothing", ""],
    ["never finish their request", "GET /readyz HTTP/1.1\r\n"],
    ["stay open after a request", "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"],
  ])("responds while 100 other connections %s, and closes the oldest", async (_name, text) => {
    const sockets: Socket[] = [];
    const closings: Promise<unknown>[] = [];
    for (let count = 0; count < 100; count += 1) {
      const socket = connect(adminPort, "127.0.0.1").on("error", () => undefined);
      sockets.push(socket.resume());
      closings.push(new Promise((resolve) => socket.on("close", resolve)));
      await once(socket, "connect");
      socket.write(text);
    }
    expect((await get("/readyz")).status).toBe(200);
    await Promise.any(closings);
    for (const socket of sockets) socket.destroy();
  });

  test("closes a connection that pipelines requests, and starts only the first", async () => {
    const health = vi.spyOn(broker, "health");
    const socket = connect(adminPort, "127.0.0.1").on("error", () => undefined);
    socket.resume().write("GET /readyz HTTP/1.1\r\nHost: a\r\n\r\n".repeat(100));
    await new Promise((resolve) => socket.on("close", resolve));
    expect(health).toHaveBeenCalledTimes(1);
    health.mockRestore();
  });

  test("serves consecutive requests on one connection", async () => {
    const socket = connect(adminPort, "127.0.0.1");
    for (let count = 0; count < 20; count += 1) {
      socket.write("GET /livez HTTP/1.1\r\nHost: a\r\n\r\n");
      expect(String(await once(socket, "data"))).toContain("200 OK");
    }
    socket.destroy();
  });

  test("renders the metrics once for all scrapes that arrive during an earlier one", async () => {
    let finishFirst: () => void = () => undefined;
    const metrics = vi
      .spyOn(broker, "writeMetrics")
      .mockImplementationOnce((text) => {
        text.sample("first", 1);
        return new Promise((resolve) => (finishFirst = resolve));
      })
      .mockImplementation((text) => {
        text.sample("second", 1);
        return Promise.resolve();
      });
    const first = get("/metrics");
    await vi.waitUntil(() => metrics.mock.calls.length === 1, { timeout: 60_000 });
    const sockets: Socket[] = [];
    for (let count = 0; count < 10; count += 1) {
      const socket = connect(adminPort, "127.0.0.1");
      await new Promise((resolve) => socket.write("GET /metrics HTTP/1.0\r\n\r\n", resolve));
      sockets.push(socket);
    }
    // The server reads connections in the order of their arrival.
    expect((await get("/readyz")).status).toBe(200);
    finishFirst();
    expect((await first).body).toContain("first 1\n");
    for (const socket of sockets) expect(await readText(socket)).toContain("second 1\n");
    expect(metrics).toHaveBeenCalledTimes(2);
    metrics.mockRestore();
  });

  test("counts traffic and requests under Kafka's metric names", async () => {
    await createTopic("traffic", {});
    const sizeBytes = await produce("traffic");
    await client.request(APIS.fetch, 12, {
      maxWaitMs: 0,
      minBytes: 1,
      topics: [
        {
          topic: "traffic",
          partitions: [
            { partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000_000 },
            { partition: 9, fetchOffset: 0, partitionMaxBytes: 1_000_000 },
          ],
        },
      ],
      forgottenTopicsData: [],
    });
    const { type } = await get("/metrics");
    expect(type).toContain("text/plain");
    const found = await samples();
    const topic = '{topic="traffic"}';
    const of = (name: string): number | undefined =>
      found.get(`kafka_server_brokertopicmetrics_${name}_total${topic}`);
    expect(of("messagesin")).toBe(3);
    expect(of("bytesin")).toBe(sizeBytes);
    expect(of("bytesout")).toBe(sizeBytes);
    expect([of("totalproducerequests"), of("failedproducerequests")]).toEqual([1, 0]);
    expect([of("totalfetchrequests"), of("failedfetchrequests")]).toEqual([1, 0]);
    expect(found.get("kafka_server_brokertopicmetrics_messagesin_total")).toBeGreaterThanOrEqual(3);
    const requests = "kafka_network_requestmetrics_";
    expect(found.get(`${requests}requests_total{request="Fetch",version="12"}`)).toBe(1);
    expect(found.get(`${requests}errors_total{request="Fetch",error="NONE"}`)).toBe(2);
    expect(
      found.get(`${requests}errors_total{request="Fetch",error="UNKNOWN_TOPIC_OR_PARTITION"}`),
    ).toBe(1);
    expect(found.get(`${requests}totaltimems_count{request="Produce"}`)).toBeGreaterThan(0);
    expect(found.get(`${requests}totaltimems{request="Produce",quantile="0.99"}`)).toBeGreaterThan(
      0,
    );
  });

  test("reports acknowledged but unsynced bytes, which are zero with flush.messages=1", async () => {
    await createTopic("unsynced", {});
    await createTopic("synced", { "flush.messages": "1" });
    const sizeBytes = await produce("unsynced");
    await produce("synced");
    const found = await samples();
    const name = "holdfast_partition_acked_unsynced_bytes";
    expect(found.get(`${name}{topic="unsynced",partition="0"}`)).toBe(sizeBytes);
    expect(found.get(`${name}{topic="synced",partition="0"}`)).toBe(0);
    expect(found.get('kafka_log_log_size{topic="synced",partition="0"}')).toBe(sizeBytes);
  });

  test("exposes the metrics that common Kafka alerts use", async () => {
    const found = await samples();
    const expected = {
      kafka_server_replicamanager_underreplicatedpartitions: 0,
      kafka_server_replicamanager_underminisrpartitioncount: 0,
      kafka_server_replicamanager_offlinereplicacount: 0,
      kafka_controller_kafkacontroller_activecontrollercount: 1,
      kafka_controller_kafkacontroller_offlinepartitionscount: 0,
      kafka_controller_controllerstats_uncleanleaderelections_total: 0,
      kafka_log_logmanager_offlinelogdirectorycount: 0,
      'kafka_server_socket_server_metrics_connection_count{listener="PLAINTEXT",networkProcessor="0"}': 1,
      kafka_coordinator_transaction_transactionmarkerchannelmanager_unknowndestinationqueuesize: 0,
      'holdfast_transactions_total{outcome="timeout"}': 0,
      holdfast_memory_budget_used_bytes: 0,
    };
    expect(Object.fromEntries(Object.keys(expected).map((key) => [key, found.get(key)]))).toEqual(
      expected,
    );
    for (const name of [
      "process_resident_memory_bytes",
      "process_cpu_seconds_total",
      "nodejs_eventloop_lag_p99_seconds",
      "kafka_network_socketserver_networkprocessoravgidle_percent",
    ]) {
      expect(found.get(name), name).toBeGreaterThanOrEqual(0);
    }
  });

  test("counts fsyncs and measures their latency", async () => {
    await createTopic("flushed", { "flush.messages": "1" });
    const name = "kafka_log_logflushstats_logflushrateandtimems";
    const before = (await samples()).get(`${name}_count`)!;
    await produce("flushed");
    const after = await samples();
    expect(after.get(`${name}_count`)).toBeGreaterThan(before);
    expect(after.get(`${name}{quantile="0.99"}`)).toBeGreaterThan(0);
  });

  test("reports the state of a quorum of one", async () => {
    const found = await samples();
    const of = (name: string) => found.get(`kafka_server_raftmetrics_${name}`);
    expect(of('current_state{current_state="leader"}')).toBe(1);
    expect(["current_leader", "current_vote", "number_of_voters"].map(of)).toEqual([1, 1, 1]);
    expect(of("high_watermark")).toBe(broker.metadata!.image.offset + 1);
    expect(of("log_end_epoch")).toBe(of("current_epoch"));
  });

  test("reports a group's lag under kafka_exporter's names", async () => {
    await createTopic("lagging", {});
    await produce("lagging");
    await commit("billing", "lagging", 1);
    expect(Object.fromEntries(await samples("?prefix=kafka_consumergroup_"))).toEqual({
      'kafka_consumergroup_members{consumergroup="billing"}': 0,
      'kafka_consumergroup_current_offset{consumergroup="billing",topic="lagging",partition="0"}': 1,
      'kafka_consumergroup_lag{consumergroup="billing",topic="lagging",partition="0"}': 2,
      'kafka_consumergroup_current_offset_sum{consumergroup="billing",topic="lagging"}': 1,
      'kafka_consumergroup_lag_sum{consumergroup="billing",topic="lagging"}': 2,
    });
  });

  test.each(["holdfast_partition_", "kafka_topic_partitions", "kafka_server_b", "process_c"])(
    "limits a scrape to the metrics that start with %s",
    async (prefix) => {
      await createTopic(prefix, {});
      await produce(prefix);
      const found = [...(await samples(`?prefix=${prefix}`)).keys()];
      expect(found).not.toEqual([]);
      expect(found).toEqual([...(await samples()).keys()].filter((key) => key.startsWith(prefix)));
    },
  );

  test("rejects a scrape with two prefixes", async () => {
    expect((await get("/metrics?prefix=a&prefix=b")).status).toBe(400);
  });

  test.runIf(process.platform === "linux")("matches the metrics reference", async () => {
    await createTopic("documented", {});
    const keys = ["producer_byte_rate", "consumer_byte_rate", "request_percentage"];
    const ops = keys.map((key) => ({ key, value: 1e9, remove: false }));
    const entries = [{ entity: [{ entityType: "user", entityName: null }], ops }];
    await client.request(APIS.alterClientQuotas, 1, { entries, validateOnly: false });
    await client.request(APIS.fetch, 4, {
      maxWaitMs: 0,
      minBytes: 0,
      topics: [],
      forgottenTopicsData: [],
    });
    await produce("documented");
    await commit("readers", "documented", 1);
    const path = "docs/reference/metrics.md";
    const page = metricsPage((await get("/metrics")).body);
    if (process.env["UPDATE"] === "1") await writeFile(path, page);
    expect(await readFile(path, "utf8")).toBe(page);
  });

  test("does not decrease the totals when a topic is deleted", async () => {
    await createTopic("short-lived", {});
    await produce("short-lived");
    const name = "kafka_server_brokertopicmetrics_messagesin_total";
    const before = (await samples()).get(name)!;
    await client.request(APIS.deleteTopics, 6, {
      topics: [{ name: "short-lived", topicId: ZERO_UUID }],
      timeoutMs: 10_000,
    });
    const after = await samples();
    expect(after.get(name)).toBe(before);
    expect(after.has(`${name}{topic="short-lived"}`)).toBe(false);
  });
});

test.each([
  ["127.0.0.1:9644", { host: "127.0.0.1", port: 9644 }],
  ["[::1]:1", { host: "::1", port: 1 }],
  ["0.0.0.0:0", { host: "0.0.0.0", port: 0 }],
  ["9644", null],
  [":9644", null],
  ["host:70000", null],
])("parseAdminAddress parses %s", (text, expected) => {
  expect(parseAdminAddress(text)).toEqual(expected);
});

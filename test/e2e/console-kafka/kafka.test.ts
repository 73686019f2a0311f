import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { killProcessesIn } from "../../support/child-processes.ts";
import {
  checkLag,
  checkReconcilingGroup,
  checkRecords,
  checkTopics,
  checkTransactions,
  createTopic,
} from "../../support/console-checks.ts";
import { type ConsoleClient, startConsole } from "../../support/console-client.ts";
import { KafkaProcess } from "../../support/kafka-process.ts";
import { KafkaTools } from "../../support/kafka-tools.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";

// The tests share three Kafka nodes, and the last one kills a node.
describe("holdfast console with Apache Kafka", () => {
  let folder: string;
  let nodes: KafkaProcess[];
  let api: ConsoleClient;
  const brokers = () => nodes.map(({ bootstrap }) => bootstrap);

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), "holdfast-"));
    nodes = await KafkaProcess.createCluster([1, 2, 3].map((id) => join(folder, `node-${id}`)));
  });

  afterAll(async () => {
    await killProcessesIn(folder);
    await rm(folder, { recursive: true });
  });

  beforeEach(async () => {
    ({ api } = await startConsole(brokers().join(",")));
    await api.until("overview", {}, (overview) => {
      const node = { roles: ["broker", "controller"], isOnline: true, state: null };
      expect(overview).toMatchObject({
        nodes: brokers().map((address) => ({ address, ...node })),
        quorum: { members: [{ id: 1 }, { id: 2 }, { id: 3 }] },
      });
    });
  });

  test("manages topics", () => checkTopics(api, "kafka"));
  test("reads and writes records", () => checkRecords(api, kafkaClient(...brokers())));
  test("shows transactions", () => checkTransactions(api, kafkaClient(...brokers())));
  test("shows lag and members", () => checkLag(api, kafkaClient(...brokers())));
  test("shows the target assignment of a KIP-848 group", () => checkReconcilingGroup(api));

  test("reads the records that Kafka has compressed with each codec", async () => {
    for (const codec of ["gzip", "snappy", "lz4", "zstd"]) {
      await createTopic(api, codec, 1, { "compression.type": codec });
      await api.call("produce", { topic: codec, value: "✓".repeat(100) });
      expect(await api.readAll({ topic: codec, from: "oldest" })).toMatchObject([
        { compression: codec, value: { data: "✓".repeat(100) } },
      ]);
    }
  });

  test("shows a group of the KIP-848 protocol", async () => {
    const topic = "read-by-java";
    const group = "modern";
    await createTopic(api, topic, 1);
    await api.call("produce", { topic, value: "v" });
    const tools = new KafkaTools(nodes[0]!);
    const args = ["--topic", topic, "--group", group, "--from-beginning"];
    const protocol = ["--command-property", "group.protocol=consumer"];
    const consumer = tools.start("kafka-console-consumer", [...args, ...protocol], folder);
    await api.until("group", { group }, (details) => {
      const members = [{ assignment: [{ topic, partitions: [0] }] }];
      expect(details).toMatchObject({ type: "consumer", assignor: "uniform", lag: 0, members });
    });
    await consumer.stop();
  });

  test("follows the loss of the active controller", async () => {
    const id = { topic: "survivor", partition: 0 };
    await createTopic(api, id.topic, 1);
    const { quorum } = await api.until("overview", {}, (overview) => overview.quorum !== null);
    const nodeId = quorum!.leaderId;
    await nodes[nodeId - 1]!.kill9();
    await api.until("partition", id, ({ logs, problems }) => {
      expect(problems).toEqual(["under-replicated"]);
      expect(logs).toContainEqual({ nodeId, role: "out-of-sync", state: null, offsets: null });
    });
    await api.until("overview", {}, (overview) => {
      expect(overview.nodes.filter(({ isOnline }) => !isOnline)).toMatchObject([{ id: nodeId }]);
      expect(overview.quorum?.leaderId ?? nodeId).not.toBe(nodeId);
    });
  });
});

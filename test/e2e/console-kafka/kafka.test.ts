import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { hasBrowser, openUrl } from "../../support/browser.ts";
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
import { User } from "../console-pages/user.ts";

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

  test.skipIf(!hasBrowser)(
    "shows the cluster, records and a KIP-848 group in Chromium",
    async () => {
      const topic = "viewed";
      const group = "browsing";
      await createTopic(api, topic, 1);
      const { page, problems } = await openUrl(api.url);
      const user = new User(page);
      await user.sees(user.tile("Nodes online"), "3 of 3");
      await user.sees(user.rows("Controller quorum"), "Leader");
      // Kafka has no control API, and so no Faults page.
      await user.sees(page.getByRole("navigation", { name: "Sections" }), /Transactions$/);
      await user.checksAccessibility();

      await user.visit("Topics", topic);
      await user.sees(user.rows("Partitions"), "viewed-0 Healthy");
      await user.submit("Produce a record", { Value: "a teapot" });
      await user.follow("Records");
      await user.sees(user.rows("Records"), "a teapot");
      await user.visit("Topics", topic, "viewed-0");
      await user.sees(user.tile("ISR"), "1, 2, 3");
      await user.sees(user.tile("High watermark"), /^1$/);
      // Kafka does not report what it has fsynced.
      expect(await page.getByRole("main").innerText()).not.toContain("would take no");
      await user.checksAccessibility();

      const args = ["--topic", topic, "--group", group, "--from-beginning"];
      const protocol = ["--command-property", "group.protocol=consumer"];
      const tools = new KafkaTools(nodes[0]!);
      const consumer = tools.start("kafka-console-consumer", [...args, ...protocol], folder);
      await user.visit("Groups");
      await user.sees(user.rows("Groups"), /browsing Stable viewed consumer \d 1 0/);
      await user.follow(group);
      await user.sees(user.rows("Members"), /viewed \[0\] viewed \[0\] \d+ consumer/);
      await user.sees(user.rows("Partitions"), /^viewed-0 \S+ 1 1 0$/);
      await user.checksAccessibility();
      await consumer.stop();

      await user.visit("Transactions");
      await user.sees(page.getByRole("main"), "No transaction is open");
      expect(problems).toEqual([]);
    },
  );

  test("follows the loss of the active controller, and then of the quorum", async () => {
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

    const before = await api.until("overview", {}, ({ problemCounts }) => problemCounts !== null);
    await nodes[before.quorum!.leaderId - 1]!.kill9();
    const after = await api.until("overview", {}, ({ outage }) => outage?.isQuorumLost === true);
    expect(after).toMatchObject({ quorum: null, problemCounts: null, groupCount: null });
    const { logs } = await api.call("partition", { topic: "survivor", partition: 0 });
    expect(logs.map(({ role }) => role)).toEqual(["unknown", "unknown", "unknown"]);
  });
});

import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { join } from "node:path";
import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import type { LocalNodes } from "../../../src/cluster/local-nodes.ts";
import { GROUP_METADATA_TOPIC } from "../../../src/server/metadata/topic-names.ts";
import { RACK_AWARE_SELECTOR } from "../../../src/server/config/keys-node.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { registerProcess } from "../../support/child-processes.ts";
import { whyNoKafkaTools } from "../../support/java.ts";
import { KafkaTools } from "../../support/kafka-tools.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { readMetrics } from "../../support/metrics.ts";
import { PYTHON, spawnPython } from "../../support/python.ts";
import { until, retryUntilSuccess } from "../../support/until.ts";
import { threeNodes } from "./nodes.ts";
import { fetchLeaders } from "./views.ts";

const TOPIC = "near";
const VALUE = Buffer.alloc(1_000, "x");

/** A consumer with `client.rack` set. It must read every offset exactly once and in order. */
interface Reader {
  readonly name: string;
  /** Resolves when the consumer has read up to `endOffset`. */
  until(endOffset: number): Promise<void>;
  close(): Promise<void>;
}

interface ReaderOptions {
  readonly nodes: LocalNodes;
  readonly folder: string;
  readonly rack: string;
}

async function kafkajsReader({ nodes, rack }: ReaderOptions): Promise<Reader> {
  const offsets: number[] = [];
  const consumer = kafkaClient(...nodes.bootstrap.split(",")).consumer({
    ...{ groupId: "kafkajs", rackId: rack, maxWaitTimeInMs: 50 },
    // kafkajs keeps using a dead follower until its metadata expires.
    metadataMaxAge: 1_000,
  });
  await consumer.connect();
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true });
  await consumer.run({
    eachMessage: ({ message }) => Promise.resolve(void offsets.push(Number(message.offset))),
  });
  return {
    name: "kafkajs",
    until: async (endOffset) => {
      await until(() => offsets.length >= endOffset, `kafkajs has read ${endOffset} records`);
      expect(offsets).toEqual(offsets.map((_, index) => index));
    },
    close: () => consumer.disconnect(),
  };
}

function librdkafkaReader({ nodes, rack, folder }: ReaderOptions): Reader {
  const child = spawnPython("test/e2e/quorum/read_rack.py", nodes.bootstrap, TOPIC, rack);
  registerProcess(child, folder);
  let [position, stderr] = [0, ""];
  child.stderr.on("data", (text: string) => (stderr += text));
  createInterface({ input: child.stdout }).on("line", (line) => (position = Number(line)));
  return {
    name: "librdkafka",
    until: async (endOffset) => {
      child.stdin.write(`${endOffset}\n`);
      const description = `librdkafka has read ${endOffset} records`;
      await until(() => position === endOffset || stderr !== "", description);
      expect(stderr).toBe("");
    },
    close: async () => {
      child.stdin.end();
      await until(() => child.exitCode !== null, "the librdkafka consumer has exited");
    },
  };
}

async function javaReader({ nodes, rack, folder }: ReaderOptions): Promise<Reader> {
  const configFile = join(folder, "java.properties");
  await writeFile(configFile, `client.rack=${rack}\nfetch.max.wait.ms=50\n`);
  const tools = new KafkaTools(nodes);
  const consumer = tools.start(
    "kafka-verifiable-consumer",
    [
      ...["--topic", TOPIC, "--group-id", "java", "--reset-policy", "earliest", "--verbose"],
      ...["--command-config", configFile],
    ],
    folder,
  );
  const offsets = () => consumer.named("record_data").map(({ offset }) => offset);
  return {
    name: "Java",
    until: async (endOffset) => {
      await consumer.until(() => offsets().length >= endOffset);
      expect(offsets()).toEqual(offsets().map((_, index) => index));
    },
    close: () => consumer.stop(),
  };
}

/** Returns the record bytes of the topic that a node has sent to consumers. */
async function bytesOut(nodes: LocalNodes, nodeId: number): Promise<number> {
  const { overrides } = nodes.optionsOf(nodeId);
  const text = await readMetrics(String(overrides["holdfast.admin.address"]));
  const line = new RegExp(`^\\w*bytesout\\w*\\{topic="${TOPIC}"\\} (\\d+)`, "m").exec(text);
  return Number(line?.[1] ?? 0);
}

const REPLICATED = { "default.replication.factor": 3, "min.insync.replicas": 2 };

test("consumers fetch from the replica in their rack and fall back to the leader when it is killed (KIP-392)", async () => {
  await withTemporaryFolder(async (folder) => {
    const nodes = await threeNodes(folder, {
      ...{ ...REPLICATED, "offsets.topic.replication.factor": 3 },
      ...{ "replica.selector.class": RACK_AWARE_SELECTOR, "offsets.topic.num.partitions": 1 },
    });
    const start = (nodeId: number) =>
      nodes.spawn(nodeId, { "broker.rack": `rack-${nodeId}` }).listening();
    await Promise.all(nodes.ids.map(start));
    const admin = kafkaClient(...nodes.bootstrap.split(",")).admin();
    const producer = kafkaClient(...nodes.bootstrap.split(",")).producer();
    await Promise.all([admin.connect(), producer.connect()]);
    await admin.createTopics({ timeout: 60_000, topics: [{ topic: TOPIC, numPartitions: 1 }] });
    const send = async (count: number) => {
      for (let n = 0; n < count; n += 1) {
        await producer.send({ topic: TOPIC, acks: -1, messages: [{ value: VALUE }] });
      }
    };
    await send(50);
    // This creates the offsets topic. Retry until its new leader has become the coordinator.
    await retryUntilSuccess(() => admin.fetchOffsets({ groupId: "kafkajs" }));
    let leaders = new Map<string, number>();
    await until(async () => {
      leaders = await fetchLeaders(nodes.portOf(1));
      return [TOPIC, GROUP_METADATA_TOPIC].every((topic) => leaders.has(topic));
    }, "node 1 knows both topics");
    const leader = must(leaders.get(TOPIC), "the topic must have a leader");
    // Spare the coordinator: if it were killed, the groups would resume from their commits and
    // reread records.
    const others = [leader, leaders.get(GROUP_METADATA_TOPIC)];
    const follower = must(
      nodes.ids.find((nodeId) => !others.includes(nodeId)),
      "one node must be neither leader nor coordinator",
    );
    const options = { nodes, folder, rack: `rack-${follower}` };
    const readers = [
      await kafkajsReader(options),
      ...(existsSync(PYTHON) ? [librdkafkaReader(options)] : []),
      ...(whyNoKafkaTools() === null ? [await javaReader(options)] : []),
    ];
    const allRead = (endOffset: number) =>
      Promise.all(readers.map((each) => each.until(endOffset)));
    await allRead(50);
    await send(50);
    await allRead(100);
    const all = readers.length * 100 * VALUE.length;
    expect(await bytesOut(nodes, follower)).toBeGreaterThan(all);
    expect(await bytesOut(nodes, leader)).toBe(0);

    await nodes.kill9([follower]);
    await send(50);
    await allRead(150);
    expect(await bytesOut(nodes, leader)).toBeGreaterThan(all / 2);
    await start(follower);
    await send(50);
    await allRead(200);
    console.log(
      `Consumers tested with follower fetching: ${readers.map(({ name }) => name).join(", ")}`,
    );
    await Promise.all(readers.map((each) => each.close()));
    await Promise.all([admin.disconnect(), producer.disconnect()]);
  });
});

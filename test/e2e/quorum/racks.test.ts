import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { join } from "node:path";
import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import type { Cluster, ClusterNode } from "../../../src/index.ts";
import { GROUP_METADATA_TOPIC } from "../../../src/protocol/topic-names.ts";
import { RACK_AWARE_SELECTOR } from "../../../src/server/config/keys-node.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { registerProcess } from "../../support/child-processes.ts";
import { startNodes } from "../../support/clusters.ts";
import { whyNoKafkaTools } from "../../support/java.ts";
import { KafkaTools } from "../../support/kafka-tools.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { readMetrics } from "../../support/metrics.ts";
import { PYTHON, spawnPython } from "../../support/python.ts";
import { until } from "../../support/until.ts";
import { startQuorum } from "./nodes.ts";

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
  readonly cluster: Cluster;
  readonly folder: string;
  readonly rack: string;
}

async function kafkajsReader({ cluster, rack }: ReaderOptions): Promise<Reader> {
  const offsets: number[] = [];
  const consumer = kafkaClient(...cluster.brokers).consumer({
    groupId: "kafkajs",
    rackId: rack,
    maxWaitTimeInMs: 50,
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

function librdkafkaReader({ cluster, rack, folder }: ReaderOptions): Reader {
  const child = spawnPython("test/e2e/quorum/read_rack.py", cluster.bootstrapServers, TOPIC, rack);
  registerProcess(child, folder);
  let position = 0;
  let stderr = "";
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

async function javaReader({ cluster, rack, folder }: ReaderOptions): Promise<Reader> {
  const configFile = join(folder, "java.properties");
  await writeFile(configFile, `client.rack=${rack}\nfetch.max.wait.ms=50\n`);
  const tools = new KafkaTools({ bootstrap: cluster.bootstrapServers });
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
async function bytesOut(node: ClusterNode): Promise<number> {
  const text = await readMetrics(node);
  const line = new RegExp(`^\\w*bytesout\\w*\\{topic="${TOPIC}"\\} (\\d+)`, "m").exec(text);
  return Number(line?.[1] ?? 0);
}

const REPLICATED = { "default.replication.factor": 3, "min.insync.replicas": 2 };

test("consumers fetch from the replica in their rack and fall back to the leader when it is killed (KIP-392)", async () => {
  await withTemporaryFolder(async (folder) => {
    await using cluster = await startQuorum(
      {
        ...REPLICATED,
        "replica.selector.class": RACK_AWARE_SELECTOR,
        "offsets.topic.num.partitions": 1,
      },
      [1, 2, 3].map((nodeId) => ({ rack: `rack-${nodeId}` })),
    );
    const producer = kafkaClient(...cluster.brokers).producer();
    await producer.connect();
    await cluster.createTopic(TOPIC);
    const send = async (count: number) => {
      for (let n = 0; n < count; n += 1) {
        await producer.send({ topic: TOPIC, acks: -1, messages: [{ value: VALUE }] });
      }
    };
    await send(50);
    const leader = await cluster.leaderOf(TOPIC);
    // Spare the coordinator: if it were killed, the groups would resume from their commits and
    // reread records.
    const others = [leader, await cluster.leaderOf(GROUP_METADATA_TOPIC)];
    const follower = must(
      cluster.nodes.find((node) => !others.includes(node)),
      "one node must be neither leader nor coordinator",
    );
    const options = { cluster, folder, rack: `rack-${follower.id}` };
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
    expect(await bytesOut(follower)).toBeGreaterThan(all);
    expect(await bytesOut(leader)).toBe(0);

    await follower.kill();
    await send(50);
    await allRead(150);
    expect(await bytesOut(leader)).toBeGreaterThan(all / 2);
    await startNodes([follower]);
    await send(50);
    await allRead(200);
    console.log(
      `Consumers tested with follower fetching: ${readers.map(({ name }) => name).join(", ")}`,
    );
    await Promise.all(readers.map((each) => each.close()));
    await producer.disconnect();
  });
});

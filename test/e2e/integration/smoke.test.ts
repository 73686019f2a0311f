import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Consumer, Kafka } from "kafkajs";
import { expect, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { CliProcess, holdfast } from "../../support/cli.ts";
import { startBroker, stopCleanly } from "../../support/clusters.ts";
import { verified } from "../../support/compatibility/verified.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";

const TOPIC = "smoke";
const GROUP = "smokers";
/** A warning of Node itself, such as "(node:12) TimeoutNegativeWarning: …". */
const RUNTIME_WARNING = /\(node:\d+\) .*/g;

/** Consumes `count` records as a member of the group, commits, and returns the values. */
async function consume(kafka: Kafka, groupId: string, count: number): Promise<string[]> {
  const consumer: Consumer = kafka.consumer({ groupId });
  await consumer.connect();
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true });
  const values: string[] = [];
  await new Promise<void>((resolve, reject) => {
    consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
      // A loading coordinator rejects the consumer, which then restarts on its own.
      if (!restart) reject(error);
    });
    consumer
      .run({
        eachMessage: ({ message }) => {
          values.push(message.value!.toString());
          if (values.length === count) resolve();
          return Promise.resolve();
        },
      })
      .catch(reject);
  });
  // Disconnecting commits the handled records and leaves the group.
  await consumer.disconnect();
  return values;
}

async function produce(kafka: Kafka, values: readonly string[]): Promise<void> {
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  const messages = values.map((value) => ({ key: value, value }));
  await producer.send({ topic: TOPIC, messages });
  await producer.disconnect();
}

test("kafkajs creates a topic, produces and consumes in a group, across a kill -9", async () => {
  await using cluster = await startBroker();
  const broker = cluster.node(1);
  const kafka = kafkaClient(broker.address);
  const admin = kafka.admin();
  await admin.connect();
  await admin.createTopics({ timeout: 60_000, topics: [{ topic: TOPIC, numPartitions: 3 }] });
  expect(await admin.listTopics()).toContain(TOPIC);
  const { topics } = await admin.fetchTopicMetadata({ topics: [TOPIC] });
  expect(topics[0]!.partitions.map(({ leader }) => leader)).toEqual([1, 1, 1]);
  await admin.disconnect();

  const first = Array.from({ length: 100 }, (_, index) => `first-${index}`);
  await produce(kafka, first);
  expect((await consume(kafka, GROUP, 100)).toSorted()).toEqual(first.toSorted());

  await broker.kill();
  await broker.start();

  // The group resumes after its committed offsets; a new group reads everything.
  const second = Array.from({ length: 50 }, (_, index) => `second-${index}`);
  await produce(kafka, second);
  expect((await consume(kafka, GROUP, 50)).toSorted()).toEqual(second.toSorted());
  expect((await consume(kafka, "others", 150)).toSorted()).toEqual(
    [...first, ...second].toSorted(),
  );
  await stopCleanly(broker);
  expect(await broker.logs()).not.toMatch(/"level":"(warn|error|fatal)"/);
  expect((await broker.logs()).match(RUNTIME_WARNING)).toBeNull();
  await verified(cluster, "kafkajs", "groups");
});

test("holdfast cluster up serves a client and stops, without a warning from Node", async () => {
  await withTemporaryFolder(async (folder) => {
    const up = new CliProcess("cluster up --base-port 0", { folder });
    const [, bootstrap] = await up.waitFor(/^Bootstrap servers: (\S+)$[^]*is ready/m);
    const results = [await holdfast(`cluster create-topic ${TOPIC}`, { folder })];
    await produce(kafkaClient(...bootstrap!.split(",")), ["only"]);
    results.push(await holdfast("cluster status", { folder }));
    results.push(await holdfast("cluster down", { folder }), await up.exited);
    expect(results).toMatchObject(results.map(() => ({ code: 0 })));

    const data = join(folder, "data");
    const logs = (await readdir(data)).filter((name) => name.endsWith(".log"));
    expect(logs).toContain("node-1.log");
    const outputs = [
      ...results.flatMap(({ stdout, stderr }) => [stdout, stderr]),
      ...(await Promise.all(logs.map((name) => readFile(join(data, name), "utf8")))),
    ];
    expect(outputs.join("\n").match(RUNTIME_WARNING)).toBeNull();
  });
});

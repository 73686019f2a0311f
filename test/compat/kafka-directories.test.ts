import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { describe, expect, test } from "vitest";
import { withTemporaryFolder } from "../support/broker-process.ts";
import { startBroker, stopCleanly } from "../support/clusters.ts";
import { isFullyCompacted } from "../support/compaction.ts";
import { dumpLog } from "../support/dump-log.ts";
import { kafkaTool } from "../support/java.ts";
import { KafkaProcess } from "../support/kafka-process.ts";
import { moveTopic } from "../support/move-topic.ts";
import { runPython } from "../support/python.ts";
import { type WrittenTransactions, writeTransactions } from "../support/transactional-log.ts";
import { until } from "../support/until.ts";

const TOPICS = ["codecs", "transactions", "compacted", "shortened", "stamped"] as const;

const KAFKA = {
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.num.partitions": 1,
  "log.cleaner.backoff.ms": 100,
  // By default Kafka checkpoints the log start offset once a minute, and a kill before that undoes
  // DeleteRecords.
  "log.flush.start.offset.checkpoint.interval.ms": 100,
  "log.initial.task.delay.ms": 0,
};

/** Makes Holdfast's cleaner run as often as Kafka's does in this test. */
const BUSY_CLEANER = { "log.cleaner.backoff.ms": 100, "log.initial.task.delay.ms": 0 };

/** A record as printed by read_topics.py. */
type PrintedRecord = readonly [
  offset: number,
  timestampType: number,
  timestampMs: number,
  key: string | null,
  value: string | null,
  headers: readonly (readonly [string, string | null])[],
];

interface Reading {
  readonly low: number;
  readonly high: number;
  readonly position: number;
  readonly records: readonly PrintedRecord[];
}

type Readings = Record<string, Record<"read_uncommitted" | "read_committed", Reading>>;

async function readTopics(bootstrap: string, topics: readonly string[]): Promise<Readings> {
  return JSON.parse(
    await runPython("test/compat/read_topics.py", bootstrap, ...topics),
  ) as Readings;
}

async function topicIdsOf(bootstrap: string): Promise<Record<string, string>> {
  const text = await runPython("test/compat/topic_ids.py", bootstrap, ...TOPICS);
  return JSON.parse(text) as Record<string, string>;
}

/** Reads a topic with kafka-console-consumer and returns its output lines. */
async function readByJava(bootstrap: string, topic: string, isolation: string, count: number) {
  const shows = ["timestamp", "offset", "key", "headers", "epoch"];
  const text = await kafkaTool("org.apache.kafka.tools.consumer.ConsoleConsumer", [
    ...["--bootstrap-server", bootstrap, "--topic", topic, "--isolation-level", isolation],
    ...["--from-beginning", "--max-messages", String(count), "--timeout-ms", "30000"],
    ...shows.flatMap((field) => ["--formatter-property", `print.${field}=true`]),
  ]);
  return text.trimEnd().split("\n");
}

async function isShortened(logDirectory: string): Promise<boolean> {
  const path = join(logDirectory, "log-start-offset-checkpoint");
  return /^shortened 0 1503$/m.test(await readFile(path, "utf8").catch(() => ""));
}

/** Asserts that fill.py produced the expected data, so that the comparison is not vacuous. */
function expectFilled(readings: Readings, hasOpenTransaction: boolean): void {
  const at = (
    topic: string,
    isolation: "read_uncommitted" | "read_committed" = "read_uncommitted",
  ) => readings[topic]![isolation];
  expect(at("codecs").records).toHaveLength(3500);
  expect(at("stamped").records.every(([, type]) => type === 2)).toBe(true);
  expect(at("shortened").low).toBe(1503);
  expect(at("shortened").records).toHaveLength(1497);
  expect(at("compacted").records.length).toBeLessThan(5000);
  expect(at("compacted").high).toBe(5000);
  const all = at("transactions");
  const committed = at("transactions", "read_committed");
  expect(committed.records.length).toBeLessThan(all.records.length - 700);
  // With read_committed, reading ends at the last stable offset.
  expect(committed.position < all.position).toBe(hasOpenTransaction);
}

/**
 * Asserts that two readings are equal. Reports only the first differing record of a topic, to keep
 * failures readable.
 */
function expectSame(found: Readings, written: Readings): void {
  for (const [topic, levels] of Object.entries(written)) {
    for (const isolation of ["read_uncommitted", "read_committed"] as const) {
      const { records, ...offsets } = found[topic]![isolation];
      const expected = levels[isolation];
      const at = expected.records.findIndex((record, n) => !isDeepStrictEqual(record, records[n]));
      const first = at < 0 ? null : { at, found: records[at], written: expected.records[at] };
      const count = records.length;
      const { low, high, position } = expected;
      expect({ topic, isolation, first, count, ...offsets }).toEqual({
        topic,
        isolation,
        first: null,
        count: expected.records.length,
        low,
        high,
        position,
      });
    }
  }
}

describe("a partition directory written by Kafka", () => {
  for (const isClean of [true, false]) {
    const end = isClean ? "a clean shutdown" : "a kill -9";
    test(`opens in Holdfast after ${end}, has the same records, and accepts appends`, async () => {
      await withTemporaryFolder(async (folder) => {
        const kafka = await KafkaProcess.create({
          folder: join(folder, "kafka"),
          properties: KAFKA,
        });
        const options = isClean ? TOPICS : ["--open-transaction", ...TOPICS];
        await runPython("test/compat/fill.py", kafka.bootstrap, ...options);
        const { logDirectory } = kafka;
        await until(
          () => isFullyCompacted(logDirectory, "compacted"),
          "Kafka has compacted the topic",
        );
        await until(() => isShortened(logDirectory), "Kafka has checkpointed the log start offset");
        const written = await readTopics(kafka.bootstrap, TOPICS);
        expectFilled(written, !isClean);
        const committed = written["transactions"]!.read_committed.records.length;
        const byJava = await readByJava(
          kafka.bootstrap,
          "transactions",
          "read_committed",
          committed,
        );
        await (isClean ? kafka.stop() : kafka.kill9());

        await using cluster = await startBroker();
        const broker = cluster.node(1);
        await runPython("test/compat/make_topics.py", broker.address, ...TOPICS);
        const topicIds = await topicIdsOf(broker.address);
        await stopCleanly(broker);
        for (const topic of TOPICS) {
          await moveTopic({
            from: logDirectory,
            to: broker.dataDir,
            topic,
            partition: 0,
            topicId: topicIds[topic]!,
            isClean,
          });
        }
        await broker.start();
        expectSame(await readTopics(broker.address, TOPICS), written);
        expect(
          await readByJava(broker.address, "transactions", "read_committed", committed),
        ).toEqual(byJava);
        await runPython("test/compat/append.py", broker.address, "100", ...TOPICS);
        await broker.kill();
        await broker.start();
        const grown = await readTopics(broker.address, TOPICS);
        for (const topic of TOPICS) {
          const before = written[topic]!.read_uncommitted;
          const { low, high, records } = grown[topic]!.read_uncommitted;
          expect({ low, high }).toEqual({ low: before.low, high: before.high + 100 });
          expect(records.filter(([offset]) => offset < before.high)).toEqual(before.records);
        }
        await broker.stop();
        await expectValid(broker.dataDir);
      });
    });
  }
});

/**
 * The topics that can be filled through a Holdfast broker. The log with transactions is written
 * directly, so that it has several leader epochs and its committed records are known.
 */
const HOLDFAST_TOPICS = ["codecs", "compacted", "shortened", "stamped"] as const;

describe("a partition directory written by Holdfast", () => {
  for (const isClean of [true, false]) {
    const end = isClean ? "a clean shutdown" : "a kill -9";
    test(`opens in Kafka after ${end}, has the same records, accepts appends, and moves back`, async () => {
      await withTemporaryFolder(async (folder) => {
        await using cluster = await startBroker(BUSY_CLEANER);
        const broker = cluster.node(1);
        await runPython("test/compat/fill.py", broker.address, ...HOLDFAST_TOPICS);
        await until(
          () => isFullyCompacted(broker.dataDir, "compacted"),
          "Holdfast has compacted the topic",
        );
        await runPython("test/compat/make_topics.py", broker.address, "transactions");
        const ourIds = await topicIdsOf(broker.address);
        const written = await readTopics(broker.address, HOLDFAST_TOPICS);
        await (isClean ? broker.stop() : broker.kill());
        const made = join(folder, "made");
        const transactions = await writeTransactions(join(made, "transactions-0"));

        const kafka = await KafkaProcess.create({
          folder: join(folder, "kafka"),
          properties: KAFKA,
        });
        await runPython("test/compat/make_topics.py", kafka.bootstrap, ...TOPICS);
        const theirIds = await topicIdsOf(kafka.bootstrap);
        await kafka.stop();
        const { logDirectory: to } = kafka;
        for (const topic of TOPICS) {
          const from = topic === "transactions" ? made : broker.dataDir;
          await moveTopic({ from, to, topic, partition: 0, topicId: theirIds[topic]!, isClean });
        }
        await kafka.start({ "producer.id.expiration.ms": 1 });
        let grown: Readings;
        try {
          const read = await readTopics(kafka.bootstrap, TOPICS);
          expectSame(read, written);
          expectTransactions(read["transactions"]!, transactions);
          await expectReadByJava(kafka.bootstrap, read);
          await runPython("test/compat/append.py", kafka.bootstrap, "100", ...TOPICS);
          grown = await readTopics(kafka.bootstrap, TOPICS);
        } finally {
          await kafka.stop();
        }

        for (const topic of TOPICS) {
          const topicId = ourIds[topic]!;
          const direction = { from: to, to: broker.dataDir };
          await moveTopic({ ...direction, topic, partition: 0, topicId, isClean: true });
        }
        await broker.start();
        expectSame(await readTopics(broker.address, TOPICS), grown);
        await broker.stop();
        await expectValid(broker.dataDir);
      });
    });
  }
});

function expectTransactions(
  { read_uncommitted, read_committed }: Readings[string],
  { all, committed, endOffset }: WrittenTransactions,
): void {
  const offsets = (reading: Reading) => reading.records.map(([offset]) => offset);
  const ascending = (values: ReadonlyMap<number, string>) =>
    [...values.keys()].sort((a, b) => a - b);
  expect(read_uncommitted.position).toBe(endOffset);
  expect(offsets(read_uncommitted)).toEqual(ascending(all));
  expect(offsets(read_committed)).toEqual(ascending(committed));
}

/** Asserts that the Java consumer sees the same offsets and timestamps as librdkafka. */
async function expectReadByJava(bootstrap: string, readings: Readings): Promise<void> {
  for (const [topic, isolation] of [
    ["codecs", "read_uncommitted"],
    ["transactions", "read_committed"],
  ] as const) {
    const { records } = readings[topic]![isolation];
    const lines = await readByJava(bootstrap, topic, isolation, records.length);
    const shown = lines.map((line) => /^CreateTime:(\d+)\t.*Offset:(\d+)\t/.exec(line)?.slice(1));
    expect(shown).toEqual(
      records.map(([offset, , timestampMs]) => [`${timestampMs}`, `${offset}`]),
    );
  }
}

/**
 * Asserts that kafka-dump-log reports no problem in the logs that Holdfast opened, appended to and
 * closed.
 */
async function expectValid(dataDirectory: string): Promise<void> {
  for (const topic of TOPICS) {
    const isCompacted = topic === "compacted";
    const { problems } = await dumpLog(join(dataDirectory, `${topic}-0`), { isCompacted });
    expect(problems, topic).toEqual([]);
  }
}

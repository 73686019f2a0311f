import { readdirSync, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { expect, test } from "vitest";
import { startBroker } from "../support/clusters.ts";
import { isFullyCompacted } from "../support/compaction.ts";
import { dumpLog } from "../support/dump-log.ts";
import { kafkaClient, readTopic } from "../support/kafkajs-log.ts";
import { runPython } from "../support/python.ts";
import { until } from "../support/until.ts";

const UPDATES = 1_000_000;
const KEYS = 4_000;
const BROKER_CONFIG = {
  "log.cleaner.backoff.ms": 100,
  "log.initial.task.delay.ms": 100,
  // Only records below the checkpointed recovery point are compacted, so checkpoint often.
  "replica.high.watermark.checkpoint.interval.ms": 500,
};

interface Report {
  readonly failed: readonly string[];
  readonly unacked: number;
  readonly seconds: number;
  readonly keys: number;
  readonly bytes: number;
  readonly readings: readonly {
    readonly low: number;
    readonly high: number;
    readonly records: number;
    readonly keys: number;
    readonly wrong: readonly number[];
    readonly lost: readonly number[];
  }[];
}

async function createCompacted(bootstrap: string, topic: string): Promise<void> {
  const admin = new Kafka({ brokers: [bootstrap], logLevel: logLevel.ERROR }).admin();
  await admin.connect();
  const configs = {
    "cleanup.policy": "compact",
    "segment.bytes": "1048576",
    "min.cleanable.dirty.ratio": "0.1",
  };
  const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }));
  await admin.createTopics({ topics: [{ topic, numPartitions: 1, configEntries }] });
  await admin.disconnect();
}

function logBytes(directory: string): number {
  return readdirSync(directory)
    .filter((name) => name.endsWith(".log"))
    .reduce((total, name) => total + statSync(join(directory, name)).size, 0);
}

test(
  "keeps the last acked value of each key at its offset through 1,000,000 updates with concurrent compaction",
  { timeout: 600_000 },
  async () => {
    await using cluster = await startBroker(BROKER_CONFIG);
    const broker = cluster.node(1);
    const directory = join(broker.dataDir, "updates-0");
    await createCompacted(broker.address, "updates");
    const report = JSON.parse(
      await runPython(
        "test/compat/compaction.py",
        broker.address,
        "updates",
        String(UPDATES),
        String(KEYS),
      ),
    ) as Report;
    await until(() => isFullyCompacted(broker.dataDir, "updates"), "the log is fully compacted");
    const bytes = logBytes(directory);
    console.log(JSON.stringify({ ...report, logBytes: bytes }));
    expect(report).toMatchObject({ failed: [], unacked: 0 });
    expect(report.keys).toBeGreaterThan(KEYS);
    for (const reading of report.readings) {
      expect(reading).toMatchObject({ low: 0, high: UPDATES, wrong: [], lost: [] });
    }
    expect(report.readings.at(-1)!.records).toBeLessThan(UPDATES / 4);
    expect(bytes).toBeLessThan(report.bytes / 3);
    // Compaction must have run during the load, not only after it.
    const rounds = (await broker.logs()).match(/Compacted log/g)?.length ?? 0;
    expect(rounds).toBeGreaterThan(1);
    const checkpoint = await readFile(join(broker.dataDir, "cleaner-offset-checkpoint"), "utf8");
    expect(checkpoint).toMatch(/^updates 0 [1-9]\d{4,}[ \t]*$/m);
    await broker.stop();
    const dump = await dumpLog(directory, { isCompacted: true });
    expect(dump.problems).toEqual([]);
    expect(dump.records.length).toBeGreaterThan(KEYS);
  },
);

test("clients and kafka-dump-log read past the empty batch that starts a leader epoch", async () => {
  await using cluster = await startBroker(BROKER_CONFIG);
  const broker = cluster.node(1);
  const topic = "epochs";
  await createCompacted(broker.address, topic);
  const kafka = kafkaClient(broker.address);
  // Each record fills a segment, and each restart begins an epoch.
  const value = "x".repeat(600_000);
  for (const keys of ["a", "b", "bbc"]) {
    const producer = kafka.producer();
    await producer.connect();
    for (const key of keys) await producer.send({ topic, messages: [{ key, value }] });
    await producer.disconnect();
    await broker.stop();
    await broker.start();
  }
  await until(() => isFullyCompacted(broker.dataDir, topic), "the log is fully compacted");

  expect((await readTopic(kafka, topic)).map(({ offset }) => offset)).toEqual([0, 3, 4]);
  const output = await runPython("test/compat/read_topics.py", broker.address, topic);
  const read = JSON.parse(output) as { epochs: Record<string, { records: unknown[][] }> };
  for (const isolation of ["read_committed", "read_uncommitted"])
    expect(read.epochs[isolation]?.records.map(([offset]) => offset)).toEqual([0, 3, 4]);

  await broker.stop();
  const dump = await dumpLog(join(broker.dataDir, `${topic}-0`), { isCompacted: true });
  expect(dump.problems).toEqual([]);
  expect(dump.lines.filter((line) => line.includes(" count: 0 "))).toEqual([
    expect.stringMatching(/^baseOffset: 1 /),
    expect.stringMatching(/^baseOffset: 2 /),
  ]);
});

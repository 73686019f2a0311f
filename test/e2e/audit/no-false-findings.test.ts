import { describe, expect, test } from "vitest";
import type { Cluster } from "../../../src/index.ts";
import { until } from "../../support/until.ts";
import {
  CLIENT_ID,
  IDEMPOTENT,
  kafkajsProducer,
  librdkafkaConsumer,
  librdkafkaProducer,
  PARTITIONS,
  type Payload,
  type RecordingClient,
  type SeenRecord,
  TOPIC,
  waitForProgress,
} from "./clients.ts";
import {
  duplicateValues,
  expectNoFindings,
  failRequests,
  injectHarmlessFaults,
  positionOf,
  readLog,
  removedRecords,
  startDurableCluster,
  WAIT,
  withAdmin,
} from "./support.ts";

const GROUP = "billing";

describe("under faults, the audit has no false finding with", () => {
  test.concurrent("retention", async () => {
    await using cluster = await startDurableCluster({ "segment.ms": 200, "retention.ms": 1000 });
    await using producer = librdkafkaProducer(cluster, IDEMPOTENT);
    const before = await consume(cluster);
    await injectHarmlessFaults(cluster, () => waitForProgress([producer]));
    await until(async () => {
      const offsets = await withAdmin(cluster, (admin) => admin.fetchTopicOffsets(TOPIC));
      return offsets.every(({ partition, low }) => Number(low) > endOffsetOf(before, partition));
    }, "retention has deleted records that the group has not read");
    const after = await consume(cluster);
    await producer.finish();

    expect(passedOver(producer, [...before, ...after])).not.toEqual([]);
    expectNoFindings(await cluster.audit(WAIT));
  });

  test.concurrent("compaction", async () => {
    await using cluster = await startDurableCluster({
      "cleanup.policy": "compact",
      "segment.ms": 200,
      "min.cleanable.dirty.ratio": 0,
      "delete.retention.ms": 0,
    });
    const payloadOf = (index: number): Payload => ({
      key: `key-${index % 17}`,
      value: index % 5 === 0 ? null : String(index),
    });
    await using producer = kafkajsProducer(cluster, IDEMPOTENT, payloadOf);
    const before = await consume(cluster);
    await injectHarmlessFaults(cluster, () => waitForProgress([producer]));
    const unread = producer.records().filter(({ partition, offset }) => {
      return offset >= endOffsetOf(before, partition);
    });
    await until(
      async () => removedRecords(unread, await readLog(cluster)).length > 0,
      "the log cleaner has removed records that the group has not read",
    );
    const after = await consume(cluster);
    await producer.finish();

    expect(passedOver(producer, [...before, ...after])).not.toEqual([]);
    expectNoFindings(await cluster.audit(WAIT));
  });

  test.concurrent("DeleteRecords, in a topic that compresses each batch again", async () => {
    await using cluster = await startDurableCluster({ "compression.type": "snappy" });
    await using producer = librdkafkaProducer(cluster, IDEMPOTENT);
    const before = await consume(cluster);
    // The deletions precede each fault, and some of them fall inside a batch.
    await injectHarmlessFaults(cluster, async () => {
      await waitForProgress([producer]);
      const partitions = PARTITIONS.map((partition) => ({
        partition,
        offset: String(endOffsetOf(producer.records(), partition) - 1),
      }));
      await withAdmin(cluster, async (admin) => {
        await admin.fetchTopicOffsets(TOPIC);
        await admin.deleteTopicRecords({ topic: TOPIC, partitions });
      });
    });
    const after = await consume(cluster);
    await producer.finish();

    expect(passedOver(producer, [...before, ...after])).not.toEqual([]);
    expectNoFindings(await cluster.audit(WAIT));
  });

  test.concurrent("a topic that is deleted, created again, and deleted for good", async () => {
    await using cluster = await startDurableCluster();
    const deleteTopic = () =>
      withAdmin(cluster, (admin) => admin.deleteTopics({ topics: [TOPIC] }));
    await using first = librdkafkaProducer(cluster, IDEMPOTENT);
    await consume(cluster);
    await failRequests(cluster, "Produce", { action: "drop-response" });
    await first.finish();
    await deleteTopic();
    await cluster.createTopic(TOPIC, { partitions: PARTITIONS.length, ...WAIT });

    // The same client id sends the same payloads, which now get other offsets.
    const payloadOf = (index: number) => ({ key: String(index), value: String(index) });
    await using second = kafkajsProducer(cluster, IDEMPOTENT, payloadOf);
    await using consumer = librdkafkaConsumer(cluster, GROUP);
    await injectHarmlessFaults(cluster, () => waitForProgress([second, consumer]));
    await Promise.all([second.finish(), consumer.finish()]);

    expect(removedRecords(first.records(), await readLog(cluster))).not.toEqual([]);
    expectNoFindings(await cluster.audit(WAIT));
    await deleteTopic();
    const report = await cluster.audit(WAIT);
    expect(report).toMatchObject({ findings: [], doubts: [{ code: "deleted-after-fault" }] });
    expect(report.warnings.map(({ code }) => code)).toContain("topic-deleted");
  });

  test.concurrent("equal payloads from a producer without idempotence", async () => {
    await using cluster = await startDurableCluster();
    const payloadOf = (index: number) => ({ key: "door", value: index % 3 ? "open" : "closed" });
    await using producer = kafkajsProducer(cluster, { acks: -1, idempotent: false }, payloadOf);
    await waitForProgress([producer]);
    await injectHarmlessFaults(cluster, () => waitForProgress([producer]));
    await producer.finish();

    expect(new Set(producer.records().map(({ value }) => value)).size).toBe(2);
    // Each send() has one record, which the brokers cannot see.
    const report = await cluster.audit({ ...WAIT, allow: ["kafkajs-skips-partition"] });
    expectNoFindings(report);
    // The lost acknowledgements have caused real retries among the equal payloads.
    expect(report.totals.stored).toBeGreaterThan(producer.records().length);
    expect(report.warnings.map(({ code }) => code)).toContain("equal-records");
  });

  test.concurrent("producers and consumer groups that share one client id", async () => {
    await using cluster = await startDurableCluster();
    // Both producers send the same payloads to the same partitions.
    await using one = librdkafkaProducer(cluster, IDEMPOTENT);
    await using other = librdkafkaProducer(cluster, IDEMPOTENT);
    await using steady = librdkafkaConsumer(cluster, "shipping");
    await consume(cluster);
    await injectHarmlessFaults(cluster, () => waitForProgress([one, other, steady]));
    await consume(cluster);
    await Promise.all([one.finish(), other.finish(), steady.finish()]);

    expect(duplicateValues(await readLog(cluster))).not.toEqual([]);
    const commits = await cluster.requests({ api: "OffsetCommit", clientId: CLIENT_ID });
    expect(new Set(commits.flatMap(({ groups }) => groups))).toEqual(new Set([GROUP, "shipping"]));
    expectNoFindings(await cluster.audit(WAIT));
  });
});

/** Lets the group read on from its committed offsets and commit again. Returns what it has read. */
async function consume(cluster: Cluster): Promise<readonly SeenRecord[]> {
  await using consumer = librdkafkaConsumer(cluster, GROUP);
  await waitForProgress([consumer]);
  await consumer.finish();
  return consumer.records();
}

/** Returns the acknowledged records that a consumer has moved past without receiving them. */
function passedOver(producer: RecordingClient, consumed: readonly SeenRecord[]): SeenRecord[] {
  const received = new Set(consumed.map(positionOf));
  const ends = PARTITIONS.map((partition) => endOffsetOf(consumed, partition));
  return producer
    .records()
    .filter((ack) => ack.offset < ends[ack.partition]! && !received.has(positionOf(ack)));
}

function endOffsetOf(records: readonly SeenRecord[], partition: number): number {
  return records.findLast((each) => each.partition === partition)!.offset + 1;
}

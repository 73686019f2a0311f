// The dead-letter topic of a share group (KIP-1191), with the same expectations for Holdfast and for Apache Kafka.
import { beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { until } from "../../support/until.ts";
import { BROKER_CONFIG, createQueue, produce, untilFinished, Worker } from "./workers.ts";

const ENABLED = { "errors.deadletterqueue.group.enable": "true" };

describe.each(["holdfast", "kafka"] as const)("%s", (target) => {
  let cluster: Cluster;

  beforeAll(async () => {
    const config = { ...BROKER_CONFIG, "errors.deadletterqueue.auto.create.topics.enable": true };
    cluster = await startCluster({ target, nodes: 1, config, timeoutMs: START_TIMEOUT_MS });
    return () => cluster.close();
  });

  /** Lets a group accept offset 0, reject offset 1, and release offset 2 until it has been delivered twice. */
  async function consume(group: string, deadLetterTopic: string, copies = false): Promise<void> {
    await createQueue(cluster, group, {
      "share.delivery.count.limit": "2",
      "errors.deadletterqueue.topic.name": deadLetterTopic,
      "errors.deadletterqueue.copy.record.enable": String(copies),
    });
    await produce(cluster, group, ["accept", "reject", "release"]);
    await using worker = new Worker("java", cluster, group);
    await untilFinished(cluster, group, [worker]);
    await worker.leave();
    expect(worker.printed("got")).toEqual(["0@0 1", "0@1 1", "0@2 1", "0@2 2"]);
  }

  /** Returns the dead letters in the order of their original offsets, once there are two. */
  async function lettersIn(topic: string) {
    await until(
      async () => (await cluster.readTopic(topic)).length >= 2,
      `${topic} has two records`,
    );
    return (await cluster.readTopic(topic))
      .map(({ key, value, headers }) => ({
        key,
        value,
        headers: headers.map((each) => `${each.key}=${each.value}`),
      }))
      .sort((a, b) => a.headers.join().localeCompare(b.headers.join()));
  }

  test.each([false, true])(
    "with copy.record.enable=%s, has a record for a reject and for the limit of deliveries",
    async (copies) => {
      const group = `copies-${copies}`;
      await cluster.createTopic(`dlq.${group}`, { partitions: 1, config: ENABLED });
      await consume(group, `dlq.${group}`, copies);
      expect(await lettersIn(`dlq.${group}`)).toEqual(expectedLetters(group, copies));
    },
  );

  test("is created if it does not exist", async () => {
    await consume("created", "dlq.created");
    expect(await lettersIn("dlq.created")).toEqual(expectedLetters("created", false));
  });

  test.each([
    ["errors.deadletterqueue.group.enable", "dlq.disabled", {}],
    ["the prefix", "unprefixed", ENABLED],
  ])(
    "gets nothing if it lacks %s, and the group still gives the records up",
    async (_what, topic, config) => {
      await cluster.createTopic(topic, { partitions: 1, config });
      await consume(`to-${topic}`, topic);
      expect(await cluster.readTopic(topic)).toEqual([]);
    },
  );
});

function expectedLetters(group: string, copies: boolean) {
  return [
    { offset: 1, value: "reject", count: 1, message: "Offset rejected by client." },
    {
      offset: 2,
      value: "release",
      count: 2,
      message: "Offset delivery count exceeded the threshold.",
    },
  ].map(({ offset, value, count, message }) => ({
    key: copies ? `key-${offset}` : null,
    value: copies ? value : null,
    headers: [
      `__dlq.errors.topic=${group}`,
      "__dlq.errors.partition=0",
      `__dlq.errors.offset=${offset}`,
      `__dlq.errors.group=${group}`,
      `__dlq.errors.delivery.count=${count}`,
      `__dlq.errors.message=${message}`,
    ],
  }));
}

// Ten cases in which Apache Kafka loses, skips, duplicates or exposes records, or narrowly avoids
// it. Each must end the same way on the `kafka` profile. Kafka's outcomes
// were predicted before the first run, without reading Holdfast's code. The tests check what
// kafkajs and kcat see, and do not use the audit.
import kafkajs, { type Admin, type Producer } from "kafkajs";
import { afterEach, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, type Config, startCluster } from "../../../src/index.ts";
import { Clients, eventually, recordRequest, send } from "./anomaly-clients.ts";

const SLOW = { timeoutMs: 120_000 };
const UNCLEAN = { "unclean.leader.election.enable": true };

/** The broker that coordinates all groups and transactions. Faults affect only brokers 1 and 2. */
const COORDINATOR = 3;

/** Shortens Kafka's timers, and keeps leaders and coordinators where the tests put them. */
const CONFIG: Config = {
  "auto.leader.rebalance.enable": false,
  "group.initial.rebalance.delay.ms": 0,
  "log.cleaner.backoff.ms": 500,
  "log.retention.check.interval.ms": 1_000,
  "offsets.retention.check.interval.ms": 1_000,
  "offsets.retention.minutes": 1,
  "offsets.topic.num.partitions": 1,
  "replica.lag.time.max.ms": 6_000,
  "transaction.state.log.num.partitions": 1,
};

describe.each([
  ["Apache Kafka", { target: "kafka" }],
  ["the kafka profile", { profile: "kafka" }],
] as const)("%s", (_name, options) => {
  let cluster: Cluster;
  let clients: Clients;
  let admin: Admin;

  beforeAll(async () => {
    const broker = { roles: ["broker"] } as const;
    const nodes = [broker, broker, broker, { roles: ["controller"] }] as const;
    cluster = await startCluster({ ...options, nodes, config: CONFIG, timeoutMs: 300_000 });
    clients = new Clients(cluster);
    admin = await clients.admin();
    for (const key of [{ group: "any" }, { transactionalId: "any" }]) {
      const { id } = await cluster.coordinatorOf({ ...key, ...SLOW });
      if (id !== COORDINATOR) await cluster.moveCoordinator({ ...key, to: COORDINATOR, ...SLOW });
    }
    return () => clients.close().finally(() => cluster.close());
  });

  /** Creates one partition, by default with broker 1 as its leader and broker 2 as its follower. */
  async function createTopic(topic: string, config: Config = {}, replicas = [1, 2]) {
    await cluster.createTopic(topic, { replicas, config, ...SLOW });
    return topic;
  }

  async function produce(topic: string, ...values: string[]): Promise<void> {
    await send(await clients.producer(), topic, ...values);
  }

  /** Waits for transaction markers, which the coordinator writes after it has responded. */
  function waitForHighWatermark(topic: string, offset: number): Promise<void> {
    return eventually(async () => {
      const status = (await cluster.status()).partitions.find((each) => each.topic === topic);
      expect(status?.highWatermark).toBeGreaterThanOrEqual(offset);
    });
  }

  /** Returns the committed offset of each topic for which the group has one. */
  async function offsetsOf(groupId: string): Promise<Record<string, number>> {
    const topics = await admin.fetchOffsets({ groupId });
    return Object.fromEntries(
      topics.map(({ topic, partitions }) => [topic, Number(partitions[0]!.offset)]),
    );
  }

  /** Consumes up to the value `last`, commits, leaves the group, and returns the values. */
  async function consume(groupId: string, topic: string, last: string): Promise<string[]> {
    const member = await clients.consumer(groupId, topic);
    await member.waitFor(last);
    await eventually(async () => expect(await offsetsOf(groupId)).toHaveProperty(topic));
    await member.stop();
    return member.seen;
  }

  test("gives a topic without configs min.insync.replicas=1", async () => {
    const name = await createTopic("defaults", {}, [1, 2, 3]);
    const type = kafkajs.ConfigResourceTypes.TOPIC;
    const { resources } = await admin.describeConfigs({
      resources: [{ type, name, configNames: ["min.insync.replicas"] }],
      includeSynonyms: false,
    });
    expect(resources[0]!.configEntries).toMatchObject([{ configValue: "1" }]);
  });

  describe("with healthy brokers", { concurrent: true }, () => {
    // KIP-211 and KIP-496: a group with members keeps only the offsets of its subscribed topics.
    test("redelivers a topic whose offset expired while the group read another", async () => {
      const dropped = await createTopic("dropped");
      const kept = await createTopic("kept");
      await produce(dropped, "a");
      await produce(kept, "a");
      await consume("expiry", kept, "a");
      await consume("expiry", dropped, "a");
      const member = await clients.consumer("expiry", kept, { autoCommit: false });
      await eventually(async () => expect(await offsetsOf("expiry")).toEqual({ kept: 1 }));
      await member.stop();

      await produce(dropped, "b");
      expect(await consume("expiry", dropped, "b")).toEqual(["a", "b"]);
    });

    // KAFKA-17754 and KIP-890: before EndTxn v5, a producer's transactions share one epoch.
    test("commits half of a transaction when the previous EndTxn arrives late", async () => {
      const topic = await createTopic("late-commit");
      const { socketFactory, resend } = recordRequest("EndTxn");
      const producer = await clients.producer({ transactionalId: topic }, { socketFactory });
      const first = await producer.transaction();
      await send(first, topic, "first");
      await first.commit();

      const second = await producer.transaction();
      await send(second, topic, "debit");
      await resend(cluster.node(COORDINATOR));
      await waitForHighWatermark(topic, 4);
      await expect(send(second, topic, "credit")).rejects.toThrow(/invalid state/);
      await expect(second.abort()).rejects.toThrow(/invalid state/);
      expect(await clients.read(topic)).toEqual(["first", "debit"]);
    });

    // KIP-447: the coordinator cannot fence a TxnOffsetCommit without a generation, as kafkajs sends.
    test("lets a former member duplicate output and rewind the group after a rebalance", async () => {
      const input = await createTopic("input");
      const output = await createTopic("output");
      async function copy(transactionalId: string, values: string[]): Promise<void> {
        const transaction = await (await clients.producer({ transactionalId })).transaction();
        await send(transaction, output, ...values);
        const partitions = [{ partition: 0, offset: String(values.length) }];
        const topics = [{ topic: input, partitions }];
        await transaction.sendOffsets({ consumerGroupId: "copy", topics });
        await transaction.commit();
      }
      await produce(input, "a");
      const zombie = await clients.consumer("copy", input, { autoCommit: false });
      await zombie.waitFor("a");
      await zombie.stop();
      await produce(input, "b");
      const owner = await clients.consumer("copy", input, { autoCommit: false });
      await owner.waitFor("b");
      await copy("owner", owner.seen);
      await eventually(async () => expect(await offsetsOf("copy")).toEqual({ input: 2 }));

      await copy("zombie", zombie.seen);
      await eventually(async () => expect(await offsetsOf("copy")).toEqual({ input: 1 }));
      await waitForHighWatermark(output, 5);
      expect(await clients.read(output)).toEqual(["a", "b", "a"]);
      await owner.stop();
    });

    // KIP-98, "Transactional Guarantees": deleting a segment may remove the start of a transaction.
    // KIP-33: retention, seven days by default, goes by the timestamps that the producer sets.
    test("deletes a backdated record of an open transaction, and commits the rest", async () => {
      const topic = await createTopic("backdated");
      const transaction = await (await clients.producer({ transactionalId: topic })).transaction();
      const timestamp = String(Date.now() - 8 * 24 * 3_600_000);
      await transaction.send({ topic, messages: [{ key: "debit", value: "debit", timestamp }] });
      await eventually(async () => {
        expect(await clients.read(topic, "read_uncommitted")).toEqual([]);
      });

      await send(transaction, topic, "credit");
      await transaction.commit();
      await waitForHighWatermark(topic, 3);
      expect(await clients.read(topic)).toEqual(["credit"]);
    });

    // KIP-360: producer state outlives DeleteRecords, but a new replica rebuilds it from the log.
    test("stores an idempotent retry again after DeleteRecords and a reassignment", async () => {
      const topic = await createTopic("purged");
      const { socketFactory, resend } = recordRequest("Produce");
      const producer = await clients.producer({ idempotent: true }, { socketFactory });
      await send(producer, topic, "a");
      await send(producer, topic, "b");
      expect(await clients.read(topic)).toEqual(["a", "b"]);
      const partitions = [{ partition: 0, offset: "2" }];
      const purger = await clients.admin();
      await purger.fetchTopicOffsets(topic); // Loads the metadata that kafkajs needs next.
      await purger.deleteTopicRecords({ topic, partitions });
      await resend(cluster.node(1));
      expect(await clients.read(topic)).toEqual([]);

      await cluster.reassign(topic, 0, [3], SLOW);
      await produce(topic, "c");
      await resend(cluster.node(3));
      expect(await clients.read(topic)).toEqual(["c", "b"]);
    });

    // Safe. KAFKA-2000: deleting a topic deletes its committed offsets, which would skip records.
    test("skips nothing in a topic that was deleted and created again", async () => {
      const topic = await createTopic("recreated");
      await produce(topic, "old-1", "old-2");
      await consume(topic, topic, "old-2");
      await admin.deleteTopics({ topics: [topic], timeout: 30_000 });
      await eventually(() => createTopic(topic));

      await produce(topic, "a", "b", "c");
      expect(await consume(topic, topic, "c")).toEqual(["a", "b", "c"]);
    });
  });

  describe("with a follower that falls behind", () => {
    async function heal(): Promise<void> {
      await cluster.heal();
      await cluster.waitUntilHealthy(SLOW);
    }
    afterEach(heal);

    /** Makes broker 2 the leader although it is out of sync. Broker 1 then truncates its log. */
    async function failOverUncleanly(topic: string): Promise<void> {
      await cluster.isolate(1);
      await eventually(async () => expect((await cluster.leaderOf(topic)).id).toBe(2));
      await heal();
    }

    /** Writes a tombstone, and rolls segments until the log cleaner has removed it. */
    async function deleteAndCompact(producer: Producer, topic: string, key: string) {
      await producer.send({ topic, messages: [{ key, value: null }] });
      await eventually(async () => {
        await send(producer, topic, "filler");
        expect(await clients.read(topic, "read_uncommitted")).not.toContain(key);
      });
    }

    // Safe. KIP-966: the high watermark does not advance while the ISR is below its minimum.
    test("hides an acknowledged acks=1 record until the ISR has recovered", async () => {
      const topic = await createTopic("below-min-isr", { "min.insync.replicas": 2 });
      const producer = await clients.producer();
      await send(producer, topic, "a");
      await cluster.partitionNetwork([1], [2]);
      await producer.send({ topic, acks: 1, messages: [{ key: "b", value: "b" }] });
      await cluster.waitForIsr(topic, 0, { size: 1, ...SLOW });
      await producer.send({ topic, acks: 1, messages: [{ key: "c", value: "c" }] });
      expect(await clients.read(topic, "read_uncommitted")).toEqual(["a"]);

      await heal();
      await waitForHighWatermark(topic, 3);
      expect(await clients.read(topic)).toEqual(["a", "b", "c"]);
    });

    // https://www.redpanda.com/blog/kafka-log-compaction-bug-fix-streaming: the leader compacts away
    // a tombstone and an abort marker that the follower has not fetched. No election is unclean.
    test("serves deleted and aborted records after a missed compaction", async () => {
      const topic = await createTopic("compacted", {
        "cleanup.policy": "compact",
        "delete.retention.ms": 100,
        "min.cleanable.dirty.ratio": 0,
        "segment.ms": 100,
      });
      const read = async () => (await clients.read(topic)).filter((key) => key !== "filler");
      const plain = await clients.producer();
      const transactional = await clients.producer({ transactionalId: topic });
      await send(plain, topic, "deleted");
      const first = await transactional.transaction();
      await send(first, topic, "aborted");

      await cluster.partitionNetwork([1], [2]);
      await send(plain, topic, "filler");
      await first.abort();
      const second = await transactional.transaction();
      await send(second, topic, "committed");
      await second.commit();
      // Clients cannot see the marker, which outlasts a tombstone by a pass of the cleaner.
      for (let round = 0; round < 3; round += 1) await deleteAndCompact(plain, topic, "deleted");
      expect(await read()).toEqual(["committed"]);

      await heal();
      await cluster.moveLeader(topic, 0, { to: 2, ...SLOW });
      await produce(topic, "filler");
      expect(await read()).toEqual(["deleted", "aborted", "committed"]);
    });

    // KIP-320: a consumer without leader epochs, such as kafkajs, cannot detect a truncation once
    // the log has grown past its position again.
    test("lets a consumer skip the records that replace a truncated tail", async () => {
      const topic = await createTopic("truncated", UNCLEAN);
      await produce(topic, "a");
      await cluster.partitionNetwork([1], [2]);
      await produce(topic, "lost-1", "lost-2");
      const member = await clients.consumer(topic, topic);
      await member.waitFor("lost-2");
      member.consumer.pause([{ topic }]);

      await failOverUncleanly(topic);
      await produce(topic, "skipped-1", "skipped-2", "b");
      member.consumer.resume([{ topic }]);
      await member.waitFor("b");
      await member.stop();
      expect(member.seen).toEqual(["a", "lost-1", "lost-2", "b"]);
      expect(await clients.read(topic)).toEqual(["a", "skipped-1", "skipped-2", "b"]);
    });

    // KIP-664: a transaction that is open in the log but complete at the coordinator holds back the
    // last stable offset. The producer's next marker in that partition decides its outcome.
    test("hangs, then aborts, a committed transaction whose marker was truncated", async () => {
      const topic = await createTopic("hanging", UNCLEAN);
      const first = await (await clients.producer({ transactionalId: topic })).transaction();
      await send(first, topic, "committed");
      await cluster.partitionNetwork([1], [2]);
      await first.commit();
      await waitForHighWatermark(topic, 2);
      expect(await clients.read(topic)).toEqual(["committed"]);
      // The restarted producer gets its epoch only when the coordinator has completed the commit.
      const second = await (await clients.producer({ transactionalId: topic })).transaction();

      await failOverUncleanly(topic);
      await produce(topic, "plain");
      expect(await clients.read(topic, "read_uncommitted")).toEqual(["committed", "plain"]);
      expect(await clients.read(topic)).toEqual([]);

      await send(second, topic, "aborted");
      await second.abort();
      await waitForHighWatermark(topic, 4);
      expect(await clients.read(topic)).toEqual(["plain"]);
    });
  });
});

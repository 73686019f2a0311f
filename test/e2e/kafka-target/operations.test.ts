import { connect } from "node:net";
import { once } from "node:events";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../../src/client/cluster-client.ts";
import { type OwnedCluster, startTarget } from "../../../src/kit/control/client/start-cluster.ts";
import { consolePathOf } from "../../../src/console/api/operations.ts";
import type { Cluster, ClusterNode } from "../../../src/index.ts";
import { portOf } from "../../support/clusters.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { send, sendOnce, valuesIn } from "../kit/kafkajs.ts";
import { FAST_START, VERSIONS } from "./support.ts";

const SLOW = { timeoutMs: 180_000 };

/** Returns the leader that one node reports. kafkajs would ask any broker. */
async function leaderIdAt(node: ClusterNode, topic: string): Promise<number | undefined> {
  const bootstrapServers = [{ host: "127.0.0.1", port: portOf(node) }];
  const client = new ClusterClient({ clientId: "test", bootstrapServers, security: {}, ...SLOW });
  const { topics } = await client.metadata([topic]).finally(() => client.close());
  return topics[0]?.partitions[0]?.leaderId;
}

describe.each(VERSIONS)("Apache Kafka %s", (kafkaVersion) => {
  let owned: OwnedCluster;
  let cluster: Cluster;
  let topicCount = 0;

  beforeAll(async () => {
    owned = await startTarget({ target: "kafka", kafkaVersion, config: FAST_START });
    cluster = owned.cluster;
    return () => cluster.close();
  });

  async function newTopic(options: Parameters<Cluster["createTopic"]>[1] = {}): Promise<string> {
    const topic = `topic-${(topicCount += 1)}`;
    await cluster.waitUntilHealthy(SLOW);
    await cluster.createTopic(topic, { ...options, ...SLOW });
    return topic;
  }

  async function statusOf(topic: string) {
    return (await cluster.status()).partitions.find((each) => each.topic === topic)!;
  }

  async function waitForNewLeader(topic: string, from: number): Promise<void> {
    const { leader } = await cluster.waitForLeaderChange(topic, 0, { from, ...SLOW });
    expect([null, from]).not.toContain(leader);
  }

  test("reports its status, and serves the console", async () => {
    const topic = await newTopic();
    await send(cluster, topic, "a");
    expect(await statusOf(topic)).toMatchObject({ highWatermark: 1, unsyncedBytes: null });
    const { replicas } = await statusOf(topic);
    await expect
      .poll(async () => (await statusOf(topic)).logs, { timeout: SLOW.timeoutMs })
      .toEqual(
        replicas.map((node) => ({ node, logEndOffset: 1, highWatermark: 1, fsyncedOffset: null })),
      );
    expect(await cluster.status()).toMatchObject({ profile: "kafka", problems: [] });
    const describePartition = async () => {
      const response = await fetch(cluster.controlUrl + consolePathOf("partition"), {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ topic, partition: 0 }),
      });
      return response.text();
    };
    const hasOffsets = async () => (await describePartition()).includes('"logEndOffset":1');
    await until(hasOffsets, "the console shows the record", describePartition);
  });

  test("readTopic is complete after a commit and after a kill, and bypasses the proxy", async () => {
    const topic = await newTopic();
    const producer = kafkaClient(...cluster.brokers).producer({ transactionalId: topic });
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    for (const end of ["abort", "commit"] as const) {
      const transaction = await producer.transaction();
      await transaction.send({ topic, messages: [{ value: end }] });
      await transaction[end]();
    }
    const records = [{ partition: 0, offset: 2, key: null, value: "commit", headers: [] }];
    expect(await cluster.readTopic(topic, SLOW)).toEqual(records);
    const leader = await cluster.leaderOf(topic);
    await leader.kill();
    expect(await cluster.readTopic(topic, SLOW)).toEqual(records);
    expect(await cluster.requests({ api: "Fetch", topic })).toEqual([]);
    await leader.start(SLOW);
  });

  test("rejects what needs a Holdfast broker", async () => {
    expect(await owned.target.capabilities()).toEqual([
      "requests",
      "processes",
      "network",
      "admin",
    ]);
    const node = cluster.node(1);
    for (const operation of [
      () => node.powerOff(),
      () => node.skewClock(1),
      () => node.injectDiskFault({ operation: "datasync", fault: { kind: "delay", ms: 1 } }),
      () => cluster.expireProducers("orders"),
      () => cluster.expireTransactionalId("id"),
      () => cluster.expireSessions(),
      () => cluster.injectRequestFault({ api: "Produce", action: "power-off" }),
    ])
      await expect(operation()).rejects.toThrow(`not possible on Apache Kafka ${kafkaVersion}`);
    await expect(node.restart({ config: { listeners: "" } })).rejects.toThrow("set by the cluster");
    expect(node.state).toBe("running");
  });

  test("moves leaders and coordinators, and changes topics", async () => {
    const topic = await newTopic({ replicationFactor: 2 });
    const { leader, replicas } = await statusOf(topic);
    const moved = await cluster.moveLeader(topic);
    expect([moved.id === leader, await leaderIdAt(moved, topic)]).toEqual([false, moved.id]);
    const coordinator = await cluster.coordinatorOf({ group: "g" });
    expect((await cluster.moveCoordinator({ group: "g" })).id).not.toBe(coordinator.id);
    const others = [[1, 2, 3].find((id) => !replicas.includes(id))!, moved.id];
    await cluster.reassign(topic, 0, others, SLOW);
    expect((await statusOf(topic)).replicas).toEqual(others);
    expect(await cluster.addPartitions(topic)).toBe(2);
    await cluster.configureTopic(topic, { "retention.ms": "-1" });
    expect(await cluster.configureTopic(topic, { "retention.ms": null })).toEqual({
      "retention.ms": "-1",
    });
  });

  test("makes a group rebalance, and expires a member", async () => {
    const topic = await newTopic();
    const consumer = kafkaClient(...cluster.brokers).consumer({
      groupId: "readers",
      maxWaitTimeInMs: 100,
      heartbeatInterval: 200,
    });
    onTestFinished(() => consumer.disconnect());
    let joinCount = 0;
    consumer.on(consumer.events.GROUP_JOIN, () => (joinCount += 1));
    await consumer.subscribe({ topic });
    await consumer.run({ eachMessage: () => Promise.resolve() });
    await until(() => joinCount === 1, "the consumer has joined");
    await cluster.rebalance("readers", SLOW);
    await until(() => joinCount > 1, "the consumer has joined again");
    const session = await owned.target.open({ scenario: null, apis: ["Heartbeat"] });
    onTestFinished(() => session.close());
    const heartbeat = await session.next({ apis: ["Heartbeat"], ...SLOW });
    expect(await session.expire("expire-member", heartbeat!)).toBe(true);
  });

  test("lets a transaction time out under its commit", async () => {
    const topic = await newTopic();
    const producer = kafkaClient(...cluster.brokers).producer({ transactionalId: "payments" });
    onTestFinished(() => producer.disconnect());
    await producer.connect();
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: [{ value: "a" }] });
    const session = await owned.target.open({ scenario: null, apis: ["EndTxn"] });
    const outcome = transaction.commit().then(
      () => "committed",
      () => "failed",
    );
    const commit = await session.next({ apis: ["EndTxn"], ...SLOW });
    expect(await session.expire("expire-transaction", commit!)).toBe(true);
    await session.close();
    expect(await outcome).toBe("failed");
  });

  test("makes a broker report stale metadata", async () => {
    const topic = await newTopic();
    const leader = await cluster.leaderOf(topic);
    const session = await owned.target.open({ scenario: null, apis: [] });
    await session.lagMetadata([leader.id]);
    const successor = await cluster.moveLeader(topic);
    expect(await leaderIdAt(leader, topic)).toBe(leader.id);
    await session.close();
    expect(await leaderIdAt(leader, topic)).toBe(successor.id);
  });

  test("kills the leader after a response, and refuses connections until it starts", async () => {
    const topic = await newTopic();
    const leader = await cluster.leaderOf(topic);
    const fault = await cluster.injectRequestFault({
      api: "Produce",
      topic,
      action: "kill",
      times: 1,
    });
    await sendOnce(leader, topic, "a");
    await fault.waitForHit();
    expect(leader.state).toBe("killed");
    await expect(once(connect(portOf(leader), "127.0.0.1"), "connect")).rejects.toThrow(
      "ECONNREFUSED",
    );
    await leader.start(SLOW);
    expect(await valuesIn(cluster, topic)).toEqual(["a"]);
  });

  test("replaces an isolated controller, and a paused leader", async () => {
    const topic = await newTopic();
    const controller = await cluster.controller();
    await cluster.moveLeader(topic, 0, { to: controller });
    await cluster.isolate(controller);
    await waitForNewLeader(topic, controller.id);
    expect((await cluster.controller(SLOW)).id).not.toBe(controller.id);
    await cluster.heal();
    await cluster.waitUntilHealthy(SLOW);
    const leader = await cluster.leaderOf(topic);
    await leader.pause();
    await waitForNewLeader(topic, leader.id);
    await leader.resume();
  });

  test("stops a node cleanly, and starts it at another address", async () => {
    const topic = await newTopic();
    const node = cluster.node(2);
    const { address } = node;
    await node.stop();
    expect(node.state).toBe("stopped");
    await node.changeAddress(SLOW);
    expect(node.address).not.toBe(address);
    await cluster.waitUntilHealthy(SLOW);
    await cluster.moveLeader(topic, 0, { to: node });
    await sendOnce(cluster.node(1), topic, "a");
  });

  test("loses no record when a disk is wiped, by its own audit", async () => {
    const topic = await newTopic();
    await send(cluster, topic, "a");
    const node = await cluster.leaderOf(topic);
    await node.wipeDisk();
    await node.start(SLOW);
    await cluster.waitUntilHealthy(SLOW);
    await cluster.moveLeader(topic, 0, { to: node });
    expect(await valuesIn(cluster, topic)).toEqual(["a"]);
    const { findings } = await cluster.audit(SLOW);
    expect(findings.filter(({ severity }) => severity === "error")).toEqual([]);
  });

  test("elects a replica outside the ISR", async () => {
    const topic = await newTopic({ replicas: [3, 1], config: { "min.insync.replicas": 1 } });
    const leader = cluster.node(3);
    const follower = cluster.node(1);
    await follower.stop();
    expect(await cluster.waitForIsr(topic, 0, { size: 1 })).toMatchObject({ leader: 3, isr: [3] });
    await leader.kill();
    await follower.start(SLOW);
    const offline = await cluster.waitForLeaderChange(topic, 0, { from: leader, ...SLOW });
    expect(offline.leader).toBeNull();
    expect((await cluster.electUnclean(topic, 0, SLOW)).id).toBe(follower.id);
  });
});

import { readdirSync } from "node:fs";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { requestMetadata } from "../../../src/client/cluster-client.ts";
import {
  type Cluster,
  type ClusterNode,
  type DiskFaultRule,
  type Fault,
  startCluster,
} from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { request } from "../../compat/transactions/requests.ts";
import { isAlive } from "../../support/child-processes.ts";
import { disconnectConsumer, kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import {
  brokersAt,
  FAST_FAILOVER,
  partitionAt,
  send,
  sendOnce,
  valuesIn,
  withAdmin,
} from "./kafkajs.ts";

// Each operation on one shared cluster, with kafkajs as the observer.

const DAY_MS = 86_400_000;

let cluster: Cluster;
const faults: Fault[] = [];

beforeAll(async () => {
  cluster = await startCluster({
    profile: "durable",
    config: FAST_FAILOVER,
    topics: { orders: { partitions: 2 } },
  });
});
afterEach(async () => {
  for (const fault of faults.splice(0)) await fault.remove();
  await cluster.heal();
  for (const node of cluster.nodes) if (node.state === "paused") await node.resume();
  await cluster.start();
  await cluster.waitUntilHealthy();
});
afterAll(() => cluster.close());

/** Creates a topic whose leader is not the active controller, whose failover would only take time. */
async function topicWithLeader(topic: string, config = {}) {
  await cluster.createTopic(topic, { config });
  const controller = await cluster.controller();
  const [leader, follower] = cluster.nodes.filter((node) => node !== controller);
  await cluster.moveLeader(topic, 0, { to: leader });
  return { leader: leader!, follower: follower!, controller };
}

/** Injects a disk fault that ends with the test, even if the test fails. */
async function injectForTest(node: ClusterNode, rule: DiskFaultRule): Promise<Fault> {
  const fault = await node.injectDiskFault(rule);
  faults.push(fault);
  return fault;
}

async function leadersAt(nodes: readonly ClusterNode[], topic: string): Promise<number[]> {
  return Promise.all(nodes.map(async (node) => (await partitionAt(node, topic)).leader));
}

describe("topics and groups", () => {
  test("createTopic resolves when every broker knows the leaders", async () => {
    await cluster.createTopic("created", { partitions: 4, replicationFactor: 2 });
    for (const node of cluster.nodes) {
      const { topics } = await withAdmin(node, (admin) => admin.fetchTopicMetadata());
      const { partitions } = topics.find(({ name }) => name === "created")!;
      expect(partitions.map(({ isr }) => isr.length)).toEqual([2, 2, 2, 2]);
    }
  });

  test("status reports what a producer has written", async () => {
    await send(cluster, "orders", "a");
    const { partitions, problems, controller } = await cluster.status();
    expect(partitions.find(({ topic }) => topic === "orders")).toMatchObject({
      leader: (await partitionAt(cluster.node(1), "orders")).leader,
      highWatermark: 1,
      unsyncedBytes: 0,
    });
    expect(problems).toEqual([]);
    expect(controller).toBe((await cluster.controller()).id);
  });

  test("moveLeader moves the leadership to the new preferred replica", async () => {
    await cluster.createTopic("moved");
    const before = await cluster.leaderOf("moved");
    const after = await cluster.moveLeader("moved");
    expect(after).not.toBe(before);
    expect(await leadersAt(cluster.nodes, "moved")).toEqual([after.id, after.id, after.id]);
    expect((await partitionAt(before, "moved")).replicas[0]).toBe(after.id);
    expect(await cluster.moveLeader("moved", 0, { to: before })).toBe(before);
  });

  test("a consumer rejoins after rebalance, and follows its coordinator when that moves", async () => {
    const group = "billing";
    const first = await cluster.coordinatorOf({ group });
    await cluster.createTopic("consumed");
    const consumer = kafkaClient(...cluster.brokers).consumer({
      groupId: group,
      heartbeatInterval: 100,
      maxWaitTimeInMs: 100,
    });
    onTestFinished(() => disconnectConsumer(consumer));
    const seen = { joinCount: 0, heartbeatTargets: [] as string[] };
    consumer.on(consumer.events.GROUP_JOIN, () => (seen.joinCount += 1));
    consumer.on(consumer.events.REQUEST, ({ payload: { apiName, broker } }) => {
      if (apiName === "Heartbeat") seen.heartbeatTargets.push(broker);
    });
    await consumer.subscribe({ topic: "consumed" });
    await consumer.run({ eachMessage: () => Promise.resolve() });
    await until(() => seen.heartbeatTargets.at(-1) === first.address, "the consumer has joined");

    const { joinCount } = seen;
    await cluster.rebalance(group);
    await until(() => seen.joinCount > joinCount, "the consumer has rejoined");
    expect((await consumer.describeGroup()).members).toMatchObject([{ clientId: "test" }]);

    const second = await cluster.moveCoordinator({ group });
    expect(second).not.toBe(first);
    expect(await cluster.coordinatorOf({ group })).toBe(second);
    await until(() => seen.heartbeatTargets.at(-1) === second.address, "the consumer has followed");
  });

  test("a share partition's coordinator is the one that FindCoordinator names, also after a move", async () => {
    await cluster.createTopic("jobs", { partitions: 4 });
    const key = { group: "workers", topic: "jobs", partition: 0 };
    await expect(cluster.coordinatorOf({ ...key, timeoutMs: 1 })).rejects.toThrow(
      "until a share consumer has joined",
    );
    await expect(cluster.coordinatorOf({ ...key, partition: 4 })).rejects.toMatchObject({
      code: "NOT_FOUND",
    });
    const broker = cluster.node(1);
    const { topics } = await requestMetadata((...call) => request(broker, ...call), ["jobs"]);
    // The first lookup creates __share_group_state.
    const lookUp = async (partition: number) => {
      const coordinatorKeys = [`workers:${topics[0]!.topicId}:${partition}`];
      const body = { key: "", keyType: 2, coordinatorKeys };
      return (await request(broker, APIS.findCoordinator, 6, body)).coordinators[0]!.nodeId;
    };
    await until(async () => (await lookUp(0)) > 0, "the share coordinator exists");

    for (const partition of [0, 1, 2, 3])
      expect((await cluster.coordinatorOf({ ...key, partition })).id).toBe(await lookUp(partition));
    const before = await cluster.coordinatorOf(key);
    const after = await cluster.moveCoordinator(key);
    expect(after).not.toBe(before);
    expect(await lookUp(0)).toBe(after.id);
  });
});

describe("processes", () => {
  test("kill fails a partition over, and start resolves when the node serves", async () => {
    const { leader, follower, controller } = await topicWithLeader("killed");
    await send(cluster, "killed", "before");
    const { pid } = leader;
    await leader.kill();
    expect([leader.state, isAlive(pid)]).toEqual(["killed", false]);
    const { id } = await cluster.leaderOf("killed");
    expect(id).not.toBe(leader.id);
    expect(await leadersAt([follower, controller], "killed")).toEqual([id, id]);
    await expect(cluster.waitUntilHealthy({ timeoutMs: 0 })).rejects.toMatchObject({
      code: "TIMEOUT",
      message: expect.stringContaining(`Node ${leader.id} was killed.`) as unknown,
    });
    for (const action of ["kill", "stop", "pause", "resume"] as const) {
      await expect(leader[action]()).rejects.toMatchObject({
        code: "INVALID_STATE",
        message: `Cannot ${action} node ${leader.id}: its state is killed. Start it first.`,
      });
    }

    await leader.start();
    for (const node of cluster.nodes) expect(await brokersAt(node)).toEqual([1, 2, 3]);
    await cluster.waitUntilHealthy();
    expect((await partitionAt(leader, "killed")).isr).toHaveLength(3);
    expect(await valuesIn(cluster, "killed")).toEqual(["before"]);
  });

  test("a paused leader is replaced, and faults can be injected meanwhile", async () => {
    const { leader, follower } = await topicWithLeader("paused");
    const { pid } = leader;
    await leader.pause();
    await cluster.isolate(leader);
    await cluster.heal();
    expect(await cluster.leaderOf("paused")).not.toBe(leader);
    expect((await partitionAt(follower, "paused")).isr).not.toContain(leader.id);
    await leader.resume();
    await cluster.waitUntilHealthy();
    expect([leader.state, leader.pid]).toEqual(["running", pid]);
    expect((await partitionAt(follower, "paused")).isr).toContain(leader.id);
  });

  test("stop hands over the leadership, and restart applies a new config", async () => {
    const { leader, follower } = await topicWithLeader("stopped");
    await leader.stop();
    expect(leader.state).toBe("stopped");
    expect(await leader.logs()).toContain("Shutdown complete");
    expect(await cluster.leaderOf("stopped")).not.toBe(leader);
    await leader.start();

    await follower.restart({ config: { "num.partitions": 7 } });
    const { resources } = await withAdmin(follower, (admin) =>
      admin.describeConfigs({
        includeSynonyms: false,
        resources: [{ type: 4, name: String(follower.id), configNames: ["num.partitions"] }],
      }),
    );
    expect(resources[0]!.configEntries).toMatchObject([{ configValue: "7" }]);
    await follower.restart({ config: { "num.partitions": 1 } });
  });

  test("a node with a wiped disk copies the records again", async () => {
    const { leader } = await topicWithLeader("wiped");
    await send(cluster, "wiped", "kept");
    await leader.wipeDisk();
    expect(readdirSync(leader.dataDir)).toEqual([]);
    await leader.start();
    await cluster.waitUntilHealthy();
    await cluster.moveLeader("wiped", 0, { to: leader });
    expect(await valuesIn(cluster, "wiped")).toEqual(["kept"]);
  });

  test("an unreplicated partition starts empty after a wipe, and the audit reports the loss", async () => {
    const topic = "unreplicated";
    await using own = await startCluster({
      profile: "durable",
      topics: { [topic]: { replicationFactor: 1 } },
    });
    await send(own, topic, "lost");
    const leader = own.node((await partitionAt(own.node(1), topic)).leader);
    await leader.wipeDisk();
    await leader.start();
    await send(own, topic, "new");
    expect(await valuesIn(own, topic)).toEqual(["new"]);
    const { findings } = await own.audit();
    expect(findings).toMatchObject([
      { kind: "lost", count: 1, causeCode: "only-in-sync-replica-failed" },
    ]);
  });

  test("the start of a wiped node waits until the quorum can lose another", async () => {
    await cluster.node(2).wipeDisk();
    await cluster.node(2).start();
    await cluster.node(1).kill();
    await cluster.createTopic("after-wipe");
  });

  test("mutations take effect in order, and one that waits for a quorum blocks none", async () => {
    const one = cluster.node(1);
    const two = cluster.node(2);
    const three = cluster.node(3);
    await Promise.all([two.kill(), two.start({ wait: false }), cluster.powerOff()]);
    expect(cluster.nodes.map(({ state }) => state)).toEqual(Array(3).fill("powered-off"));
    await expect(one.start({ timeoutMs: 0 })).rejects.toThrow(
      "an election needs 2 of the nodes 1, 2, 3",
    );
    await Promise.all([one.start(), two.start()]);
    expect([one.state, two.state, three.state]).toEqual(["running", "running", "powered-off"]);
    await cluster.createTopic("two-nodes");
    await send(cluster, "two-nodes", "a");
  });

  test("a node that waits for a quorum stops cleanly", async () => {
    const node = cluster.node(1);
    await cluster.kill();
    // This fault only reports that the broker has begun to start.
    const probe = await injectForTest(node, {
      fault: { kind: "delay", ms: 1 },
      path: "__cluster_metadata-0/*",
    });
    await node.start({ wait: false });
    await probe.waitForHit();
    await probe.remove();
    await node.stop();
    expect(node.state).toBe("stopped");
  });

  test("only fsynced records survive a power loss, and all survive SIGKILL", async () => {
    await cluster.createTopic("flushed");
    await cluster.createTopic("unflushed", { config: { "flush.messages": "9223372036854775807" } });
    await send(cluster, "flushed", "a");
    await send(cluster, "unflushed", "a");
    for (const { pid } of cluster.nodes) process.kill(pid, "SIGKILL");
    await cluster.start();
    await cluster.waitUntilHealthy();
    expect(await valuesIn(cluster, "unflushed")).toEqual(["a"]);

    await send(cluster, "unflushed", "b");
    await cluster.node(1).pause();
    await cluster.node(2).kill();
    await cluster.powerOff();
    await cluster.start();
    await cluster.waitUntilHealthy();
    expect(await valuesIn(cluster, "unflushed")).not.toContain("b");
    expect(await valuesIn(cluster, "flushed")).toEqual(["a"]);
  });
});

describe("network", () => {
  test("an isolated leader acknowledges nothing, and clients still reach it", async () => {
    const { leader, follower } = await topicWithLeader("isolated");
    await cluster.isolate(leader);
    await expect(sendOnce(leader, "isolated", "lost", 200)).rejects.toMatchObject({
      name: expect.not.stringContaining("Connection") as unknown,
    });
    await until(async () => (await cluster.leaderOf("isolated")) !== leader, "a new leader");
    await sendOnce(follower, "isolated", "kept");
    await cluster.heal();
    await cluster.waitUntilHealthy();
    expect(await valuesIn(cluster, "isolated")).toEqual(["kept"]);
  });

  test("blockLink stops replication to one follower until heal", async () => {
    const { leader, follower } = await topicWithLeader("blocked", { "min.insync.replicas": 3 });
    await cluster.blockLink({ from: leader, to: follower });
    expect((await cluster.status()).links).toMatchObject([{ from: leader.id, to: follower.id }]);
    await expect(sendOnce(leader, "blocked", "late", 300)).rejects.toThrow();
    await until(async () => {
      const { isr } = await partitionAt(leader, "blocked");
      return isr.length === 2 && !isr.includes(follower.id);
    }, "only that follower has left the ISR");
    await cluster.heal();
    await cluster.waitUntilHealthy();
    await send(cluster, "blocked", "prompt");
    expect(await valuesIn(cluster, "blocked")).toEqual(["late", "prompt"]);
  });

  test("a partition outlasts a restart of every node", async () => {
    await cluster.kill();
    await cluster.partitionNetwork([1], [2, 3]);
    const isolatedStart = cluster.node(1).start();
    await Promise.all([cluster.node(2).start(), cluster.node(3).start()]);
    expect(cluster.node(1).state).toBe("starting");
    expect((await cluster.status()).links).toHaveLength(4);
    await cluster.heal();
    await isolatedStart;
    expect(await brokersAt(cluster.node(2))).toEqual([1, 2, 3]);
  });

  test("degrade delays replication, and heal removes the delay", async () => {
    const { leader, follower } = await topicWithLeader("slow", { "min.insync.replicas": 3 });
    await cluster.degrade({ from: leader, to: follower, latencyMs: 60_000 });
    await expect(sendOnce(leader, "slow", "late", 300)).rejects.toThrow();
    await cluster.heal();
    await cluster.waitUntilHealthy();
    await send(cluster, "slow", "prompt");
    expect(await valuesIn(cluster, "slow")).toEqual(["late", "prompt"]);
  });
});

describe("disk and clock", () => {
  test("a disk fault counts its calls, whatever other faults are added", async () => {
    await cluster.createTopic("disk", {
      replicationFactor: 1,
      config: { "min.insync.replicas": 1 },
    });
    const node = await cluster.leaderOf("disk");
    await sendOnce(node, "disk", "a");
    const slow = await injectForTest(node, {
      fault: { kind: "delay", ms: 1 },
      operation: "writev",
      path: "disk-0/*.log",
      times: 1,
    });
    await sendOnce(node, "disk", "b");
    await slow.waitForHit();
    const unused = await injectForTest(node, { fault: { kind: "error" }, path: "no-such-file" });
    await sendOnce(node, "disk", "c");
    expect([await slow.hits(), await unused.hits()]).toEqual([1, 0]);
    await Promise.all([slow.remove(), unused.remove()]);
    await expect(unused.waitForHit()).rejects.toMatchObject({ code: "INVALID_STATE" });

    // A fault that is injected while the node is down is in force when it serves again.
    await node.stop();
    const full = await injectForTest(node, {
      fault: { kind: "error", code: "ENOSPC" },
      operation: "writev",
      path: "disk-0/*.log",
      sticky: true,
    });
    await node.start();
    await expect(sendOnce(node, "disk", "rejected")).rejects.toThrow();
    expect(await full.hits()).toBeGreaterThan(0);
    await full.remove();
    await send(cluster, "disk", "d");
    expect(await valuesIn(cluster, "disk")).toEqual(["a", "b", "c", "d"]);
  });

  test("skewClock changes the timestamps that a leader assigns", async () => {
    const { leader } = await topicWithLeader("time", { "message.timestamp.type": "LogAppendTime" });
    await sendOnce(leader, "time", "today");
    await leader.skewClock(2 * DAY_MS);
    await sendOnce(leader, "time", "in two days");
    await leader.skewClock(0);
    const offsets = await withAdmin(leader, (admin) =>
      admin.fetchTopicOffsetsByTimestamp("time", Date.now() + DAY_MS),
    );
    expect(offsets).toEqual([{ partition: 0, offset: "1" }]);
  });
});

describe("bad input changes nothing", () => {
  test.each<[string, () => Promise<unknown>, string]>([
    ["NOT_FOUND", () => cluster.isolate(9), "Unknown node 9; the nodes are 1, 2, 3"],
    ["NOT_FOUND", () => cluster.partitionNetwork([1], [2, 9]), "Unknown node 9"],
    ["NOT_FOUND", () => cluster.leaderOf("oders"), 'Unknown topic "oders"; the topics are'],
    ["NOT_FOUND", () => cluster.moveLeader("orders", 2), "orders has partitions 0 to 1"],
    ["NOT_FOUND", () => cluster.rebalance("idle"), 'group "idle": it has no members'],
    ["NOT_FOUND", () => cluster.advertise({ 1: "a:1", 9: "b:2" }), "Unknown node 9"],
    ["INVALID_CONFIG", () => cluster.advertise({ 1: "a:1", 2: "b:99999" }), "b:99999"],
    ["INVALID_ARGUMENT", () => cluster.partitionNetwork([1], [1, 2]), "more than one group"],
    ["INVALID_ARGUMENT", () => cluster.degrade({ from: 1, to: 1, latencyMs: 5 }), "different"],
    ["INVALID_ARGUMENT", () => cluster.createTopic("a b"), 'Cannot create topic "a b"'],
    ["INVALID_ARGUMENT", () => cluster.createTopic("t", { replicationFactor: 4 }), "4"],
    ["INVALID_CONFIG", () => cluster.createTopic("t", { config: { flush: 1 } }), "flush"],
    ["INVALID_ARGUMENT", () => cluster.createTopic("t", 3 as never), "options, but got 3"],
    ["INVALID_ARGUMENT", () => cluster.moveLeader("orders", 0, 2 as never), "options, but got 2"],
    ["INVALID_ARGUMENT", () => cluster.kill(...([1] as unknown as [])), "use node.kill()"],
    ["INVALID_ARGUMENT", () => cluster.powerOff(...([1] as unknown as [])), "use node.powerOff()"],
    ["INVALID_ARGUMENT", () => cluster.node(1).skewClock(9e15), "skewClock: ms"],
    ["INVALID_STATE", () => cluster.createTopic("orders"), "already exists"],
    ["INVALID_STATE", () => cluster.node(1).start({ config: {} }), "Restart it"],
    [
      "INVALID_CONFIG",
      () => cluster.node(1).restart({ config: { "num.partitions": "many" } }),
      "num.partitions=many",
    ],
    [
      "INVALID_ARGUMENT",
      () => cluster.node(1).injectDiskFault({ fault: { kind: "error" }, sticky: true, times: 2 }),
      "sticky and times are mutually exclusive",
    ],
  ])("%s: $2", async (code, call, text) => {
    const { nodes } = await cluster.status();
    await expect(call()).rejects.toMatchObject({
      name: "ClusterError",
      code,
      message: expect.stringContaining(text) as unknown,
    });
    expect(await cluster.status()).toMatchObject({ nodes, links: [], faults: [] });
  });
});

import { describe, expect, test, vi } from "vitest";
import { DiskError } from "../../../src/base/disk.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import type { AlterIsr } from "../../../src/replica/partition/isr-changes.ts";
import { ReplicaManager, SINGLE_NODE } from "../../../src/replica/manager.ts";
import { settle } from "../../support/manual-clock.ts";
import {
  assignmentOf,
  batch,
  LOG_CONFIG,
  Node,
  OTHER_TOPIC_ID,
  stateOf,
  TOPIC_ID,
} from "./support.ts";

describe("ReplicaManager", () => {
  test("finds a leader partition by name and by id", async () => {
    const node = new Node();
    const partition = await node.lead();
    expect(node.replicas.partition("t", 0)).toBe(partition);
    expect(node.replicas.partitionById(TOPIC_ID, 0)).toBe(partition);
    expect(node.replicas.topicName(TOPIC_ID)).toBe("t");
    expect(node.replicas.find(node.replicas.topicByName("t"), 0, false)).toBe(partition);
  });

  test("returns the unknown-topic error that matches a lookup by name or by id", async () => {
    const node = new Node();
    await node.lead();
    const { replicas } = node;
    expect(replicas.find(replicas.topicByName("u"), 0, false)).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    expect(replicas.find(replicas.topicById(OTHER_TOPIC_ID), 0, true)).toBe("UNKNOWN_TOPIC_ID");
    expect(replicas.find(replicas.topicById(TOPIC_ID), 9, true)).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    expect(replicas.find(replicas.topicById(TOPIC_ID), -1, true)).toBe(
      "UNKNOWN_TOPIC_OR_PARTITION",
    );
  });

  test.each([
    ["the topic", null],
    ["the leader epoch", { leaderEpoch: 3, replicas: [1, 2] }],
    ["the follower", { leaderEpoch: 4, replicas: [1] }],
  ])("wakes a follower's waiting session when it learns of %s", async (_, before) => {
    const node = new Node();
    if (before !== null) await node.lead(before);
    const follower = { brokerId: 2, brokerEpoch: 20 };
    const expected = { topicId: TOPIC_ID, partitionIndex: 0, leaderEpoch: 4 };
    expect(node.replicas.replicationSource(follower, expected)).toBeUndefined();
    const wake = vi.fn();
    const cancelled = vi.fn();
    node.replicas.waitForLeadership(expected, wake);
    node.replicas.waitForLeadership(expected, cancelled)();
    const partition = await node.lead({ leaderEpoch: 4, replicas: [1, 2] });
    expect(node.replicas.replicationSource(follower, expected)).toBe(partition);
    await node.lead({ leaderEpoch: 5, replicas: [1, 2] });
    expect(wake).toHaveBeenCalledOnce();
    expect(cancelled).not.toHaveBeenCalled();
  });

  test("applies a new epoch and config to an existing leader, keeping its log", async () => {
    const node = new Node();
    const partition = await node.lead({ leaderEpoch: 3 });
    const config = { ...LOG_CONFIG, maxMessageBytes: 77 };
    expect(await node.lead({ leaderEpoch: 4, config })).toBe(partition);
    expect(partition.leaderEpoch).toBe(4);
    expect(partition.maxMessageBytes).toBe(77);
    expect(node.log().config).toBe(config);
  });

  test.each([
    [
      { isr: [1, 2], minInsyncReplicas: 3 },
      { isr: [1], minInsyncReplicas: 2 },
    ],
    [
      { isr: [1], minInsyncReplicas: 2 },
      { isr: [1, 2], minInsyncReplicas: 3 },
    ],
  ])("commits nothing when one update changes %j to %j", async (before, after) => {
    const node = new Node();
    const replicas = [1, 2, 3];
    const partition = await node.lead({ replicas, ...before });
    const session = partition.openSession(
      { brokerId: 2, brokerEpoch: 20 },
      { fetchOffset: 0, lastFetchedEpoch: -1, logStartOffset: 0, leaderEpoch: 3 },
      { onUpdate: vi.fn(), onEnd: vi.fn() },
    );
    if ("kind" in session) throw new Error(`Expected a session, got ${session.kind}`);
    partition.append(batch(1), { requiredAcks: 1, origin: "client" });
    node.log().makeSafe();
    session.reportProgress(1, 1);

    await node.lead({ replicas, ...after, partitionEpoch: 1 });
    expect(partition.highWatermark).toBe(0);
    node.replicas.updateConfig("t", assignmentOf({ minInsyncReplicas: after.isr.length }));
    expect(partition.highWatermark).toBe(1);
  });

  test("applies a topic config change to all its partitions", async () => {
    const node = new Node();
    const first = await node.lead();
    const second = await node.lead({ partitionIndex: 1 });
    node.replicas.updateConfig(
      "t",
      assignmentOf({ config: { ...LOG_CONFIG, maxMessageBytes: 99 } }),
    );
    node.replicas.updateConfig("unknown", assignmentOf());
    expect([first.maxMessageBytes, second.maxMessageBytes]).toEqual([99, 99]);
  });

  test("removes a partition synchronously, fails its waiters and deletes its log", async () => {
    const node = new Node();
    const partition = await node.lead();
    const { acked } = partition.appendAsLeader(batch(), { requiredAcks: -1, origin: "client" });
    const removed = node.replicas.remove("t", 0);
    expect(node.replicas.partition("t", 0)).toBeUndefined();
    expect(node.replicas.topicByName("t")).toBeUndefined();
    expect(await stateOf(acked)).toBe("NOT_LEADER_OR_FOLLOWER");
    await removed;
    expect(node.logs.deleted).toEqual(["t-0"]);
  });

  test("distinguishes partitions led elsewhere from unknown partitions", () => {
    const { replicas } = new Node();
    const topic = { name: "t", topicId: TOPIC_ID, partitions: [{}, {}] };
    replicas.setClusterTopics({
      topicsByName: new Map([["t", topic]]),
      topicsById: new Map([[TOPIC_ID, topic]]),
    });
    for (const isById of [true, false]) {
      const found = isById ? replicas.topicById(TOPIC_ID) : replicas.topicByName("t");
      expect(replicas.find(found, 1, isById)).toBe("NOT_LEADER_OR_FOLLOWER");
      expect(replicas.find(found, 2, isById)).toBe("UNKNOWN_TOPIC_OR_PARTITION");
      expect(replicas.find(found, -1, isById)).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    }
    expect(replicas.topicName(TOPIC_ID)).toBe("t");
    expect(replicas.topicById(OTHER_TOPIC_ID)).toBeUndefined();
    expect([...replicas.topics]).toEqual([]);
  });

  test("fails waiters on losing leadership, and reuses the log on regaining it", async () => {
    const node = new Node();
    const first = await node.lead({ leaderEpoch: 3 });
    const { acked } = first.appendAsLeader(batch(), { requiredAcks: -1, origin: "client" });
    const resigned = node.replicas.becomeFollower({
      ...assignmentOf({ leaderEpoch: 9 }),
      leaderId: -1,
      isInSync: true,
    });
    expect(first.isLeader).toBe(false);
    expect(await stateOf(acked)).toBe("NOT_LEADER_OR_FOLLOWER");
    await resigned;
    expect(node.logs.deleted).toEqual([]);
    const second = await node.lead({ leaderEpoch: 5 });
    expect(second).not.toBe(first);
    expect(first.notServingError).toBe("NOT_LEADER_OR_FOLLOWER");
    // The new LeaderPartition owns the records and receives the log's advances.
    expect(second.logEndOffset).toBe(1);
    node.log().makeSafe();
    expect(second.highWatermark).toBe(1);
  });

  test("resigns without error when leadership moves during shutdown", async () => {
    const node = new Node();
    const partition = await node.lead();
    await node.replicas.close();
    await node.replicas.becomeFollower({
      ...assignmentOf({ leaderEpoch: 9 }),
      leaderId: -1,
      isInSync: true,
    });
    expect(partition.isLeader).toBe(false);
  });

  test("applies a resignation after a concurrent log opening has finished", async () => {
    const node = new Node();
    let open = (): void => undefined;
    node.logs.gate = new Promise((resolve) => (open = resolve));
    const led = node.lead();
    const resigned = node.replicas.becomeFollower({
      ...assignmentOf({ leaderEpoch: 9 }),
      leaderId: -1,
      isInSync: true,
    });
    open();
    const partition = await led;
    await resigned;
    expect(partition.isLeader).toBe(false);
    expect(node.replicas.partition("t", 0)).toBeUndefined();
  });

  test("does not follow while the disk is full, so that the replica does not look in sync", async () => {
    const { clock, logs } = new Node();
    const receivers = { follow: vi.fn(), unfollow: vi.fn() };
    const dependencies = { clock, logs, logger: SILENT_LOGGER, nodeId: 1 };
    const replicas = new ReplicaManager({
      ...dependencies,
      replication: { ...SINGLE_NODE, receivers },
    });
    await replicas.becomeLeader(assignmentOf({ replicas: [1, 2] }));
    logs.log("t", 0).fail("ENOSPC");
    const following = { ...assignmentOf({ leaderEpoch: 4 }), leaderId: 2, isInSync: false };
    await replicas.becomeFollower(following);
    expect(receivers.follow).not.toHaveBeenCalled();
    logs.log("t", 0).recover();
    expect(receivers.follow).toHaveBeenCalledOnce();
  });

  test("follows again after a log directory move, so that the leader learns the new directory", async () => {
    const { clock, logs } = new Node();
    const receivers = { follow: vi.fn(), unfollow: vi.fn() };
    const dependencies = { clock, logs, logger: SILENT_LOGGER, nodeId: 1 };
    const replicas = new ReplicaManager({
      ...dependencies,
      replication: { ...SINGLE_NODE, receivers },
    });
    await replicas.becomeFollower({ ...assignmentOf(), leaderId: 2, isInSync: true });
    const replica = replicas.replica(TOPIC_ID, 0)!;
    await replicas.replaceLog(replica, () => Promise.resolve(logs.log("t", 0)));
    expect(receivers.follow.mock.calls).toEqual([
      [2, replica],
      [2, replica],
    ]);
  });

  test("delays an ISR expansion until the lease is renewed, without blocking acks", async () => {
    const { clock, logs } = new Node();
    let holdsLease = false;
    const alterIsr = vi.fn<AlterIsr>(() => Promise.resolve([null]));
    const brokers = { brokerEpoch: (id: number) => 10 * id, isActive: () => true };
    const replication = { ...SINGLE_NODE, alterIsr, brokers, holdsLease: () => holdsLease };
    const dependencies = { clock, logs, logger: SILENT_LOGGER, nodeId: 1 };
    const replicas = new ReplicaManager({ ...dependencies, replication });
    const partition = await replicas.becomeLeader(assignmentOf({ replicas: [1, 2] }));
    const position = { fetchOffset: 0, lastFetchedEpoch: -1, logStartOffset: 0, leaderEpoch: 3 };
    const watcher = { onUpdate: vi.fn(), onEnd: vi.fn() };
    const session = partition.openSession({ brokerId: 2, brokerEpoch: 20 }, position, watcher);
    if ("kind" in session) throw new Error(`Expected a session, got ${session.kind}`);
    session.reportProgress(0, 0);
    await settle();
    const { acked } = partition.appendAsLeader(batch(), { requiredAcks: 1, origin: "client" });
    logs.log("t", 0).makeSafe();
    expect(await stateOf(acked)).toBe("resolved");
    session.reportProgress(1, 1);
    await settle();
    expect(alterIsr).not.toHaveBeenCalled();
    holdsLease = true;
    replicas.onLeaseRenewed();
    await settle();
    expect(alterIsr).toHaveBeenCalledOnce();
  });

  test("resumes a leader that lost replicated records only in the next leader epoch", async () => {
    const node = new Node();
    const replicated = { replicas: [1, 2], isr: [1] };
    const before = await node.lead({ leaderEpoch: 3, ...replicated });
    before.append(batch(), { requiredAcks: 1, origin: "client" });
    node.log().fail("ENOSPC");
    node.log().recover();
    expect(await node.lead({ leaderEpoch: 3, partitionEpoch: 9, ...replicated })).toBe(before);
    expect(before.notServingError).toBe("NOT_LEADER_OR_FOLLOWER");
    const after = await node.lead({ leaderEpoch: 4, ...replicated });
    expect(after.isServing).toBe(true);
    expect(after.logEndOffset).toBe(0);
  });

  test("keeps the high watermark when a leader restarts its epoch below min ISR", async () => {
    const node = new Node();
    const replicated = { replicas: [1, 2], isr: [1] };
    const before = await node.lead({ leaderEpoch: 3, ...replicated });
    before.append(batch(2), { requiredAcks: 1, origin: "client" });
    node.log().makeSafe();
    before.append(batch(), { requiredAcks: 1, origin: "client" });
    node.log().fail("ENOSPC");
    node.log().recover();
    const after = await node.lead({ leaderEpoch: 4, ...replicated, minInsyncReplicas: 2 });
    expect(after).not.toBe(before);
    expect(after.highWatermark).toBe(2);
  });

  test("stops acknowledging on becoming a follower, and can lead again", async () => {
    const node = new Node();
    const { replicas } = node;
    const before = await node.lead({ leaderEpoch: 3, replicas: [1, 2], isr: [1, 2] });
    const { acked } = before.appendAsLeader(batch(), { requiredAcks: -1, origin: "client" });
    const following = replicas.becomeFollower({
      ...assignmentOf({ leaderEpoch: 4 }),
      leaderId: 2,
      isInSync: true,
    });
    // The resignation is synchronous; it does not wait in the change queue.
    expect(before.isLeader).toBe(false);
    expect(await stateOf(acked)).toBe("NOT_LEADER_OR_FOLLOWER");
    await following;
    expect(replicas.find(replicas.topicByName("t"), 0, false)).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(replicas.partition("t", 0)).toBeUndefined();
    expect(node.logs.deleted).toEqual([]);
    const again = await node.lead({ leaderEpoch: 5 });
    expect(again.logEndOffset).toBe(1);
    expect(replicas.find(replicas.topicByName("t"), 0, false)).toBe(again);
  });

  test("applies a removal after a concurrent log opening has finished", async () => {
    const node = new Node();
    let open = (): void => undefined;
    node.logs.gate = new Promise((resolve) => (open = resolve));
    const led = node.lead();
    const removed = node.replicas.remove("t", 0);
    expect(await stateOf(removed)).toBe("pending");
    open();
    const partition = await led;
    await removed;
    expect(partition.isLeader).toBe(false);
    expect(node.replicas.partition("t", 0)).toBeUndefined();
    expect(node.logs.deleted).toEqual(["t-0"]);
  });

  test("never serves a deleted topic's records in a recreated topic", async () => {
    const node = new Node();
    const old = await node.lead();
    const oldSecond = await node.lead({ partitionIndex: 1 });
    old.append(batch(), { requiredAcks: 1, origin: "client" });
    const fresh = await node.lead({ topicId: OTHER_TOPIC_ID });
    expect(fresh.logEndOffset).toBe(0);
    expect([old.isLeader, oldSecond.isLeader]).toEqual([false, false]);
    expect(node.replicas.topicById(TOPIC_ID)).toBeUndefined();
    expect(node.replicas.topicByName("t")?.topicId).toBe(OTHER_TOPIC_ID);
    expect(node.replicas.partition("t", 1)).toBeUndefined();
  });

  test("does not let a slow log opening replace a recreated topic", async () => {
    const node = new Node();
    const { replicas, logs } = node;
    let open = (): void => undefined;
    logs.gate = new Promise((resolve) => (open = resolve));
    const late = node.lead({ partitionIndex: 1 });
    await settle();
    const removed = replicas.remove("t", 1);
    const topic = { name: "t", topicId: OTHER_TOPIC_ID, partitions: [{}] };
    replicas.setClusterTopics({
      topicsByName: new Map([["t", topic]]),
      topicsById: new Map([[OTHER_TOPIC_ID, topic]]),
    });
    logs.gate = Promise.resolve();
    const fresh = await node.lead({ topicId: OTHER_TOPIC_ID });
    open();
    expect(await stateOf(late)).toBe("UNKNOWN_TOPIC_ID");
    await removed;
    expect(logs.deleted).toEqual(["t-1"]);
    // The same holds for an opening that starts only now.
    expect(await stateOf(node.lead({ partitionIndex: 1 }))).toBe("UNKNOWN_TOPIC_ID");
    expect(replicas.partition("t", 0)).toBe(fresh);
    expect(fresh.isLeader).toBe(true);
  });

  test.each([
    new DiskError("EIO", "/data/t-0", "open"),
    new KafkaError("KAFKA_STORAGE_ERROR", "Log directory /data is offline"),
  ])("keeps a partition offline until its log can be opened (%s)", async (error) => {
    const node = new Node();
    node.logs.openError = error;
    await expect(node.lead()).rejects.toBe(node.logs.openError);
    expect(node.replicas.partition("t", 0)).toBeUndefined();
    expect(node.replicas.find(node.replicas.topicByName("t"), 0, false)).toBe(
      "KAFKA_STORAGE_ERROR",
    );
    node.logs.openError = null;
    const partition = await node.lead();
    expect(node.replicas.partition("t", 0)).toBe(partition);
  });

  test("takes a partition offline if its log cannot be reopened after a move", async () => {
    const node = new Node();
    const partition = await node.lead();
    const rejection = new KafkaError("KAFKA_STORAGE_ERROR");
    const moved = node.replicas.replaceLog(partition, () => Promise.reject(rejection));
    await expect(moved).rejects.toBe(rejection);
    expect(partition.isLeader).toBe(false);
    expect(node.replicas.isOffline(TOPIC_ID, 0)).toBe(true);
    expect((await node.lead()).isLeader).toBe(true);
    expect(node.replicas.isOffline(TOPIC_ID, 0)).toBe(false);
  });

  test("supplies high watermarks for the checkpoint, even after closing", async () => {
    const node = new Node();
    node.logs.checkpoint.set("t-0", 2);
    expect(node.logs.highWatermark("t", 0)).toBe(2);
    const partition = await node.lead();
    partition.append(batch(5), { requiredAcks: 1, origin: "client" });
    node.log().makeSafe(4);
    expect(node.logs.highWatermark("t", 0)).toBe(4);
    expect(node.logs.highWatermark("t", 1)).toBeUndefined();
    await node.replicas.close();
    expect(node.logs.highWatermark("t", 0)).toBe(4);
  });

  test("on close, stops all partitions, waits for openings and rejects new ones", async () => {
    const node = new Node();
    const partition = await node.lead();
    const { acked } = partition.appendAsLeader(batch(), { requiredAcks: -1, origin: "client" });
    let open = (): void => undefined;
    node.logs.gate = new Promise((resolve) => (open = resolve));
    const opening = node.lead({ partitionIndex: 1 });
    const closed = node.replicas.close();
    expect(await stateOf(acked)).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(await stateOf(closed)).toBe("pending");
    open();
    expect((await opening).isLeader).toBe(false);
    await closed;
    await node.replicas.close();
    await expect(node.lead({ partitionIndex: 2 })).rejects.toThrow("closed");
    expect(partition.notServingError).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(node.clock.pendingCount).toBe(0);
  });
});

describe("a deferred partition", () => {
  function setUp(count: number) {
    const node = new Node();
    const wide = { name: "t", topicId: TOPIC_ID, partitions: Array.from({ length: count }) };
    const { replicas } = node;
    replicas.setClusterTopics({
      topicsByName: new Map([["t", wide]]),
      topicsById: new Map([[TOPIC_ID, wide]]),
    });
    for (const partitionIndex of wide.partitions.keys()) {
      expect(replicas.maybeLeadDeferred(assignmentOf({ partitionIndex }))).toBe(true);
    }
    return { node, replicas, logs: node.logs.logs };
  }

  test("is created once, on the first lookup", () => {
    const { replicas, logs } = setUp(4);
    expect([replicas.isServed(TOPIC_ID, 1), replicas.isOffline(TOPIC_ID, 1)]).toEqual([
      true,
      false,
    ]);
    expect(logs.size).toBe(0);
    const topic = replicas.topicByName("t");
    const partition = replicas.find(topic, 1, false);
    expect(partition).toMatchObject({ partitionIndex: 1, isLeader: true });
    expect(replicas.find(topic, 1, false)).toBe(partition);
    expect(replicas.partition("t", 2)?.partitionIndex).toBe(2);
    expect(replicas.replica(TOPIC_ID, 3)?.partitionIndex).toBe(3);
    expect([...logs.keys()]).toEqual(["t-1", "t-2", "t-3"]);
  });

  test("is created in the background, in time slices", async () => {
    const { node, replicas, logs } = setUp(100);
    const lookedUp = replicas.partition("t", 50);
    // Creating each partition takes one millisecond.
    node.clock.nowMs = () => logs.size;
    const ticks: (() => void)[] = [];
    node.clock.afterPoll = (callback) => void ticks.push(callback);
    const created = replicas.createDeferred();
    expect(logs.size).toBe(1);
    for (let tick = ticks.shift(); tick !== undefined; tick = ticks.shift()) {
      const before = logs.size;
      tick();
      await settle();
      expect(logs.size - before).toBeLessThanOrEqual(5);
    }
    await created;
    expect(replicas.topicByName("t")?.partitions.size).toBe(100);
    expect(replicas.partition("t", 50)).toBe(lookedUp);
  });

  test("is not created after the manager has closed", async () => {
    const { replicas, logs } = setUp(2);
    await replicas.close();
    expect(replicas.find(replicas.topicByName("t"), 1, false)).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(logs.size).toBe(0);
  });

  test("is declined if the partition exists, is being opened, or an older topic has its name", async () => {
    const node = new Node();
    const opened = node.lead();
    expect(node.replicas.maybeLeadDeferred(assignmentOf({}))).toBe(false);
    await opened;
    expect(node.replicas.maybeLeadDeferred(assignmentOf({}))).toBe(false);
    const newer = assignmentOf({ topicId: OTHER_TOPIC_ID, partitionIndex: 1 });
    expect(node.replicas.maybeLeadDeferred(newer)).toBe(false);
  });
});

import { describe, expect, test, vi } from "vitest";
import { DiskError } from "../../../src/base/disk.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import type { AlterIsr } from "../../../src/replica/partition/isr-changes.ts";
import { ReplicaManager } from "../../../src/replica/manager.ts";
import { SINGLE_NODE } from "../../../src/replica/replication.ts";
import {
  assignmentOf,
  batch,
  LOG_CONFIG,
  Node,
  OTHER_TOPIC_ID,
  settle,
  stateOf,
  TOPIC_ID,
} from "./support.ts";

describe("ReplicaManager", () => {
  test("finds a partition that it leads by name and by id", async () => {
    const node = new Node();
    const partition = await node.lead();
    expect(node.replicas.partition("t", 0)).toBe(partition);
    expect(node.replicas.partitionById(TOPIC_ID, 0)).toBe(partition);
    expect(node.replicas.topicName(TOPIC_ID)).toBe("t");
    expect(node.replicas.find(node.replicas.topicByName("t"), 0, false)).toBe(partition);
  });

  test("names what it does not find as the request named it", async () => {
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

  test("a partition that is led already takes newer epochs and settings over, and keeps its log", async () => {
    const node = new Node();
    const partition = await node.lead({ leaderEpoch: 3 });
    const config = { ...LOG_CONFIG, maxMessageBytes: 77 };
    expect(await node.lead({ leaderEpoch: 4, config })).toBe(partition);
    expect(partition.leaderEpoch).toBe(4);
    expect(partition.maxMessageBytes).toBe(77);
    expect(node.log().config).toBe(config);
  });

  test("new settings of a topic reach all its partitions", async () => {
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

  test("a partition that is removed is gone at once, its waiters told and its log deleted", async () => {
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

  test("what the cluster has elsewhere is not led here, what it has not is unknown", () => {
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

  test("leadership goes and comes back: waiters are told, and the log is where it was", async () => {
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
    expect(first.rejection(-1)).toBe("NOT_LEADER_OR_FOLLOWER");
    // The records and their advances are the new leader's.
    expect(second.logEndOffset).toBe(1);
    node.log().makeSafe();
    expect(second.highWatermark).toBe(1);
  });

  test("what others take over while this node stops is given up in silence", async () => {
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

  test("a resignation that meets an opening waits for it, and wins", async () => {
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

  test("R13: a log without room follows nobody until it has room, as it would seem to keep up", async () => {
    const { clock, logs } = new Node();
    const streams = { follow: vi.fn(), unfollow: vi.fn() };
    const dependencies = { clock, logs, logger: SILENT_LOGGER, nodeId: 1 };
    const replicas = new ReplicaManager({
      ...dependencies,
      replication: { ...SINGLE_NODE, streams },
    });
    await replicas.becomeLeader(assignmentOf({ replicas: [1, 2] }));
    logs.log("t", 0).fail("ENOSPC");
    const following = { ...assignmentOf({ leaderEpoch: 4 }), leaderId: 2, isInSync: false };
    await replicas.becomeFollower(following);
    expect(streams.follow).not.toHaveBeenCalled();
    logs.log("t", 0).heal();
    expect(streams.follow).toHaveBeenCalledOnce();
  });

  test("a follower whose log has moved is stated anew: its leader keeps account of each log directory", async () => {
    const { clock, logs } = new Node();
    const streams = { follow: vi.fn(), unfollow: vi.fn() };
    const dependencies = { clock, logs, logger: SILENT_LOGGER, nodeId: 1 };
    const replicas = new ReplicaManager({
      ...dependencies,
      replication: { ...SINGLE_NODE, streams },
    });
    await replicas.becomeFollower({ ...assignmentOf(), leaderId: 2, isInSync: true });
    const replica = replicas.replica(TOPIC_ID, 0)!;
    await replicas.replaceLog(replica, () => Promise.resolve(logs.log("t", 0)));
    expect(streams.follow.mock.calls).toEqual([
      [2, replica],
      [2, replica],
    ]);
  });

  test("R15: who catches up while there is no lease holds back no acks, and is asked into the ISR later", async () => {
    const { clock, logs } = new Node();
    let holdsLease = false;
    const alterIsr = vi.fn<AlterIsr>(() => Promise.resolve([null]));
    const brokers = { brokerEpoch: (id: number) => 10 * id, isActive: () => true };
    const replication = { ...SINGLE_NODE, alterIsr, brokers, holdsLease: () => holdsLease };
    const dependencies = { clock, logs, logger: SILENT_LOGGER, nodeId: 1 };
    const replicas = new ReplicaManager({ ...dependencies, replication });
    const partition = await replicas.becomeLeader(assignmentOf({ replicas: [1, 2] }));
    const statement = { fetchOffset: 0, lastFetchedEpoch: -1, logStartOffset: 0, leaderEpoch: 3 };
    const watcher = { onUpdate: vi.fn(), onEnd: vi.fn() };
    const session = partition.follow({ brokerId: 2, brokerEpoch: 20 }, statement, watcher);
    if ("kind" in session) throw new Error(`no session: ${session.kind}`);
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

  test("a leader that has lost what followers may have serves again in the next leader epoch, not before", async () => {
    const node = new Node();
    const replicated = { replicas: [1, 2], isr: [1] };
    const before = await node.lead({ leaderEpoch: 3, ...replicated });
    before.append(batch(), { requiredAcks: 1, origin: "client" });
    node.log().fail("ENOSPC");
    node.log().heal();
    expect(await node.lead({ leaderEpoch: 3, partitionEpoch: 9, ...replicated })).toBe(before);
    expect(before.rejection(-1)).toBe("NOT_LEADER_OR_FOLLOWER");
    const after = await node.lead({ leaderEpoch: 4, ...replicated });
    expect(after.rejection(-1)).toBeNull();
    expect(after.logEndOffset).toBe(0);
  });

  test("R-8: what was committed is still shown by a leader that begins anew with too few in sync", async () => {
    const node = new Node();
    const replicated = { replicas: [1, 2], isr: [1] };
    const before = await node.lead({ leaderEpoch: 3, ...replicated });
    before.append(batch(2), { requiredAcks: 1, origin: "client" });
    node.log().makeSafe();
    before.append(batch(), { requiredAcks: 1, origin: "client" });
    node.log().fail("ENOSPC");
    node.log().heal();
    const after = await node.lead({ leaderEpoch: 4, ...replicated, minInsyncReplicas: 2 });
    expect(after).not.toBe(before);
    expect(after.highWatermark).toBe(2);
  });

  test("a leader that becomes a follower acknowledges nothing any more (R-17), and leads again", async () => {
    const node = new Node();
    const { replicas } = node;
    const before = await node.lead({ leaderEpoch: 3, replicas: [1, 2], isr: [1, 2] });
    const { acked } = before.appendAsLeader(batch(), { requiredAcks: -1, origin: "client" });
    const following = replicas.becomeFollower({
      ...assignmentOf({ leaderEpoch: 4 }),
      leaderId: 2,
      isInSync: true,
    });
    // From the call on, before its turn.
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

  test("a removal that meets an opening waits for it, and wins", async () => {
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

  test("a topic made again under its name never shows the old one's records (E16)", async () => {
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

  test("a log that opens late takes no place from the topic that was made again meanwhile (E16)", async () => {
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
    // Nor does one that is to be opened only now.
    expect(await stateOf(node.lead({ partitionIndex: 1 }))).toBe("UNKNOWN_TOPIC_ID");
    expect(replicas.partition("t", 0)).toBe(fresh);
    expect(fresh.isLeader).toBe(true);
  });

  test.each([
    new DiskError("EIO", "/data/t-0", "open"),
    new KafkaError("KAFKA_STORAGE_ERROR", "log directory /data cannot be used"),
  ])(
    "a log that cannot be opened (%s) leaves its partition offline, until it can be",
    async (error) => {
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
    },
  );

  test("a partition whose log moves and can be opened nowhere is offline, until it can be", async () => {
    const node = new Node();
    const partition = await node.lead();
    const refusal = new KafkaError("KAFKA_STORAGE_ERROR");
    const moved = node.replicas.replaceLog(partition, () => Promise.reject(refusal));
    await expect(moved).rejects.toBe(refusal);
    expect(partition.isLeader).toBe(false);
    expect(node.replicas.isOffline(TOPIC_ID, 0)).toBe(true);
    expect((await node.lead()).isLeader).toBe(true);
    expect(node.replicas.isOffline(TOPIC_ID, 0)).toBe(false);
  });

  test("gives each partition's high watermark to the checkpoint, after it was closed too", async () => {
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

  test("closing ends every partition, waits for what is opening, and lets nothing new in", async () => {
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
    expect(partition.rejection(-1)).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(node.clock.pendingCount).toBe(0);
  });
});

describe("a partition that is deferred", () => {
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

  test("is made by whoever asks for it first, once", () => {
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

  test("is made without being asked for, in turns of the event loop", async () => {
    const { node, replicas, logs } = setUp(100);
    const asked = replicas.partition("t", 50);
    // Each takes a millisecond.
    node.clock.nowMs = () => logs.size;
    const turns: (() => void)[] = [];
    node.clock.afterPoll = (callback) => void turns.push(callback);
    const made = replicas.createDeferred();
    expect(logs.size).toBe(1);
    for (let turn = turns.shift(); turn !== undefined; turn = turns.shift()) {
      const before = logs.size;
      turn();
      await settle();
      expect(logs.size - before).toBeLessThanOrEqual(5);
    }
    await made;
    expect(replicas.topicByName("t")?.partitions.size).toBe(100);
    expect(replicas.partition("t", 50)).toBe(asked);
  });

  test("is not made on a node that stops", async () => {
    const { replicas, logs } = setUp(2);
    await replicas.close();
    expect(replicas.find(replicas.topicByName("t"), 1, false)).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(logs.size).toBe(0);
  });

  test("is none that is here, or is being opened, or whose name an older topic has", async () => {
    const node = new Node();
    const opened = node.lead();
    expect(node.replicas.maybeLeadDeferred(assignmentOf({}))).toBe(false);
    await opened;
    expect(node.replicas.maybeLeadDeferred(assignmentOf({}))).toBe(false);
    const newer = assignmentOf({ topicId: OTHER_TOPIC_ID, partitionIndex: 1 });
    expect(node.replicas.maybeLeadDeferred(newer)).toBe(false);
  });
});

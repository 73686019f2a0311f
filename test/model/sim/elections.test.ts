import { describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { offsetFileName } from "../../../src/storage/format/file-names.ts";
import { batch } from "../../unit/replica/support.ts";
import {
  collectFindings,
  electUnclean,
  PARTITION,
  runScript,
  threeNodes,
} from "./support/three-nodes.ts";

const { topic, partitionIndex } = PARTITION;

/** Runs a script on brokers 1 to 3 and controller 4, with the durable configuration. */
async function run(name: string, script: (world: ClusterWorld) => Promise<void>): Promise<void> {
  const random = new SeededRandom(name);
  const config = { "min.insync.replicas": "2", "flush.messages": "1" };
  const world = threeNodes(random, {
    nodes: [1, 2, 3, 4].map((nodeId) => ({
      nodeId,
      isBroker: nodeId < 4,
      isController: nodeId === 4,
    })),
    topics: [{ name: topic, partitionCount: 1, replicationFactor: 3, config, replicas: [1, 2, 3] }],
    config: {},
    isElrEnabled: true,
    hasSecondDisk: false,
  });
  await runScript(world, random, () => script(world));
}

function openLeader(world: ClusterWorld): LeaderPartition | null {
  const node = world.partitionLeader(PARTITION);
  const replica = node && world.replica(node, PARTITION);
  return replica instanceof LeaderPartition ? replica : null;
}

async function append(world: ClusterWorld): Promise<void> {
  const leader = must(openLeader(world), "the partition has a leader");
  await leader.appendAsLeader(batch(), { requiredAcks: -1, origin: "client" }).acked;
}

/** Appends one batch as soon as the broker leads, and does not wait for its followers. */
async function appendOn(world: ClusterWorld, brokerId: number, recordCount: number): Promise<void> {
  const leads = () => world.partition(PARTITION)!.leader === brokerId && openLeader(world) !== null;
  await until(world, leads, `broker ${brokerId} leads`);
  await openLeader(world)!.appendAsLeader(batch(recordCount), { requiredAcks: 1, origin: "client" })
    .acked;
}

/** Waits for a leader with an open log, and returns its log end offset. */
async function electedEndOffset(world: ClusterWorld): Promise<number | undefined> {
  await until(world, () => openLeader(world) !== null, "the partition has a leader");
  return openLeader(world)?.logEndOffset;
}

function startWithUnopenableLog(world: ClusterWorld, node: ClusterNode): void {
  world.start(node);
  const path = `${node.options.logDirectory}/${topic}-${partitionIndex}/*.log`;
  const fault = { kind: "error", code: "EUCLEAN" } as const;
  node.process!.faults.setRules([{ path, times: Infinity, fault }]);
}

/**
 * Leaves all brokers down. Brokers 1 and 2 are in the last known ELR and have two committed records.
 * Broker 3 has only the first.
 */
async function crashAll(world: ClusterWorld): Promise<void> {
  const state = () => world.partition(PARTITION)!;
  await append(world);
  world.node(3).kill();
  await append(world);
  const others = [world.node(1), world.node(2)];
  for (const node of others) node.kill();
  for (const node of others) {
    await node.start();
    node.kill();
  }
  expect(state()).toMatchObject({ leader: -1, eligibleLeaderReplicas: [] });
  expect(state().lastKnownElr).toEqual([1, 2]);
}

/**
 * Leaves all brokers down. Brokers 1 and 3 have 21 committed records. Broker 2 has only the first,
 * and an uncommitted one of a later epoch (Figure 8 of the Raft paper).
 */
async function crashAllWithStaleLeader(world: ClusterWorld): Promise<void> {
  await append(world);
  world.rpc.links.partition([[world.node(1).machine], [world.node(2).machine]]);
  await appendOn(world, 1, 20);
  await new TopicAdmin(world, "operator").moveLeadership(PARTITION, [2, 1, 3]);
  await appendOn(world, 2, 1);
  expect(openLeader(world)?.logEndOffset).toBe(2);
  world.node(2).kill();
  const isCommitted = () => openLeader(world)?.highWatermark === 21;
  await until(world, isCommitted, "broker 1 commits the records of its first epoch");
  for (const id of [1, 3]) world.node(id).kill();
  world.rpc.links.healAll();
}

describe("after all replicas have crashed", { timeout: 60_000 }, () => {
  test("the partition stays offline until the replicas with the committed records return", () =>
    run("stale replica", async (world) => {
      await crashAll(world);
      world.start(world.node(3));
      await world.sleep(45_000);
      expect(world.partitionLeader(PARTITION)).toBeNull();
      for (const id of [1, 2]) world.start(world.node(id));
      expect(await electedEndOffset(world)).toBe(2);
    }));

  test("a former leader's uncommitted record of a later epoch does not replace committed ones", () =>
    run("stale leader", async (world) => {
      await crashAllWithStaleLeader(world);
      await Promise.all(world.brokers.map((node) => node.start()));
      expect(await electedEndOffset(world)).toBe(21);
    }));

  test("an operator's unclean election picks the most complete log that is available", () =>
    run("forced election", async (world) => {
      await crashAll(world);
      await Promise.all([2, 3].map((id) => world.node(id).start()));
      await electUnclean(world, 3);
      expect(await electedEndOffset(world)).toBe(2);
    }));

  // The limit of the promise: a log that cannot be opened is already the one faulty replica.
  test.for([
    { outcome: "survives if the other copy can be opened", canOpen: true, endOffset: 2 },
    { outcome: "is lost if the other copy cannot be opened", canOpen: false, endOffset: 1 },
  ])("a record that one replica loses unnoticed $outcome", ({ canOpen, endOffset }) =>
    run("unopenable and short", async (world) => {
      await append(world);
      await world.node(3).stop();
      await append(world);
      for (const id of [1, 2]) world.node(id).powerOff();
      // The batch is above the checkpointed recovery point, so its loss looks like a torn tail.
      const { disk, options } = world.node(2);
      const path = `${options.logDirectory}/${topic}-${partitionIndex}/${offsetFileName(0, ".log")}`;
      await (await disk.durable.open(path)).truncate(batch().length);
      if (canOpen) world.start(world.node(1));
      else startWithUnopenableLog(world, world.node(1));
      for (const id of [2, 3]) world.start(world.node(id));
      expect(await electedEndOffset(world)).toBe(endOffset);
    }),
  );

  test("an operator's unclean election prefers the committed records to a later epoch", () =>
    run("stale leader", async (world) => {
      await crashAllWithStaleLeader(world);
      await Promise.all([1, 2].map((id) => world.node(id).start()));
      await world.sleep(15_000);
      expect(world.partitionLeader(PARTITION)).toBeNull();
      await electUnclean(world, 1);
      expect(await electedEndOffset(world)).toBe(21);
    }));

  test("an operator's unclean election prefers a complete replica that has only just started", () =>
    run("stale leader", async (world) => {
      await crashAllWithStaleLeader(world);
      await world.node(2).start();
      await world.sleep(15_000);
      await world.node(1).start();
      await electUnclean(world, 1);
      expect(await electedEndOffset(world)).toBe(21);
    }));

  test("an operator's unclean election waits for the report of a replica that has lost its log", () =>
    run("empty complete replica", async (world) => {
      await append(world);
      await world.node(3).stop();
      await append(world);
      for (const id of [1, 2]) world.node(id).powerOff();
      // The batches are above the checkpointed recovery point, so their loss looks like a torn tail.
      const { disk, options } = world.node(1);
      const path = `${options.logDirectory}/${topic}-${partitionIndex}/${offsetFileName(0, ".log")}`;
      await (await disk.durable.open(path)).truncate(0);
      await until(world, () => world.partition(PARTITION)!.leader === -1, "both are fenced");
      const uncleanElections = collectFindings(world, "unclean-election-opt-in");
      for (const id of [3, 1]) await world.node(id).start();
      await electUnclean(world, 3);
      expect(await electedEndOffset(world)).toBe(1);
      expect(uncleanElections).toHaveLength(1);
    }));

  test("the partition waits while no log with the committed records can be opened", () =>
    run("two unopenable logs", async (world) => {
      await crashAll(world);
      world.start(world.node(3));
      for (const id of [1, 2]) startWithUnopenableLog(world, world.node(id));
      await world.sleep(45_000);
      expect(world.partitionLeader(PARTITION)).toBeNull();
      world.node(2).process!.faults.setRules([]);
      expect(await electedEndOffset(world)).toBe(2);
    }));
});

test(
  "a leader that cannot open its log yields to a crashed replica, and rejoins once it can",
  { timeout: 60_000 },
  () =>
    run("unopenable leader", async (world) => {
      const first = world.node(1);
      const second = world.node(2);
      const third = world.node(3);
      await append(world);
      for (const node of [third, first]) await node.stop();
      second.kill();
      startWithUnopenableLog(world, first);
      // Keep broker 2 down until broker 1 has been elected from the ELR.
      await until(world, () => world.partition(PARTITION)!.leader === 1, "broker 1 is elected");
      for (const node of [second, third]) world.start(node);
      expect(await electedEndOffset(world)).toBe(1);
      await until(world, () => world.partition(PARTITION)!.isr.length === 2, "broker 3 is in sync");
      await append(world);
      first.process!.faults.setRules([]);
      await until(world, isInSync, "broker 1 is in sync");
    }),
);

import { describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import { Triggers } from "../../sim/cluster/triggers.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import type { NewFaultRule } from "../../../src/storage/disk/fault-rules.ts";
import { runScript, threeNodes } from "./support/three-nodes.ts";

const CONFIG = {
  "metadata.log.max.record.bytes.between.snapshots": "300",
  // A snapshot takes several chunks.
  "controller.quorum.fetch.max.bytes": "300",
};

const FETCHED = "fetched.checkpoint.part";
const STALL = { kind: "delay", ms: 30_000 } as const;
const SECOND_CHUNK = { operations: ["writev"], path: FETCHED, after: 1 } as const;
const FULL_DISK = { kind: "error", code: "ENOSPC" } as const;

/** Runs the script on a follower, which must then catch up and leave no partial snapshot behind. */
async function withFollower(
  script: (world: ClusterWorld, node: ClusterNode) => Promise<void>,
): Promise<void> {
  const random = new SeededRandom("snapshot transfers");
  const world = threeNodes(random, { config: CONFIG, topics: [], hasSecondDisk: false });
  await runScript(world, random, async () => {
    const node = world.nodes.find((each) => each !== world.leader)!;
    await script(world, node);
    await until(world, () => node.process?.faults.isDelaying === false, "the stall to end");
    await until(world, isInSync, "the follower to catch up");
    await world.sleep(1_000);
    expect(await partialFiles(node)).toEqual([]);
    node.powerOff();
    world.start(node);
    await until(world, isInSync, "the follower to restart from its files");
  });
}

async function partialFiles({ disk, durableLog }: ClusterNode): Promise<string[]> {
  return (await disk.process().list(durableLog.directory)).filter((name) => name.endsWith(".part"));
}

/** Creates topics until the leader has deleted its current log and snapshots. */
async function outrun(world: ClusterWorld): Promise<void> {
  const { id, durableLog } = must(world.leader, "the quorum has a leader");
  const admin = new TopicAdmin(world, "creator");
  const topic = { partitionCount: 4, replicationFactor: 1, replicas: [id], config: {} };
  const snapshotEnds = new Set<number>();
  while (snapshotEnds.add(durableLog.snapshotEnd()).size < 5) {
    await admin.create({ ...topic, name: `topic-${world.reference.endOffset}` }, 0);
    await world.sleep(100);
  }
}

/** Injects a disk fault, and resolves when it strikes. */
async function strike(world: ClusterWorld, node: ClusterNode, rule: NewFaultRule): Promise<void> {
  const { faults } = must(node.process, "the node is running");
  let hasStruck = false;
  faults.setFaultListener(() => (hasStruck = true));
  faults.setRules([rule]);
  await until(world, () => hasStruck, "the disk fault");
}

/** Pauses the node until it is so far behind that it needs a snapshot. */
async function fallBehind(world: ClusterWorld, node: ClusterNode): Promise<void> {
  const { gate } = must(node.process, "the node is running");
  gate.close();
  await outrun(world);
  gate.open();
}

describe("a follower that needs the leader's snapshot catches up", { timeout: 60_000 }, () => {
  test("after a crash between two chunks", () =>
    withFollower(async (world, node) => {
      await fallBehind(world, node);
      await strike(world, node, { ...SECOND_CHUNK, fault: STALL });
      node.kill();
      expect(await partialFiles(node)).toHaveLength(1);
      world.start(node);
    }));

  test("after a power loss between storing the snapshot and emptying its log", () =>
    withFollower(async (world, node) => {
      await fallBehind(world, node);
      const { durableLog } = node;
      const endOffset = world.leader!.durableLog.snapshotEnd();
      const triggers = new Triggers(world.clock);
      world.observer = triggers;
      await triggers.whenTrue(() => durableLog.snapshotEnd() >= endOffset, 10_000);
      node.powerOff();
      expect(durableLog.batches().at(-1)?.endOffset).toBeLessThan(durableLog.snapshotEnd());
      world.start(node);
    }));

  test.each<[string, NewFaultRule]>([
    ["a chunk is corrupt", { ...SECOND_CHUNK, fault: { kind: "flipBit", position: null, bit: 0 } }],
    ["its disk is too full for a chunk", { ...SECOND_CHUNK, fault: FULL_DISK }],
    [
      "its disk is too full to rename the file",
      { operations: ["rename"], path: FETCHED, fault: FULL_DISK },
    ],
  ])("if %s", (_name, rule) =>
    withFollower(async (world, node) => {
      await fallBehind(world, node);
      await strike(world, node, rule);
    }),
  );

  test("if the leader deletes the snapshot during the transfer", () =>
    withFollower(async (world, node) => {
      await fallBehind(world, node);
      await strike(world, node, { ...SECOND_CHUNK, fault: STALL });
      await outrun(world);
      expect(node.process?.faults.isDelaying).toBe(true);
    }));

  test("if transfers from two new leaders supersede one that waits for its fsync", () =>
    withFollower(async (world, node) => {
      await fallBehind(world, node);
      await strike(world, node, { operations: ["datasync"], path: FETCHED, fault: STALL });
      for (let count = 0; count < 2; count += 1) {
        const leader = must(world.leader, "the quorum has a leader");
        leader.kill();
        await leader.start();
        await world.sleep(3_000);
      }
      expect(node.process?.faults.isDelaying).toBe(true);
    }));

  test("if it is still writing an older snapshot of its own", () =>
    withFollower(async (world, node) => {
      const stalled = strike(world, node, {
        operations: ["datasync"],
        path: "*.part",
        fault: STALL,
      });
      await Promise.all([stalled, outrun(world)]);
      const endOffset = node.durableLog.endOffset();
      await fallBehind(world, node);
      await until(world, () => node.durableLog.snapshotEnd() > endOffset, "the leader's snapshot");
      expect(node.process?.faults.isDelaying).toBe(true);
    }));
});

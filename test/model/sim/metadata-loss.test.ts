import { describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { METADATA_PARTITION } from "../../../src/raft/log/metadata-log.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import { offsetFileName } from "../../../src/storage/format/file-names.ts";
import { runScript, threeNodes } from "./support/three-nodes.ts";

// Invariant `no-vote-without-state`: a node loses files of the metadata log while it is down.

/** Powers the node off, and removes the files whose paths match. */
async function lose(node: ClusterNode, pattern: RegExp): Promise<void> {
  node.powerOff();
  const { durable } = node.disk;
  const paths = [...durable.files().keys()].filter((path) => pattern.test(path));
  expect(paths).not.toEqual([]);
  for (const path of paths) await durable.remove(path);
}

const SEGMENTS = new RegExp(`${METADATA_PARTITION}/.*\\.log$`);
const SEGMENTS_AND_RECOVERY_POINT = new RegExp(`${METADATA_PARTITION}/(.*\\.log$|recovery-point)`);
const ALL_BUT_META_PROPERTIES = /(?<!meta\.properties)$/;

/** Position in a record batch. */
const LEADER_EPOCH_LOW_BYTE = 15;

const ONE_VOTER = [1, 2, 3].map((id) => ({ nodeId: id, isBroker: true, isController: id === 1 }));

describe("a node that has lost metadata files", { timeout: 60_000 }, () => {
  test.each([
    ["everything but meta.properties", ALL_BUT_META_PROPERTIES],
    ["its segments and their recovery point", SEGMENTS_AND_RECOVERY_POINT],
    ["its segments", SEGMENTS],
    ["its whole disk", /./],
  ])("does not help a stale voter to be elected after losing %s", async (name, pattern) => {
    const random = new SeededRandom(name);
    const world = threeNodes(random, { mayLogErrors: true, hasSecondDisk: false });
    await runScript(world, random, async () => {
      const leader = must(world.leader, "the quorum has a leader");
      const [stale, amnesiac] = world.nodes.filter((node) => node !== leader);
      await stale!.stop();
      const topic = { name: "new", partitionCount: 1, replicationFactor: 1, config: {} };
      await new TopicAdmin(world, "creator").create({ ...topic, replicas: [leader.id] }, 0);
      leader.kill();
      if (name === "its whole disk") amnesiac!.wipe();
      else await lose(amnesiac!, pattern);
      world.corruptedNodes.add(amnesiac!.id);
      world.start(stale!);
      world.start(amnesiac!);
      await world.sleep(10_000);
      expect(world.leader?.id).toBeUndefined();

      // The remedy that the error message gives.
      amnesiac!.wipe();
      world.start(amnesiac!);
      world.start(leader);
      await until(world, isInSync, "the cluster to recover");
      expect(world.reference.image.topicsByName.has("new")).toBe(true);
    });
  });

  test("is not elected with a stale log whose last batch has a corrupt epoch", async () => {
    const random = new SeededRandom("corrupt epoch");
    const world = threeNodes(random, { config: {}, hasSecondDisk: false });
    await runScript(world, random, async () => {
      const leader = must(world.leader, "the quorum has a leader");
      const stale = world.nodes.find((node) => node !== leader)!;
      const admin = new TopicAdmin(world, "creator");
      const topic = { partitionCount: 1, replicationFactor: 1, replicas: [leader.id], config: {} };
      await world.sleep(2_000);
      const endOffset = stale.durableLog.endOffset();
      const created = admin.create({ ...topic, name: "old" }, 0);
      while (stale.durableLog.endOffset() === endOffset) await world.sleep(1);
      stale.powerOff();
      await created;
      await admin.create({ ...topic, name: "new" }, 0);

      // Neither the batch's checksum nor the recovery point covers this epoch.
      const [, segment] = [...stale.disk.durable.files()].find(([path]) => SEGMENTS.test(path))!;
      const position = stale.durableLog.checkpointedBytes(offsetFileName(0, ".log"));
      expect(position).toBeLessThan(segment.length);
      segment[position + LEADER_EPOCH_LOW_BYTE]! ^= 64;
      world.corruptedNodes.add(stale.id);
      for (const node of world.nodes) node.powerOff();
      for (const node of world.nodes) if (node !== leader) world.start(node);
      await world.sleep(10_000);
      expect(world.leader?.id).not.toBe(stale.id);
      expect(world.result.events.join()).toMatch(/fails to start.*with an empty log directory/);
    });
  });

  test("names the remedy if a segment before the last one is corrupt", async () => {
    const random = new SeededRandom("older segment");
    const config = { "metadata.log.max.snapshot.interval.ms": "10000" };
    const world = threeNodes(random, { config });
    await runScript(world, random, async () => {
      const node = world.node(1);
      await until(world, () => node.durableLog.snapshotEnd() > 0, "a snapshot to roll the log");
      await world.sleep(1_000);
      const topic = { name: "new", partitionCount: 1, replicationFactor: 1, config: {} };
      await new TopicAdmin(world, "creator").create(topic, 0);
      await world.sleep(2_000);
      node.powerOff();
      const segments = [...node.disk.durable.files()].filter(([path]) => SEGMENTS.test(path));
      expect(segments).toHaveLength(2);
      segments[0]![1][100]! ^= 1;
      world.corruptedNodes.add(node.id);
      await node.start();
      expect(world.result.events.join()).toMatch(/fails to start.*with an empty log directory/);
    });
  });

  test("removes the segments below a missing one that a snapshot covers", async () => {
    const random = new SeededRandom("hole");
    const config = { "metadata.log.max.snapshot.interval.ms": "5000" };
    const world = threeNodes(random, { config });
    await runScript(world, random, async () => {
      const node = world.node(1);
      const { durable } = node.disk;
      const segments = () => [...durable.files()].filter(([path]) => SEGMENTS.test(path));
      const snapshotAfter = async (name: string) => {
        const topic = { name, partitionCount: 1, replicationFactor: 1, config: {} };
        await new TopicAdmin(world, name).create(topic, 0);
        await world.sleep(6_000);
      };
      await until(world, () => node.durableLog.snapshotEnd() > 0, "a snapshot to roll the log");
      const [path, bytes] = segments()[0]!;
      const copy = Buffer.from(bytes);
      for (const name of ["a", "b", "c"]) await snapshotAfter(name);

      // As if the power loss had undone the deletion of the first segment, but not of the second.
      node.powerOff();
      expect(durable.contentOf(path)).toBeNull();
      durable.openNow(path, { create: true }).writeNow([copy], 0);
      await node.start();
      expect(await node.disk.process().list(node.durableLog.directory)).not.toContain(
        offsetFileName(0, ".log"),
      );
      await until(world, isInSync, "the cluster to recover");
    });
  });

  test.each([
    ["a broker", 2, /quorum-formation|__cluster_metadata-0\/(?!quorum-state)/],
    ["the only voter, and has its log", 1, /quorum-formation|__cluster_metadata-0\/recovery-point/],
  ])("starts if it is %s", async (name, nodeId, pattern) => {
    const random = new SeededRandom(name);
    const world = threeNodes(random, { nodes: ONE_VOTER });
    await runScript(world, random, async () => {
      await lose(world.node(nodeId), pattern);
      await world.node(nodeId).start();
      await until(world, isInSync, "the cluster to recover");
    });
  });
});

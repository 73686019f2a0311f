import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { batch } from "../../unit/replica/support.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

const COPIED_EPOCH = 500;

function leaderReplica(world: ClusterWorld): LeaderPartition | null {
  const leader = world.partitionLeader(PARTITION);
  const replica = leader && world.replica(leader, PARTITION);
  return replica instanceof LeaderPartition ? replica : null;
}

test.each([1, 3])(
  "a log with a higher leader epoch than its partition is kept and accepts writes, with %i nodes",
  { timeout: 60_000 },
  async (nodeCount) => {
    const random = new SeededRandom("copied log");
    const nodes = [1, 2, 3]
      .slice(0, nodeCount)
      .map((nodeId) => ({ nodeId, isBroker: true, isController: true }));
    const topic = { name: PARTITION.topic, partitionCount: 1, replicationFactor: nodeCount };
    const world = threeNodes(random, { nodes, topics: [{ ...topic, config: {} }] });
    const logs = () => world.brokers.map((node) => world.replica(node, PARTITION)!.log);
    await runScript(world, random, async () => {
      const copied = batch();
      for (const log of logs()) log.append(copied, { leaderEpoch: COPIED_EPOCH, origin: "client" });
      const copiedEndOffset = logs()[0]!.logEndOffset;
      await Promise.all(world.brokers.map((node) => node.stop()));
      await Promise.all(world.brokers.map((node) => node.start()));

      const isRaised = () => (leaderReplica(world)?.leaderEpoch ?? 0) > COPIED_EPOCH;
      await until(world, isRaised, "the partition's leader epoch is above the log's");
      await until(world, isInSync, "all replicas are in sync");
      const leader = must(leaderReplica(world), "the partition has a leader");
      const appended = leader.appendAsLeader(batch(), { requiredAcks: -1, origin: "client" });
      await appended.acked;
      expect(appended.result.baseOffset).toBe(copiedEndOffset);
      for (const log of logs()) {
        expect(log.leaderEpochAt(0)).toBe(COPIED_EPOCH);
        expect(log.logEndOffset).toBe(appended.result.lastOffset + 1);
      }
    });
  },
);

import { describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { batch } from "../../unit/replica/support.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

// Topologies and address configs that work on Kafka, and so must replicate here.

/** Node 1 has both roles and is the only voter. Nodes 2 and 3 are brokers. */
const ONE_VOTER = [1, 2, 3].map((nodeId) => ({
  nodeId,
  isBroker: true,
  isController: nodeId === 1,
}));

async function appendWithAcksAll(world: ClusterWorld): Promise<void> {
  await until(world, isInSync, "all replicas are in sync");
  const leader = must(world.partitionLeader(PARTITION), "the partition has a leader");
  const partition = world.replica(leader, PARTITION);
  if (!(partition instanceof LeaderPartition))
    throw new Error("The leader has not opened the partition");
  await partition.appendAsLeader(batch(), { requiredAcks: -1, origin: "client" }).acked;
}

describe("a cluster", { timeout: 60_000 }, () => {
  test.each([
    ["brokers join a combined node that is the only voter", { nodes: ONE_VOTER }],
    [
      "the only voter is known through controller.quorum.bootstrap.servers",
      {
        nodes: ONE_VOTER,
        config: {
          "controller.quorum.voters": "",
          "controller.quorum.bootstrap.servers": "n1:9093",
        },
      },
    ],
    [
      "static voters advertise a wrong controller address",
      { config: { "advertised.listeners": "CONTROLLER://nowhere:9093" } },
    ],
  ])("replicates before and after a restart if %s", async (name, plan) => {
    const random = new SeededRandom(name);
    const world = threeNodes(random, plan);
    await runScript(world, random, async () => {
      await appendWithAcksAll(world);
      world.node(1).kill();
      await world.node(1).start();
      await appendWithAcksAll(world);
    });
  });

  test("logs an unreachable voter with the config that supplied its address", async () => {
    const random = new SeededRandom("unreachable voter");
    const world = threeNodes(random, {});
    const warnings: string[] = [];
    world.observer = { onWarning: (text) => void warnings.push(text) };
    await runScript(world, random, async () => {
      world.node(3).kill();
      await world.sleep(10_000);
    });
    expect(warnings).toContainEqual(
      expect.stringContaining("Cannot reach node 3 at n3:9093 (from controller.quorum.voters)"),
    );
  });
});

// Rule `fast-failure-detection` where an address neither accepts nor refuses connections: that of a killed container,
// and that of a live node behind a network partition.
import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

/** Less than the Raft fetch timeout, and far less than a broker session. */
const FAILOVER_MS = 1_900;
const LATENCY_MS = 40;

const COMBINED = [1, 2, 3].map((nodeId) => ({ nodeId, isBroker: true, isController: true }));
const SEPARATE = [1, 2, 3, 4, 5, 6].map((nodeId) => ({
  nodeId,
  isBroker: nodeId <= 3,
  isController: nodeId > 3,
}));

const activeController = (world: ClusterWorld): ClusterNode => world.leader!;
const otherBroker = (world: ClusterWorld): ClusterNode =>
  world.brokers.find((node) => node !== world.leader)!;
const ROLES = [
  { role: "the active controller", nodes: COMBINED, pick: activeController },
  { role: "another voter", nodes: COMBINED, pick: otherBroker },
  { role: "a broker-only node", nodes: SEPARATE, pick: otherBroker },
];
type Role = (typeof ROLES)[number];

/** Runs the script on the picked node. If that node is a broker, it leads the partition. */
async function withNode(
  { nodes, pick }: Omit<Role, "role">,
  script: (world: ClusterWorld, node: ClusterNode) => Promise<void>,
): Promise<void> {
  const random = new SeededRandom("vanishing address");
  const world = threeNodes(random, { nodes, config: {} });
  await runScript(world, random, async () => {
    const node = pick(world);
    const admin = new TopicAdmin(world, "operator");
    while (world.brokers.includes(node) && world.partition(PARTITION)!.leader !== node.id) {
      await admin.moveLeadership(PARTITION, [node.id, ...[1, 2, 3].filter((id) => id !== node.id)]);
    }
    // Let all streams between the nodes open.
    await world.sleep(5_000);
    expect([isInSync(world), pick(world).id]).toEqual([true, node.id]);
    await script(world, node);
  });
}

function acknowledgingIds(world: ClusterWorld): number[] {
  return world.brokers.flatMap((node) => {
    const replica = world.replica(node, PARTITION);
    return replica instanceof LeaderPartition && replica.isLeader && replica.mayAck
      ? [node.id]
      : [];
  });
}

/** Waits until another broker can acknowledge, and checks that `old` no longer can. */
async function expectSuccessor(world: ClusterWorld, old: ClusterNode, withinMs: number) {
  const hasSuccessor = (): boolean => acknowledgingIds(world).some((id) => id !== old.id);
  await until(world, hasSuccessor, "another broker can acknowledge", withinMs);
  expect(acknowledgingIds(world)).not.toContain(old.id);
}

/** Resets the node's connections at both ends, and resolves before any of them has been reopened. */
async function resetConnections(world: ClusterWorld, node: ClusterNode): Promise<void> {
  for (const { machine } of world.nodes.filter((other) => other !== node)) {
    world.rpc.links.delay(node.machine, machine, LATENCY_MS);
    world.rpc.links.delay(machine, node.machine, LATENCY_MS);
    world.rpc.breakConnections(node.machine, machine);
  }
  await world.sleep(1.5 * LATENCY_MS);
}

describe("a killed container", { timeout: 60_000 }, () => {
  test.for(ROLES)("of $role is replaced before any timeout expires", (role) =>
    withNode(role, async (world, node) => {
      node.killContainer();
      await expectSuccessor(world, node, FAILOVER_MS);
    }),
  );

  test("of an active controller-only node interrupts acknowledgements only for the election", () =>
    withNode({ nodes: SEPARATE, pick: activeController }, async (world, node) => {
      const before = acknowledgingIds(world);
      node.killContainer();
      await world.sleep(FAILOVER_MS);
      expect(world.leader).not.toBeNull();
      expect(acknowledgingIds(world)).toEqual(before);
    }));
});

describe.for(ROLES)(
  "$role never acknowledges beside its successor",
  { timeout: 60_000 },
  (role) => {
    test("if it is isolated", () =>
      withNode(role, async (world, node) => {
        world.isolate(node);
        await world.sleep(6_500);
        expect(world.partition(PARTITION)!.leader).toBe(node.id);
        await expectSuccessor(world, node, 15_000);
      }));

    test("if its connections are reset and it is isolated, which looks like a killed container", () =>
      withNode(role, async (world, node) => {
        await resetConnections(world, node);
        world.isolate(node);
        await expectSuccessor(world, node, FAILOVER_MS);
      }));

    test("if it is isolated after it has recovered from a reset", () =>
      withNode(role, async (world, node) => {
        await resetConnections(world, node);
        await until(world, () => acknowledgingIds(world).includes(node.id), "it has a lease again");
        world.isolate(node);
        await expectSuccessor(world, node, 15_000);
      }));

    test("if it receives nothing, and closes its streams itself", () =>
      withNode(role, async (world, node) => {
        for (const other of world.nodes) {
          if (other !== node) world.rpc.links.block(other.machine, node.machine);
        }
        await expectSuccessor(world, node, 15_000);
      }));
  },
);

// Rule `two-way-reachability`: a firewall blocks connections depending on which node opens them.
import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { isInSync, until, waitFor } from "../../../src/sim/cluster/convergence.ts";
import { checkMajorityServes } from "../../sim/cluster/firewall.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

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
  { role: "the active controller-only node", nodes: SEPARATE, pick: activeController },
  { role: "another voter", nodes: COMBINED, pick: otherBroker },
  { role: "a broker-only node", nodes: SEPARATE, pick: otherBroker },
];

interface Setup extends Omit<(typeof ROLES)[number], "role"> {
  readonly config?: Record<string, string>;
}

/**
 * Runs the script on the picked node, which leads the partition if it is a broker. The partition
 * has no successor for a leader that manages to shrink the ISR, which it tries after 4 seconds.
 */
async function withNode(
  { nodes, pick, config }: Setup,
  script: (world: ClusterWorld, node: ClusterNode) => Promise<void>,
): Promise<void> {
  const random = new SeededRandom("firewall");
  const world = threeNodes(random, {
    nodes,
    config: { "replica.lag.time.max.ms": "4000", "min.insync.replicas": "1", ...config },
    topics: [{ name: PARTITION.topic, partitionCount: 1, replicationFactor: 3, config: {} }],
  });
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

function hasTwoAcknowledgingLeaders(world: ClusterWorld): boolean {
  const replicas = world.brokers.map((node) => world.replica(node, PARTITION));
  return (
    replicas.filter((each) => each instanceof LeaderPartition && each.isLeader && each.mayAck)
      .length > 1
  );
}

describe.for(ROLES)("the cluster serves despite a firewall on $role", (role) => {
  test.for([
    { direction: "inbound", action: "reset" },
    { direction: "inbound", action: "drop" },
    { direction: "outbound", action: "reset" },
    { direction: "outbound", action: "drop" },
  ] as const)("with one lease at a time, under the rule $direction $action", (rule) =>
    withNode(role, async (world, { machine }) => {
      const overlap = waitFor(world, hasTwoAcknowledgingLeaders, 20_000);
      await checkMajorityServes(world, { machine, ...rule });
      expect(await overlap).toBe(false);
    }),
  );
});

test("a voter that accepts no new connections does not stay the active controller", () =>
  withNode({ nodes: SEPARATE, pick: activeController }, async (world, old) => {
    const [closed, other] = world.controllers.filter((node) => node !== old);
    const rule = {
      machine: closed!.machine,
      direction: "inbound",
      action: "reset",
      sparesEstablished: true,
    } as const;
    // The other voter misses a record, so that only the closed one can win the next election.
    world.rpc.links.block(old.machine, other!.machine);
    await new TopicAdmin(world, "creator").create(
      { name: "extra", partitionCount: 1, replicationFactor: 1, config: {} },
      0,
    );
    const remove = world.rpc.addFirewallRule(rule);
    old.powerOff();
    world.rpc.links.healAll();
    expect(await waitFor(world, () => world.leader === closed, 20_000)).toBe(true);
    world.start(old);
    remove();
    await checkMajorityServes(world, rule);
  }));

function blockInbound(world: ClusterWorld, { machine }: ClusterNode): void {
  world.rpc.addFirewallRule({ machine, direction: "inbound", action: "reset" });
}

function isFenced(world: ClusterWorld, { id }: ClusterNode): boolean {
  return world.reference.image.brokers.get(id)!.isFenced;
}

test.for(["an equal", "the longest"])(
  "an unreachable voter with %s log keeps the quorum alive when the leader stops",
  (log) =>
    withNode({ nodes: SEPARATE, pick: activeController }, async (world, old) => {
      const [closed, other] = world.controllers.filter((node) => node !== old);
      blockInbound(world, closed!);
      await world.sleep(10_000);
      if (log === "the longest") world.rpc.links.block(old.machine, other!.machine);
      await new TopicAdmin(world, "creator").create(
        { name: "extra", partitionCount: 1, replicationFactor: 1, config: {} },
        0,
      );
      old.powerOff();
      expect(await waitFor(world, () => world.leader === other, 25_000)).toBe(true);
      expect(await waitFor(world, () => world.leader !== other, 10_000)).toBe(false);
    }),
);

describe("an unreachable broker", () => {
  const setup = { nodes: SEPARATE, pick: otherBroker };
  const events: Record<string, (world: ClusterWorld, node: ClusterNode) => void> = {
    "it reconnects": (world, node) =>
      world.rpc.breakConnections(node.machine, world.leader!.machine),
    "the controller changes": (world) => world.leader!.kill(),
    "the other brokers stop": (world, node) => {
      for (const other of world.brokers) if (other !== node) other.kill();
    },
  };

  test.for(Object.entries(events))("stays fenced when %s", ([, cause]) =>
    withNode(setup, async (world, node) => {
      blockInbound(world, node);
      await until(world, () => isFenced(world, node), "the broker to be fenced");
      // A broker can be unfenced only once it has applied its fencing.
      await world.sleep(3_000);
      cause(world, node);
      expect(await waitFor(world, () => !isFenced(world, node), 10_000)).toBe(false);
    }),
  );

  test("is not fenced with the kafka profile", () =>
    withNode({ ...setup, config: { "holdfast.profile": "kafka" } }, async (world, node) => {
      blockInbound(world, node);
      expect(await waitFor(world, () => isFenced(world, node), 25_000)).toBe(false);
    }));

  test("completes a controlled shutdown promptly", () =>
    withNode(setup, async (world, node) => {
      blockInbound(world, node);
      await world.sleep(6_000);
      const startMs = world.clock.nowMs;
      await node.stop();
      expect(world.clock.nowMs - startMs).toBeLessThan(3_000);
    }));
});

test.for(["drop", "reset"] as const)(
  "a controller that can connect to no broker fences none (%s)",
  (action) => {
    const config = { "broker.session.timeout.ms": "2000", "broker.heartbeat.interval.ms": "500" };
    const setup = { nodes: SEPARATE.slice(0, 4), pick: activeController, config };
    return withNode(setup, async (world, { machine }) => {
      // Reconnect one broker, so that its requests are out of step with those of the others.
      world.rpc.breakConnections(machine, world.node(1).machine);
      await world.sleep(6_000);
      world.rpc.addFirewallRule({ machine, direction: "outbound", action });
      const hasFenced = (): boolean => world.brokers.some((node) => isFenced(world, node));
      expect(await waitFor(world, hasFenced, 15_000)).toBe(false);
    });
  },
);

describe.for(["drop", "reset"] as const)(
  "a broker that only the controller cannot reach (%s)",
  (action) => {
    const setup = { nodes: SEPARATE.slice(0, 4), pick: otherBroker };
    const inbound = { direction: "inbound", action } as const;

    test("keeps its leadership", () =>
      withNode(setup, async (world, { id, machine }) => {
        world.rpc.addFirewallRule({ ...inbound, machine, peer: world.leader!.machine });
        const isDeposed = (): boolean => world.partition(PARTITION)!.leader !== id;
        expect(await waitFor(world, isDeposed, 25_000)).toBe(false);
      }));

    test("is unfenced once the other brokers reach it again", () =>
      withNode(setup, async (world, node) => {
        const { machine } = node;
        world.rpc.addFirewallRule({ ...inbound, machine, peer: world.leader!.machine });
        const remove = world.rpc.addFirewallRule({ ...inbound, machine });
        await until(world, () => isFenced(world, node), "the broker to be fenced");
        remove();
        expect(await waitFor(world, isInSync, 20_000)).toBe(true);
      }));
  },
);

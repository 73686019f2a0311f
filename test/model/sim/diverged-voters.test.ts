import { describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { ignore } from "../../../src/base/ignore.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { DEFAULT_PLAN } from "../../../src/sim/cluster/plan.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import { Triggers } from "../../sim/cluster/triggers.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { Operator } from "../../sim/workloads/quorum/operator.ts";
import { runScript, threeNodes } from "./support/three-nodes.ts";

/** Resolves at the moment of the next election, before the winner has replicated anything. */
async function nextLeader(world: ClusterWorld): Promise<{ node: ClusterNode; epoch: number }> {
  const triggers = new Triggers(world.clock);
  world.observer = triggers;
  const node = must(await triggers.when(() => world.leader, 60_000), "a leader is elected");
  return { node, epoch: node.process!.raft!.leader.leaderEpoch };
}

function hasEpoch({ durableLog }: ClusterNode, epoch: number): boolean {
  return durableLog.batches().some(({ leaderEpoch }) => leaderEpoch === epoch);
}

/** Powers off the next leader once it alone has the first batch of its epoch. */
async function loseNextLeader(world: ClusterWorld): ReturnType<typeof nextLeader> {
  const { node, epoch } = await nextLeader(world);
  world.isolate(node);
  await until(world, () => hasEpoch(node, epoch), "the first batch of the epoch");
  node.powerOff();
  world.rpc.links.healAll();
  return { node, epoch };
}

describe("after leaders have failed before replicating", { timeout: 60_000 }, () => {
  test("a follower truncates although its log lacks the diverging epoch", async () => {
    const random = new SeededRandom("missing epoch");
    const world = threeNodes(random, { config: {}, topics: [] });
    await runScript(world, random, async () => {
      const first = must(world.leader, "the quorum has a leader");
      first.kill();
      const second = await loseNextLeader(world);
      world.start(first);
      const third = await loseNextLeader(world);
      world.start(second.node);
      expect((await nextLeader(world)).node.id).toBe(second.node.id);

      const epochsHeld = () =>
        [second.epoch, third.epoch].filter((epoch) => hasEpoch(third.node, epoch));
      expect(epochsHeld()).toEqual([third.epoch]);
      world.start(third.node);
      await until(world, isInSync, "the cluster to recover");
      expect(epochsHeld()).toEqual([second.epoch]);
    });
  });

  test.each([
    ["a broker too", true],
    ["only a controller", false],
  ])("an observer that blocks the election runs itself, if it is %s", async (name, isBroker) => {
    const random = new SeededRandom(name);
    const nodes = [...DEFAULT_PLAN.nodes, { nodeId: 4, isBroker, isController: true }];
    const world = threeNodes(random, {
      nodes,
      isQuorumDynamic: true,
      config: {},
      topics: [],
    });
    const first = world.node(1);
    const observer = world.node(4);
    const operator = new Operator(world);
    await runScript(world, random, async () => {
      const hasThreeVoters = () => world.voters.committed.length === 3;
      await operator.add(world.node(2));
      await operator.add(world.node(3));
      await until(world, () => hasThreeVoters() && isInSync(world), "three voters");

      // Only the first leader's log makes the observer a voter.
      const triggers = new Triggers(world.clock);
      world.observer = triggers;
      operator.add(observer).catch(ignore);
      const { raft } = must(first.process, "the node is running");
      expect(await triggers.whenTrue(() => raft?.quorum.voters.length === 4, 5_000)).toBe(true);
      world.isolate(first);
      await until(world, () => first.durableLog.endOffset() === raft?.nextOffset, "the fsync");
      first.powerOff();

      // Only the observer copies the second leader's log, and that leader never returns.
      const second = await nextLeader(world);
      const third = world.node(second.node.id === 2 ? 3 : 2);
      third.kill();
      await until(world, () => hasEpoch(observer, second.epoch), "the observer to fetch");
      second.node.powerOff();
      world.rpc.links.healAll();
      world.start(first);
      world.start(third);

      expect((await nextLeader(world)).node.id).toBe(observer.id);
      await until(world, () => world.leader === first || world.leader === third, "a voter to lead");
      const topic = { name: "new", partitionCount: 1, replicationFactor: 1, config: {} };
      await new TopicAdmin(world, "creator").create(topic, 0);
      expect(hasThreeVoters()).toBe(true);
    });
  });
});

import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import { grownQuorumConfigOf } from "../../../src/sim/cluster/plan.ts";
import { Triggers } from "../../sim/cluster/triggers.ts";
import { Operator } from "../../sim/workloads/quorum/operator.ts";
import { runScript, threeNodes } from "./support/three-nodes.ts";

// The log of a dynamic quorum begins with a single voter, node 1, whose disk is replaced here.

test.each([
  ["its own former disk", 1],
  ["the former disk of another node", 2],
])(
  "an observer finds a new leader if the only voter in its log is %s",
  { timeout: 60_000 },
  async (name, nodeId) => {
    const random = new SeededRandom(name);
    const config = { "controller.quorum.fetch.max.bytes": "1" };
    const world = threeNodes(random, { isQuorumDynamic: true, topics: [], config });
    const triggers = new Triggers(world.clock);
    world.observer = { afterEvent: () => triggers.afterEvent() };
    const operator = new Operator(world);
    const complete = () => until(world, () => operator.isQuorumComplete, "three voters");
    const first = world.node(1);
    const node = world.node(nodeId);
    await runScript(world, random, async () => {
      void operator.run(() => false);
      await complete();
      first.config = grownQuorumConfigOf(world.plan, first.id);
      world.corruptedNodes.add(first.id);
      first.wipe();
      operator.restore(first);
      await complete();

      // The leader does not announce itself to a node that has been removed.
      await Promise.all([first, node].map((each) => operator.retire(each, 5_000)));
      node.wipe();
      world.start(node);
      const hasFirstBatch = () => (node.process?.raft?.nextOffset ?? 0) > 0;
      expect(await triggers.whenTrue(hasFirstBatch, 10_000)).toBe(true);
      const leader = must(world.leader, "the quorum has a leader");
      leader.kill();
      await world.sleep(3_000);
      world.start(leader);
      await complete();
    });
  },
);

import { expect, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { ClusterNode, type NodeWatcher } from "../../../src/sim/cluster/node.ts";
import { nodeOptionsOf } from "../../../src/sim/cluster/plan.ts";
import { runScript, threeNodes } from "./support/three-nodes.ts";

// Rule `quorum-bootstrap`: controller 1 returns with an empty disk, and a config that names only itself.

const ALONE = { "controller.quorum.voters": "", "controller.quorum.bootstrap.servers": "n1:9093" };
const DEDICATED = [1, 2, 3, 4, 5, 6].map((nodeId) => ({
  nodeId,
  isBroker: nodeId > 3,
  isController: nodeId <= 3,
}));

test.each([
  ["the other nodes are running", {}, false],
  ["the other nodes start later", {}, true],
  ["dedicated controllers and brokers start later", { nodes: DEDICATED }, true],
])(
  "no node follows a second quorum, and its founder stops, if %s",
  { timeout: 60_000 },
  async (name, plan, doAllCrash) => {
    const random = new SeededRandom(name);
    const world = threeNodes(random, plan);
    const startFailures: string[] = [];
    // The world's checks know one quorum, so they watch only the other nodes.
    const watcher: NodeWatcher = {
      watchRaft: (_node, raft) => raft,
      watchRpc: (_node, rpc) => rpc,
      interceptionOf: () => ({}),
      onExit: ignore,
      onLog: ignore,
      onStartFailure: (_node, error) => void startFailures.push(String(error)),
    };
    const { clock, net, rpc, trace } = world;
    const offload = new InlineOffload();
    const founder = new ClusterNode(
      { clock, net, rpc, trace, offload, watcher, random: random.fork("founder") },
      nodeOptionsOf({ ...world.plan, config: ALONE }, world.plan.nodes[0]!),
    );
    await runScript(world, random, async () => {
      expect(world.leader?.id).toBe(1);
      if (doAllCrash) for (const node of world.nodes) node.kill();
      world.node(1).wipe();
      void founder.start();
      for (const node of world.nodes.slice(1).reverse()) {
        await world.sleep(3_000);
        world.start(node);
      }
      await until(world, () => !founder.isRunning, "the founder to exit");
      await founder.start();
      expect(startFailures).toEqual([expect.stringContaining("list all controllers")]);

      // The remedy: an empty disk, and a config with all controllers.
      world.start(world.node(1));
      await until(world, isInSync, "the cluster to recover");
    });
  },
);

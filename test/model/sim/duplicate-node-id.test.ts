import { describe, expect, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { ClusterNode, type NodeWatcher } from "../../../src/sim/cluster/node.ts";
import { nodeOptionsOf } from "../../../src/sim/cluster/plan.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { runScript, threeNodes } from "./support/three-nodes.ts";

// Rule `quorum-bootstrap`: a second process has the node id and voter list of a running voter, and an empty disk.
// It looks like that voter after a disk replacement. Only `PeerTransport` keeps it from the seat: it exchanges
// Raft messages with one process for each voter id, so the duplicate never gets the log, which it needs to join.

class Duplicate extends ClusterNode {
  override get machine(): string {
    return "duplicate";
  }
}

/** The world's checks know one process for each node id, so they do not watch the duplicate. */
const UNWATCHED: NodeWatcher = {
  watchRaft: (_node, raft) => raft,
  watchRpc: (_node, rpc) => rpc,
  interceptionOf: () => ({}),
  onExit: ignore,
  onLog: ignore,
  onStartFailure: ignore,
};

function duplicateOf(world: ClusterWorld, nodeId: number): ClusterNode {
  const { clock, net, rpc, trace, plan } = world;
  const offload = new InlineOffload();
  const config = { listeners: "PLAINTEXT://127.0.0.1:19092,CONTROLLER://duplicate:9093" };
  return new Duplicate(
    { clock, net, rpc, trace, offload, watcher: UNWATCHED, random: new SeededRandom("duplicate") },
    nodeOptionsOf(plan, { nodeId, isBroker: true, isController: true, config }),
  );
}

describe.each([
  ["by default", {}],
  ["with auto-join on", { "controller.quorum.auto.join.enable": "true" }],
])("%s, a second process with the node id", { timeout: 60_000 }, (name, config) => {
  test.each([
    ["the active controller", 1],
    ["a follower", 2],
  ])("of %s does not take its seat", async (_role, nodeId) => {
    const random = new SeededRandom(name);
    const world = threeNodes(random, { config });
    const duplicate = duplicateOf(world, nodeId);
    await runScript(world, random, async () => {
      expect(world.leader?.id).toBe(1);
      const seats = () => [world.voters.committed, world.reference.image.controllers.get(nodeId)];
      const before = seats();
      const warnings: string[] = [];
      world.observer = { onWarning: (text) => warnings.push(text) };
      world.start(duplicate);
      await world.sleep(15_000);
      expect(seats()).toEqual(before);
      expect(warnings.join()).toContain(`two nodes have node.id=${nodeId}`);

      // The quorum needs the real voter's vote now, and the next leader must reject the duplicate too.
      const other = world.node(nodeId === 1 ? 2 : 1);
      other.kill();
      await world.sleep(15_000);
      expect(world.leader).not.toBeNull();
      world.start(other);
      await until(world, isInSync, "the cluster to recover");
      expect(seats()).toEqual(before);
      expect(duplicate.process?.isStarted).toBe(false);
    });
  });

  test("of a voter does not take its seat before the leader has reconnected to that voter", async () => {
    const random = new SeededRandom(name);
    const world = threeNodes(random, { config });
    const duplicate = duplicateOf(world, 2);
    await runScript(world, random, async () => {
      const voter = world.node(2);
      const before = world.voters.committed;
      voter.kill();
      // The leader's reconnect backoff grows meanwhile.
      await world.sleep(5_000);
      world.start(voter);
      await until(world, () => voter.process?.raft?.leader.leaderId === 1, "the voter to follow");
      world.start(duplicate);
      await world.sleep(10_000);
      expect(duplicate.process?.raft?.nextOffset ?? 0).toBe(0);
      expect(world.voters.committed).toEqual(before);
    });
  });
});

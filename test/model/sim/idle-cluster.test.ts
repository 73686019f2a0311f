import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { FaultSchedule } from "../../sim/cluster/faults.ts";
import { checkIdleClusterStaysUnfenced, type ShortFault } from "../../sim/cluster/idle-cluster.ts";
import { collectFindings, runScript, threeNodes } from "./support/three-nodes.ts";

// Invariant `idle-cluster-stays-unfenced`. With a single voter, no follower can name the leader to a
// broker that has lost it, so the broker depends on the leader's response to its fetch.

const CONTROLLER_ID = 3;
const NODES = [1, 2, 3].map((nodeId) => ({
  nodeId,
  isBroker: nodeId !== CONTROLLER_ID,
  isController: nodeId === CONTROLLER_ID,
}));

/** Returns the findings of the check. */
async function findingsAfter(
  { nodeId, ...fault }: Omit<ShortFault, "node"> & { readonly nodeId: number },
  config: Record<string, string> = {},
): Promise<readonly string[]> {
  const random = new SeededRandom("idle cluster");
  const world = threeNodes(random, { nodes: NODES, topics: [], config });
  const findings = collectFindings(world, "idle-cluster-stays-unfenced");
  const schedule = new FaultSchedule(world, { faults: {} }, random);
  await runScript(world, random, () =>
    checkIdleClusterStaysUnfenced(schedule, { node: world.node(nodeId), ...fault }),
  );
  return findings;
}

describe("an idle cluster with one controller", { timeout: 60_000 }, () => {
  describe.each(["durable", "kafka"])("in the %s profile", (profile) => {
    test.each([
      { kind: "pause", nodeId: CONTROLLER_ID },
      { kind: "isolation", nodeId: CONTROLLER_ID },
      { kind: "pause", nodeId: 1 },
      { kind: "isolation", nodeId: 1 },
    ] as const)("fences no broker after a short $kind of node $nodeId", async (fault) => {
      const config = profile === "kafka" ? { "holdfast.profile": profile } : {};
      expect(await findingsAfter({ durationMs: 4_500, ...fault }, config)).toEqual([]);
    });
  });

  test("fences a broker that is paused for longer than its session", async () => {
    expect(await findingsAfter({ kind: "pause", nodeId: 1, durationMs: 12_000 })).toEqual([
      expect.stringContaining("Broker 1 was fenced"),
    ]);
  });
});

import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { LocalNodes } from "../../../src/cluster/local-nodes.ts";
import { DURABLE_CONFIG, threeNodes } from "../quorum/nodes.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { expectNothingLost, PLAN, printReport } from "./cluster-report.ts";
import { type Fault, killClusterRounds, type Round } from "./cluster-rounds.ts";
import { buildOf, earlierCommit } from "./earlier-build.ts";

const commit = earlierCommit();
if (commit === null)
  console.log("Skipping the rolling upgrade test: the earlier commit is not in this checkout");

/**
 * A fault that shuts a node down cleanly and, once the others have taken over, brings it back with
 * `comeBack`.
 */
function stop(nodes: LocalNodes, name: string, comeBack: (nodeId: number) => Promise<void>): Fault {
  return {
    name,
    begin: async ([nodeId]) => expect(await nodes.stop(nodeId!)).toBe(0),
    end: ([nodeId]) => comeBack(nodeId!),
  };
}

/** Applies each fault to every node, one node at a time. */
async function runRollingFaults(nodes: LocalNodes, ...faults: readonly Fault[]): Promise<void> {
  const rounds = faults.flatMap((fault) => nodes.ids.map((victim): Round => ({ victim, fault })));
  const report = await killClusterRounds(nodes, { ...PLAN, rounds });
  printReport("three processes", report);
  expectNothingLost(report, rounds.length);
}

describe("rolling faults on three nodes, under producers and a committing group", () => {
  test("a rolling restart loses and duplicates nothing, and replicas are identical", async () => {
    await withTemporaryFolder(async (folder) => {
      const nodes = await threeNodes(folder, DURABLE_CONFIG);
      await runRollingFaults(
        nodes,
        stop(nodes, "restart", (nodeId) => nodes.start([nodeId])),
      );
    });
  });

  test.skipIf(commit === null)(
    "a rolling upgrade from the previous build and a downgrade lose nothing",
    async () => {
      await withTemporaryFolder(async (folder) => {
        const sources = join(folder, "earlier");
        await mkdir(sources);
        const earlier = await buildOf(commit!, sources);
        const nodes = await threeNodes(folder, DURABLE_CONFIG);
        for (const nodeId of nodes.ids) nodes.spawn(nodeId, {}, earlier);
        await runRollingFaults(
          nodes,
          stop(nodes, "upgrade", (nodeId) => nodes.start([nodeId])),
          stop(nodes, "downgrade", (nodeId) => {
            nodes.spawn(nodeId, {}, earlier);
            return nodes.start([nodeId]);
          }),
        );
      });
    },
  );

  test("a node that loses its disk replicates everything back, byte for byte", async () => {
    await withTemporaryFolder(async (folder) => {
      const nodes = await threeNodes(folder, {
        ...DURABLE_CONFIG,
        "controller.quorum.auto.join.enable": "true",
      });
      await runRollingFaults(
        nodes,
        stop(nodes, "lost disk", async (nodeId) => {
          await rm(nodes.dataDirectoryOf(nodeId), { recursive: true });
          await nodes.start([nodeId]);
          // Wait until it is a voter again: two of the three voters must remain when the next disk
          // is lost.
          await nodes.node(nodeId).waitForOutput("Joined the controller quorum as a voter");
        }),
      );
    });
  });
});

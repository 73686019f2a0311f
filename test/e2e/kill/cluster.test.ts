import { describe, test } from "vitest";
import { type Cluster, type ClusterNode, startCluster } from "../../../src/index.ts";
import { START_TIMEOUT_MS, startNodes, stopCleanly, waitForLog } from "../../support/clusters.ts";
import { expectNothingLost, PLAN, printReport } from "./cluster-report.ts";
import { killClusterRounds, type Round } from "./cluster-rounds.ts";
import { serversOf } from "./servers.ts";

/** Starts three nodes with the durable configuration and the OS page cache. */
function startThreeNodes(): Promise<Cluster> {
  return startCluster({
    profile: "durable",
    config: { "holdfast.disk.page.cache": "os" },
    timeoutMs: START_TIMEOUT_MS,
  });
}

/** Shuts each node down cleanly, one at a time, and once the others have taken over brings it back. */
async function roll(
  cluster: Cluster,
  name: string,
  comeBack: (node: ClusterNode) => Promise<void>,
): Promise<void> {
  const rounds = cluster.nodes.map((node): Round => ({
    victim: node.id,
    fault: { name, begin: () => stopCleanly(node), end: () => comeBack(node) },
  }));
  const report = await killClusterRounds(serversOf(cluster), { ...PLAN, rounds });
  printReport("three processes", report);
  expectNothingLost(report, rounds.length);
}

describe("rolling faults on three nodes, under producers and a committing group", () => {
  test("a rolling restart loses and duplicates nothing, and replicas are identical", async () => {
    await using cluster = await startThreeNodes();
    await roll(cluster, "restart", (node) => startNodes([node]));
  });

  test("a node that loses its disk replicates everything back, byte for byte", async () => {
    await using cluster = await startThreeNodes();
    await roll(cluster, "lost disk", async (node) => {
      const { length } = await node.logs();
      await node.wipeDisk();
      await startNodes([node]);
      // Two of the three voters must remain when the next disk is lost.
      await waitForLog(node, "Joined the controller quorum as a voter", length);
    });
  });
});

test("the kafka profile loses and duplicates nothing at kill -9 of a leader and of the active controller", async () => {
  await using cluster = await startCluster({
    profile: "kafka",
    config: { "holdfast.disk.page.cache": "os" },
    timeoutMs: START_TIMEOUT_MS,
  });
  const rounds: Round[] = [{ victim: "leader" }, { victim: "controller" }];
  const report = await killClusterRounds(serversOf(cluster), { ...PLAN, rounds });
  printReport("kafka profile", report);
  expectNothingLost(report, rounds.length);
});

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { clusterCommandLine } from "../../../../src/cli/cluster/command-line.ts";
import { withTemporaryFolder } from "../../../support/broker-process.ts";

test("rejects --nodes below the size of the existing cluster", async () => {
  await withTemporaryFolder(async (data) => {
    for (const nodeId of [1, 2, 3]) await writeFile(join(data, `node-${nodeId}.log`), "");
    expect(clusterCommandLine(["--data", data])).toMatchObject({ kind: "run", nodeCount: 3 });
    expect(clusterCommandLine(["--data", data, "--nodes", "5"])).toMatchObject({ nodeCount: 5 });
    expect(clusterCommandLine(["--data", data, "--nodes", "1"])).toEqual({
      ...{ kind: "exit", code: 2 },
      text: `cluster: --nodes 1: ${data} already holds a cluster of 3 nodes; use another --data directory\nRun "bin/cluster --help" for usage.`,
    });
  });
});

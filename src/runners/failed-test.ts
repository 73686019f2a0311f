import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { statusText } from "../cli/cluster/tables.ts";
import { messageOf } from "../client/errors.ts";
import type { Cluster } from "../index.ts";

/** Returns the state of a failed test's cluster. It saves the nodes' logs, which a temporary cluster removes when it closes. */
export async function describeCluster(cluster: Cluster): Promise<string> {
  try {
    const status = statusText(await cluster.status());
    const folder = await mkdtemp(join(tmpdir(), "holdfast-logs-"));
    for (const node of cluster.nodes)
      await writeFile(join(folder, `node-${node.id}.log`), await node.logs());
    return `The cluster at the end of the test:\n\n${status}\n\nThe nodes' logs are in ${folder}`;
  } catch (error) {
    return `Failed to describe the test's cluster: ${messageOf(error)}`;
  }
}

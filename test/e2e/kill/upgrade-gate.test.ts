import { expect, test } from "vitest";
import { type ClusterNode, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { request } from "../../compat/transactions/requests.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { START_TIMEOUT_MS, startNodes, waitForLog } from "../../support/clusters.ts";
import { until } from "../../support/until.ts";
import { buildOf, earlierCommit } from "./earlier-build.ts";

/** A commit whose build cannot replay ACL, SCRAM credential and client quota records. */
const commit = earlierCommit("839c980c");

/** Sets a quota through a broker. Returns the error message, or null on success. */
async function setQuota(broker: ClusterNode): Promise<string | null> {
  const entity = [{ entityType: "user", entityName: "alice" }];
  const ops = [{ key: "producer_byte_rate", value: 1024, remove: false }];
  const body = { entries: [{ entity, ops }], validateOnly: false };
  return (await request(broker, APIS.alterClientQuotas, 1, body)).entries[0]!.errorMessage;
}

test.skipIf(commit === null)(
  "a quota is stored only after the last node's upgrade, and then keeps older builds out",
  async () => {
    await withTemporaryFolder(async (folder) => {
      const program = await buildOf(commit!, folder);
      await using cluster = await startCluster({
        nodes: [{}, {}, { roles: ["controller"] }, { roles: ["broker"] }],
        timeoutMs: START_TIMEOUT_MS,
      });
      const [controller, broker] = [cluster.node(3), cluster.node(4)];
      await Promise.all(cluster.nodes.map((node) => node.wipeDisk()));
      await startNodes(cluster.nodes, { program });
      const upgrade = (node: ClusterNode) => node.restart({ timeoutMs: START_TIMEOUT_MS });

      await upgrade(cluster.node(1));
      await upgrade(cluster.node(2));
      // An upgraded node must be the active controller. One of the two forwards to the other.
      await controller.stop();
      expect(await setQuota(cluster.node(1))).toMatch(/every node supports them.*: 3, 4\.$/);
      expect(await setQuota(cluster.node(2))).toMatch(/every node supports them.*: 3, 4\.$/);
      await upgrade(broker);
      expect(await setQuota(broker)).toMatch(/: 3\.$/);
      await startNodes([controller]);
      await until(async () => (await setQuota(broker)) === null, "the controller has registered");

      await broker.stop();
      await expect(startNodes([broker], { program })).rejects.toThrow();
      expect(await broker.logs()).toMatch(/Upgrade the broker|record type must be supported/);
      await controller.stop();
      // A controller may report that it has started before it reaches the record.
      await Promise.allSettled([startNodes([controller], { program })]);
      await waitForLog(controller, "record type must be supported");
      await until(() => controller.state !== "running", "the older controller has exited");
    });
  },
);

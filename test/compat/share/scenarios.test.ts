import { expect, test } from "vitest";
import { consumerScenarios, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { toHaveNoDataLoss } from "../../../src/runners/matchers.ts";
import { EARLIEST, senderTo, startWorker } from "../../e2e/audit/share-workers.ts";
import { request } from "../transactions/requests.ts";

expect.extend({ toHaveNoDataLoss });

test.for([...consumerScenarios, "application-crash-before-commit", "application-crash"] as const)(
  "a correct queue worker loses nothing in %s",
  { timeout: 300_000 },
  async (name) => {
    await using cluster = await startCluster({ groups: { jobs: { config: EARLIEST } } });
    await cluster.createTopic("jobs");
    const { sink, crash } = startWorker(cluster, "jobs", "retry");
    const traffic = cluster.keepSending("jobs", await senderTo(cluster, "jobs"), { sink });
    await expect.poll(sink, { timeout: 60_000 }).not.toHaveLength(0);

    const options = name.startsWith("application") ? { crash } : {};
    await cluster.scenario(name, { ...options, outageMs: 5_000 });
    // The session of a killed worker would hold its partitions for 45 s.
    const coordinator = await cluster.coordinatorOf({ group: "jobs" });
    const body = { groupIds: ["jobs"], includeAuthorizedOperations: false };
    const { groups } = await request(coordinator, APIS.shareGroupDescribe, 1, body);
    expect(groups[0]!.members.length).toBeLessThan(2);
    await traffic.waitForAcks(50);

    await expect(traffic).toHaveNoDataLoss();
  },
);

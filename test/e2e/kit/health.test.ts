// What an operator sees of a cluster in trouble: /readyz, the metrics and `holdfast cluster status`.
import { expect, test } from "vitest";
import { statusText } from "../../../src/cli/cluster/tables.ts";
import { type ClusterNode, startCluster } from "../../../src/index.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { sendOnce } from "./kafkajs.ts";

const POLL = { timeout: START_TIMEOUT_MS };

async function healthOf({ adminUrl }: ClusterNode) {
  const response = await fetch(`${adminUrl}/readyz`);
  const { status } = (await response.json()) as { status: string };
  const metrics = await (await fetch(`${adminUrl}/metrics`)).text();
  const full = /^holdfast_log_directory_full\{.*\} (\d)$/m.exec(metrics)?.[1];
  return { code: response.status, status, full };
}

test("a node with a full disk stays ready, and reports it until there is space again", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    topics: { orders: { partitions: 1 } },
  });
  const node = cluster.node(1);
  expect(await healthOf(node)).toEqual({ code: 200, status: "ready", full: "0" });

  const fault = await node.injectDiskFault({
    fault: { kind: "error", code: "ENOSPC" },
    operation: "writev",
    sticky: true,
  });
  await expect(sendOnce(node, "orders", "rejected")).rejects.toThrow();
  await expect
    .poll(() => healthOf(node), POLL)
    .toEqual({ code: 200, status: "degraded", full: "1" });
  expect(statusText(await cluster.status())).toMatch(
    /Node 1 is degraded\. Log directory \S+ is full/,
  );

  await fault.remove();
  await cluster.waitUntilHealthy();
  expect(await healthOf(node)).toEqual({ code: 200, status: "ready", full: "0" });
});

test("the status does not count a dead leader's partitions as online when no controller can replace it", async () => {
  const topics = { small: { partitions: 3 }, large: { partitions: 30 } };
  await using cluster = await startCluster({
    profile: "durable",
    topics,
    timeoutMs: START_TIMEOUT_MS,
  });
  const controller = await cluster.controller();
  await Promise.all(cluster.nodes.filter((node) => node !== controller).map((node) => node.kill()));
  const text = statusText(await cluster.status());
  expect(text).toMatch(/^small\/\d +\d \(down\)/m);
  expect(text).toMatch(
    /large: 30 partitions, [1-9]\d* offline, 30 under-replicated, .*unknown for/,
  );
});

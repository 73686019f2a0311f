import { expect, onTestFinished, test } from "vitest";
import { startTestCluster, startTraffic } from "./helpers.js";
import { createReconnectingProducer } from "./reconnecting-producer.js";

const failWrites = (node, code) =>
  node.injectDiskFault({ fault: { kind: "error", code }, operation: "writev" });

test.for([
  { name: "kill -9", inject: (leader) => leader.kill() },
  { name: "shutdown", inject: (leader) => leader.stop() },
  { name: "lost disk", inject: (leader) => leader.wipeDisk() },
  { name: "pause", inject: (leader) => leader.pause() },
  { name: "isolation", inject: (leader, cluster) => cluster.isolate(leader) },
  { name: "power loss", inject: (leader) => leader.powerOff(), onlyHoldfast: true },
  { name: "disk error", inject: (leader) => failWrites(leader, "EIO"), onlyHoldfast: true },
  { name: "full disk", inject: (leader) => failWrites(leader, "ENOSPC"), onlyHoldfast: true },
])("writes resume after the leader's $name", async ({ inject, onlyHoldfast = false }, { skip }) => {
  const isKafka = process.env.TARGET === "kafka";
  skip(onlyHoldfast && isKafka, "Holdfast cannot cut the power or fail the disk of Apache Kafka");
  const cluster = await startTestCluster({ topics: { orders: {} } });
  const producer = createReconnectingProducer(cluster.brokers);
  onTestFinished(() => producer.disconnect());
  const traffic = startTraffic(cluster, producer, "orders");
  await traffic.waitForAcks(50);

  const leader = await cluster.leaderOf("orders", 0);
  await inject(leader, cluster);
  await cluster.waitForLeaderChange("orders", 0, { from: leader });
  await traffic.waitForAcks(50, { timeoutMs: 120_000 });

  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});

import { expect, test } from "holdfast-kafka/test";
import { startTraffic } from "./helpers.js";
import { createReconnectingProducer } from "./reconnecting-producer.js";

const failWrites = (node, code) =>
  node.injectDiskFault({ fault: { kind: "error", code }, operation: "writev" });

// Holdfast cannot cut the power of Apache Kafka, or fail its disk.
const ONLY_ON_HOLDFAST = [
  { name: "power loss", inject: (leader) => leader.powerOff() },
  { name: "disk error", inject: (leader) => failWrites(leader, "EIO") },
  { name: "full disk", inject: (leader) => failWrites(leader, "ENOSPC") },
];

test.concurrent.for([
  { name: "kill -9", inject: (leader) => leader.kill() },
  { name: "shutdown", inject: (leader) => leader.stop() },
  { name: "lost disk", inject: (leader) => leader.wipeDisk() },
  { name: "pause", inject: (leader) => leader.pause() },
  { name: "isolation", inject: (leader, cluster) => cluster.isolate(leader) },
  ...(process.env.TARGET === "kafka" ? [] : ONLY_ON_HOLDFAST),
])("writes resume after the leader's $name", async ({ inject }, { cluster, onTestFinished }) => {
  await cluster.createTopic("orders");
  const producer = createReconnectingProducer(cluster.brokers);
  onTestFinished(() => producer.disconnect());
  const traffic = startTraffic(cluster, producer, "orders");
  await traffic.waitForAcks(50);

  const leader = await cluster.leaderOf("orders", 0);
  await inject(leader, cluster);
  await cluster.waitForLeaderChange("orders", { from: leader });
  await traffic.waitForAcks(50, { timeoutMs: 120_000 });

  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});

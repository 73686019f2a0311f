import { spawn } from "node:child_process";
import { expect, onTestFinished, test } from "vitest";
import { connectProducer, startTestCluster, startTraffic, valuesIn } from "./helpers.js";

test("each order is shipped although the leader of the shipments is killed", async () => {
  const cluster = await startTestCluster({ topics: { orders: {}, shipments: {} } });
  const env = { ...process.env, KAFKA_BOOTSTRAP_SERVERS: cluster.brokers.join() };
  const service = spawn("node", ["shipping.js"], { env, stdio: "inherit" });
  onTestFinished(() => service.kill());
  const producer = await connectProducer(cluster);
  const traffic = startTraffic(cluster, producer, "orders", { sink: "shipments" });
  await expect.poll(() => valuesIn(cluster, "shipments")).not.toHaveLength(0);

  await cluster.scenario("unreplicated-tail", { topic: "shipments" });
  await traffic.waitForAcks(100);

  await expect(traffic).toHaveNoDataLoss();
});

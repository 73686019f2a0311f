import { spawn } from "node:child_process";
import { expect, test } from "holdfast-kafka/test";
import { connectProducer, startTraffic } from "./helpers.js";

test.override({ clusterOptions: { topics: { orders: {}, shipments: {} } } });

test("shipments survive kill -9 of their leader", async ({ cluster, onTestFinished }) => {
  const env = { ...process.env, KAFKA_BOOTSTRAP_SERVERS: cluster.brokers.join() };
  const service = spawn("node", ["shipping.js"], { env, stdio: "inherit" });
  onTestFinished(() => service.kill());
  await using producer = await connectProducer(cluster);
  const traffic = startTraffic(cluster, producer, "orders", { sink: "shipments" });
  await expect.poll(() => cluster.readTopic("shipments")).not.toHaveLength(0);

  await cluster.scenario("unreplicated-tail", { topic: "shipments" });
  await traffic.waitForAcks(100);

  await expect(traffic).toHaveNoDataLoss();
});

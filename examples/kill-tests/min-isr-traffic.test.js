import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

const broker = { roles: ["broker"] };
test.override({ clusterOptions: { nodes: [broker, broker, { roles: ["controller"] }] } });

test("below min ISR, sends fail and nothing acknowledged is lost", async ({ cluster }) => {
  await cluster.createTopic("orders", { replicas: [1, 2], config: { "min.insync.replicas": 2 } });
  await using producer = await connectProducer(cluster, { retry: { retries: 0 } });
  const send = (id) => producer.send({ topic: "orders", timeout: 1000, messages: [{ value: id }] });
  const traffic = cluster.keepSending("orders", send);
  await traffic.waitForAcks(50);

  await cluster.node(2).kill();
  await cluster.waitForIsr("orders", { size: 1 });
  await traffic.waitForFailures(10);
  await cluster.node(2).start();
  await traffic.waitForAcks(50);

  const { failed, lost } = await traffic.stop();
  expect(lost).toEqual([]);
  expect(failed.map(({ error }) => error.message).join()).toContain("fewer in-sync replicas");
  await expect(cluster).toHaveNoDataLoss({ failedWrites: { atMost: failed.length } });
});

import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

test.override({ clusterOptions: { nodes: 1, topics: { orders: { partitions: 2 } } } });

test.concurrent.for([
  { name: "concurrent sends", concurrency: 2, key: "k", loses: true },
  { name: "sends without a key", concurrency: 1, key: null, loses: true },
  { name: "one send at a time, with a key", concurrency: 1, key: "k", loses: false },
])("$name, loses a record: $loses", async ({ concurrency, key, loses }, { cluster }) => {
  const retry = { initialRetryTime: 1000 }; // So that a concurrent send comes before the retry.
  await using producer = await connectProducer(cluster, { idempotent: true, retry });
  const send = (id) => producer.send({ topic: "orders", messages: [{ key, value: id }] });
  const traffic = cluster.keepSending("orders", send, { concurrency });
  await traffic.waitForAcks(20);

  await cluster.injectRequestFault({ api: "Produce", action: "drop-response", times: 1 });
  await traffic.waitForAcks(20);

  const { lost, duplicated } = await traffic.stop();
  expect([lost.length > 0, duplicated.length > 0]).toEqual([loses, loses]);
});

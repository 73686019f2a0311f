import { expect, test } from "holdfast-kafka/test";
import { vi } from "vitest";
import { connectProducer } from "./helpers.js";

const inOneSend = (producer, messages) => producer.send({ topic: "orders", messages });
const inSeparateSends = (producer, messages) =>
  Promise.all(messages.map((message) => inOneSend(producer, [message])));
const withOwnRetries = (producer, messages) =>
  vi.waitFor(() => inOneSend(producer, messages), { timeout: 60_000 }); // Repeats it after an error.

test.concurrent.for([
  { name: "one send to three partitions", write: inOneSend, loses: true },
  { name: "a send per partition", write: inSeparateSends, loses: false },
  { name: "retries of our own", write: withOwnRetries, retry: { retries: 0 }, loses: false },
])("$name, loses a record: $loses", async ({ write, retry, loses }, { cluster }) => {
  await cluster.createTopic("orders", { partitions: 3 });
  await using producer = await connectProducer(cluster, { retry });
  const others = [1, 2].map((partition) => ({ partition, value: "another order" }));
  const send = (id) => write(producer, [{ partition: 0, value: id }, ...others]);
  const traffic = cluster.keepSending("orders", send);
  await traffic.waitForAcks(20);

  // Hold the next request for partition 0, so that it is in flight when its leader is killed.
  const leader = await cluster.leaderOf("orders", 0);
  const rule = { api: "Produce", node: leader, action: "blackhole" };
  await (await cluster.injectRequestFault(rule)).waitForHit();
  await cluster.readTopic("orders"); // Waits until the other partitions have replicated their part.
  await leader.kill();
  await traffic.waitForAcks(20);

  const { failed, lost } = await traffic.stop();
  expect(failed).toEqual([]); // Every send has reported success.
  expect(lost).toHaveLength(loses ? 1 : 0);
});

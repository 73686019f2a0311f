// Disk errors for which no request waits. test/e2e/ext4 has those of the real kernel.
import { expect, test } from "vitest";
import { WRITE_BEHIND_BYTES } from "../../../src/storage/manager/monitored-disk.ts";
import { startBroker } from "../../support/clusters.ts";
import { kafkaClientWith } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";

const TOPIC = "orders";
const SEGMENTS = `${TOPIC}-0/*.log`;
const VALUE = Buffer.alloc(WRITE_BEHIND_BYTES / 4);

test("an injected fault fails a background fsync, which takes the log directory offline", async () => {
  await using cluster = await startBroker({}, { topics: { [TOPIC]: {} } });
  const node = cluster.node(1);
  await node.injectDiskFault({ operation: "datasync", path: SEGMENTS, fault: { kind: "error" } });
  await produce(cluster.brokers, 4);
  // This write starts the fsync, so its response races with the failure.
  await Promise.allSettled([produce(cluster.brokers, 1)]);
  await until(
    async () => (await node.logs()).includes("Log directory is offline"),
    "the log directory is offline",
  );
});

test("a shutdown in which a segment fails to close is not clean", async () => {
  await using cluster = await startBroker({}, { topics: { [TOPIC]: {} } });
  const node = cluster.node(1);
  await produce(cluster.brokers, 1);
  await node.injectDiskFault({ operation: "close", path: SEGMENTS, fault: { kind: "error" } });
  await node.stop();
  expect(node.state).toBe("crashed");
  expect(await node.logs()).toContain("Shutdown is not clean");
  await node.start();
  expect(await node.logs()).toContain("Recovered log");
});

async function produce(brokers: string[], count: number): Promise<void> {
  const producer = kafkaClientWith({ brokers, retry: { retries: 0 } }).producer();
  try {
    await producer.connect();
    for (let index = 0; index < count; index += 1) {
      await producer.send({ topic: TOPIC, messages: [{ value: VALUE }] });
    }
  } finally {
    await producer.disconnect();
  }
}

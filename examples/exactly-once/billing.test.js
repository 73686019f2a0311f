import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "holdfast-kafka";
import { Kafka, logLevel } from "kafkajs";
import { runBilling } from "./billing.js";

await test("each order gets exactly one invoice", { timeout: 120_000 }, async (t) => {
  // Without an fsync of every write, the power loss below would take committed transactions.
  const config = { "log.flush.interval.messages": 1 };
  const cluster = await startCluster({ config, topics: { orders: {}, invoices: {} } });
  t.after(() => cluster.close());
  const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING });
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: "orders", messages: ["a", "b", "c"].map((value) => ({ value })) });
  await producer.disconnect();

  // The second commit fails, so the service exits with the invoice for "b" already in the log.
  await cluster.injectRequestFault({
    api: "EndTxn",
    transactionalId: "billing-1",
    skip: 1,
    times: 1,
    action: "error",
    error: "UNKNOWN_SERVER_ERROR",
  });
  await assert.rejects(runBilling(kafka, "c"), { type: "UNKNOWN" });
  await cluster.powerOff();
  await cluster.start();
  await cluster.waitUntilHealthy();
  await runBilling(kafka, "c");

  // The gap at offset 2 is the aborted invoice. Each transaction's marker takes an offset too.
  const invoices = await cluster.readTopic("invoices");
  assert.deepEqual(
    invoices.map(({ offset, value }) => `${offset}: ${value}`),
    ["0: invoice for a", "4: invoice for b", "6: invoice for c"],
  );
});

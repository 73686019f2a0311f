// Stores each order in an outbox, and commits it. A relay leases the stored orders, writes their invoices, and deletes them.
const { setTimeout: sleep } = require("node:timers/promises");
const { Partitioners } = require("kafkajs");
const { kafka, consume } = require("./shop.cjs");
const outbox = require("./outboxes.cjs")[process.env.VARIANT]();

const LEASE_MS = 60_000;
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });

async function eachBatch({ batch }) {
  const ids = batch.messages.flatMap(({ value }) => /\d{14}/.exec(value)?.[0] ?? []);
  if (ids.length > 0) await outbox.add(ids);
}

async function relay() {
  const ids = await outbox.lease(Date.now(), Date.now() + LEASE_MS);
  if (ids.length === 0) return;
  // One key keeps a send to one partition. A retry to several can lose records (kafkajs issue 1798).
  const messages = ids.map((value) => ({ key: "invoice", value }));
  await producer.send({ topic: "invoices", acks: -1, messages });
  await outbox.remove(ids);
}

void producer.connect().then(async () => {
  void consume({ eachBatch });
  for (;;) await Promise.all([relay().catch(console.error), sleep(200)]);
});

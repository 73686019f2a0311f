// Two producers write to one partition and abort. A read_committed consumer then reads it.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import kafkajs from "kafkajs";

const kafka = new kafkajs.Kafka({
  brokers: [process.env.BOOTSTRAP_SERVERS],
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { retries: 8 }, // A new broker must first create its internal topics.
});

async function connected(client) {
  await client.connect();
  return client;
}

/** Begins A and then B, aborts them in the given order, and returns what a consumer receives. */
async function run(abortOrder) {
  const topic = `orders-${randomUUID()}`;
  const admin = await connected(kafka.admin());
  await admin.createTopics({ topics: [{ topic, numPartitions: 1 }], waitForLeaders: false });

  const producers = {
    A: await connected(kafka.producer({ transactionalId: `${topic}-A` })),
    B: await connected(kafka.producer({ transactionalId: `${topic}-B` })),
  };
  async function begin(name, value) {
    const transaction = await producers[name].transaction();
    await transaction.send({ topic, messages: [{ value }] });
    return transaction;
  }

  const transactions = { A: await begin("A", "aborted-A"), B: await begin("B", "aborted-B") };
  for (const name of abortOrder) {
    await transactions[name].abort();
    // The producer's next transaction waits for the abort marker, which keeps the markers in order.
    await (await begin(name, `committed-${name}`)).commit();
  }

  const consumer = await connected(kafka.consumer({ groupId: topic, readUncommitted: false }));
  await consumer.subscribe({ topic, fromBeginning: true });
  const received = [];
  await new Promise((resolve, reject) => {
    async function eachMessage({ message }) {
      received.push(String(message.value));
      if (received.includes(`committed-${abortOrder[1]}`)) resolve();
    }
    consumer.run({ eachMessage }).catch(reject);
  });
  console.log(`Begin A, begin B, abort ${abortOrder.join(", abort ")}: received`, received);
  return received;
}

setTimeout(() => assert.fail("No result after three minutes"), 180_000);
assert.deepEqual(await run(["A", "B"]), ["committed-A", "committed-B"], "The control failed");
if ((await run(["B", "A"])).some((value) => value.startsWith("aborted"))) {
  console.log("BUG: a read_committed consumer received a record of an aborted transaction");
  process.exit(10);
}
console.log("OK: the consumer received only the committed records");
process.exit(0);

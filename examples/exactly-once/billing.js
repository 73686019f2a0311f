const GROUP = "billing";

/** Writes one invoice for each order. Resolves after `lastOrder`, and rejects on the first error. */
export async function runBilling(kafka, lastOrder) {
  // The id is the same in every run, so that a new run aborts what the previous one left open.
  const producer = kafka.producer({
    transactionalId: "billing-1",
    idempotent: true,
    maxInFlightRequests: 1,
  });
  const consumer = kafka.consumer({ groupId: GROUP, maxWaitTimeInMs: 100 });
  try {
    await Promise.all([producer.connect(), consumer.connect()]);
    // kafkajs completes the previous run's transaction only when it begins one. That must happen
    // before the consumer fetches the group's offsets, or the consumer could repeat an order.
    await (await producer.transaction()).abort();
    await consumer.subscribe({ topic: "orders", fromBeginning: true });
    await new Promise((resolve, reject) => {
      const eachMessage = async ({ message, ...source }) => {
        try {
          await bill(producer, source, message);
          if (String(message.value) === lastOrder) resolve();
        } catch (error) {
          source.pause();
          reject(error);
        }
      };
      consumer.run({ autoCommit: false, eachMessage }).catch(reject);
    });
  } finally {
    await consumer.disconnect();
    await producer.disconnect();
  }
}

async function bill(producer, { topic, partition }, order) {
  const transaction = await producer.transaction();
  await transaction.send({
    topic: "invoices",
    // Without a key, kafkajs retries on another partition, and can then lose a record.
    messages: [{ key: `${partition}-${order.offset}`, value: `invoice for ${order.value}` }],
  });
  const partitions = [{ partition, offset: String(Number(order.offset) + 1) }];
  await transaction.sendOffsets({ consumerGroupId: GROUP, topics: [{ topic, partitions }] });
  await transaction.commit();
}

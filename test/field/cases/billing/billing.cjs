// Writes an invoice for each order.
const { Partitioners } = require("kafkajs");
const { kafka, consume } = require("./shop.cjs");

const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });

function bill({ key, value }) {
  return producer.send({ topic: "invoices", acks: -1, messages: [{ key, value }] });
}

async function eachBatch({ batch, heartbeat }) {
  for (const order of batch.messages) {
    await bill(order);
    await heartbeat();
  }
}

void producer.connect().then(() => consume({ eachBatch }));

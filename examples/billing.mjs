// Writes an invoice for each order, and can lose some. The README finds the mistake with `holdfast run`.
import { Kafka } from "kafkajs";

const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(",") });
const producer = kafka.producer();
const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 500 });
// After an error that it does not retry, kafkajs stops the consumer. Exit, so that the service is restarted.
consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));
await producer.connect();
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  async eachMessage({ message }) {
    void producer.send({ topic: "invoices", acks: -1, messages: [{ value: message.value }] });
  },
});

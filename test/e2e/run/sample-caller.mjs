// A service for the tests of faults on dependencies. It posts each record of the topic `orders` to $PAYMENT_URL. It
// retries a call that gets no response, but never looks at the status.
import kafkajs from "kafkajs";

const { KAFKA_BOOTSTRAP_SERVERS, PAYMENT_URL } = process.env;
const kafka = new kafkajs.Kafka({
  brokers: KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
});
const consumer = kafka.consumer({ groupId: "payments", maxWaitTimeInMs: 200 });

process.on("SIGTERM", () => void consumer.disconnect().then(() => process.exit()));
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  async eachMessage({ message }) {
    const post = () => fetch(PAYMENT_URL, { method: "POST", body: message.value });
    await (await post().catch(post)).text();
  },
});

import { Kafka } from "kafkajs";

const { BROKERS, COMMIT, KILL_AT } = process.env;
const kafka = new Kafka({
  brokers: BROKERS.split(","),
  retry: { retries: 60, maxRetryTime: 1000 },
});
const producer = kafka.producer();
const consumer = kafka.consumer({ groupId: "shipping", sessionTimeout: 6000 });
await producer.connect();
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  autoCommit: false,
  async eachMessage({ topic, partition, message: { offset, value } }) {
    const next = { topic, partition, offset: String(Number(offset) + 1) };
    const commit = () => consumer.commitOffsets([next]);
    const ship = () => producer.send({ topic: "shipments", messages: [{ value }] });
    const [first, second] = COMMIT === "before" ? [commit, ship] : [ship, commit];
    await first();
    if (String(value) === KILL_AT) process.kill(process.pid, "SIGKILL");
    await second();
  },
});

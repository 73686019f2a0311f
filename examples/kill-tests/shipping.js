import { KafkaJS } from "@confluentinc/kafka-javascript";

const kafka = new KafkaJS.Kafka({ "bootstrap.servers": process.env.KAFKA_BOOTSTRAP_SERVERS });
const producer = kafka.producer({ acks: -1, "enable.idempotence": true, "linger.ms": 0 });
const consumer = kafka.consumer({ "group.id": "shipping", "auto.offset.reset": "earliest" });
await producer.connect();
await consumer.connect();
await consumer.subscribe({ topic: "orders" });
await consumer.run({
  async eachMessage({ message: { key, value } }) {
    await producer.send({ topic: "shipments", messages: [{ key, value }] });
  },
});

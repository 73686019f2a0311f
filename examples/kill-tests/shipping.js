import { KafkaJS } from "@confluentinc/kafka-javascript";

const servers = process.env.KAFKA_BOOTSTRAP_SERVERS;
const kafka = new KafkaJS.Kafka({ "bootstrap.servers": servers, log_level: 0 });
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

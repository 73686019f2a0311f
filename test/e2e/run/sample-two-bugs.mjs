// Posts each order to $HOOK_URL. It has two bugs, which both lose orders on the way to the same sink:
// it takes an error status for a success and, unless it gets --fixed, it commits without waiting for the post.
import kafkajs from "kafkajs";

const { KAFKA_BOOTSTRAP_SERVERS, HOOK_URL } = process.env;
const kafka = new kafkajs.Kafka({ brokers: KAFKA_BOOTSTRAP_SERVERS.split(",") });
const consumer = kafka.consumer({ groupId: "notifier", maxWaitTimeInMs: 200 });

await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  async eachMessage({ message }) {
    const posting = fetch(HOOK_URL, { method: "POST", body: message.value }).then((response) =>
      response.text(),
    );
    if (process.argv.includes("--fixed")) await posting;
  },
});

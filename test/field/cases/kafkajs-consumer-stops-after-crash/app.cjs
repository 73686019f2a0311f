// A web service that also consumes signups. It relies on kafkajs to restart a consumer that has crashed.
const { createServer } = require("node:http");
const { Kafka, logLevel } = require("kafkajs");

const brokers = process.env.KAFKA_BOOTSTRAP_SERVERS.split(",");
const kafka = new Kafka({ clientId: "mailer", brokers, logLevel: logLevel.WARN });
let consumer;

async function sendWelcomeMail({ message }) {
  console.log(`handled ${JSON.parse(message.value).id}`);
}

async function startConsumer() {
  consumer = kafka.consumer({ groupId: "mailer" });
  if (process.env.VARIANT === "fixed") {
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      if (!payload.restart) setTimeout(startConsumer, 1000);
    });
  }
  try {
    await consumer.connect();
    await consumer.subscribe({ topics: ["signups"], fromBeginning: true });
    await consumer.run({ eachMessage: sendWelcomeMail });
  } catch (error) {
    console.error(`Failed to start the consumer: ${error.message}`);
    process.exit(1);
  }
}

createServer((_request, response) => response.end("healthy")).listen(0, "127.0.0.1");
process.once("SIGTERM", () => void consumer.disconnect().finally(() => process.exit(0)));
void startConsumer();

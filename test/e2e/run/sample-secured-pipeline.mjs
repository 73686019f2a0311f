// A service for the tests of the target HOST:PORT. It copies `orders` to `invoices`, and prints its credentials.
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import kafkajs from "kafkajs";

const { values } = parseArgs({
  options: {
    group: { type: "string", default: "billing" },
    // Drops a batch whose write has failed. It copies only records with a key, so that each batch has one of the feed's.
    drop: { type: "boolean", default: false },
    password: { type: "string" },
  },
});

const { env } = process;
env.KAFKAJS_NO_PARTITIONER_WARNING = "1";
const sasl = {
  mechanism: env.KAFKA_SASL_MECHANISM.toLowerCase(),
  username: env.KAFKA_SASL_USERNAME,
  password: env.KAFKA_SASL_PASSWORD,
};
const kafka = new kafkajs.Kafka({
  brokers: env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  ssl: { ca: readFileSync(env.KAFKA_SSL_CA_LOCATION) },
  sasl,
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { retries: 1000, initialRetryTime: 50, maxRetryTime: 500 },
});
const producer = kafka.producer(values.drop ? { retry: { retries: 0 } } : {});
const consumer = kafka.consumer({
  groupId: values.group,
  heartbeatInterval: 300,
  sessionTimeout: 10_000,
  maxWaitTimeInMs: 200,
});

process.on("SIGTERM", () => void consumer.disconnect().then(() => process.exit()));

await Promise.all([producer.connect(), consumer.connect()]);
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  async eachBatch({ batch }) {
    const records = batch.messages.filter(({ key }) => !values.drop || key !== null);
    // A send to several partitions can lose records: a retry of kafkajs partitions them again, and then skips each
    // broker that has responded.
    const messages = records.map(({ value }) => ({ partition: batch.partition, value }));
    try {
      await producer.send({ topic: "invoices", messages });
    } catch (error) {
      if (!values.drop) throw error;
      const properties = readFileSync(env.HOLDFAST_CLIENT_PROPERTIES, "utf8");
      console.log(`Dropped ${messages.map(({ value }) => value).join()}: ${JSON.stringify(sasl)}`);
      console.log(properties.split("\n").find((line) => line.startsWith("sasl.jaas.config")));
      // The report keeps 500 characters of a line.
      console.log(`${" ".repeat(490)}${sasl.password}`);
    }
  },
});

import { Kafka } from "kafkajs";
import pg from "pg";

const { KAFKA_BOOTSTRAP_SERVERS, DATABASE_URL } = process.env;
const table = process.argv[2];
const db = new pg.Pool({ connectionString: DATABASE_URL });
db.on("error", console.error); // An idle connection has broken. The pool opens another.
const brokers = KAFKA_BOOTSTRAP_SERVERS.split(",");
const kafka = new Kafka({ brokers, retry: { retries: 1 } });
const consumer = kafka.consumer({
  groupId: "invoicing",
  sessionTimeout: 6000,
  maxWaitTimeInMs: 500,
});
consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  async eachMessage({ message }) {
    const insert = `insert into ${table} values ($1) on conflict do nothing`;
    await db.query(insert, [String(message.value)]);
  },
});

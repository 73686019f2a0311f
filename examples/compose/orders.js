// Accepts orders over HTTP, queues them in Kafka, and stores them in PostgreSQL.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import pg from "pg";

const { KAFKA_BROKERS, DATABASE_URL, WRITES } = process.env;
const database = new pg.Pool({ connectionString: DATABASE_URL });
const kafka = new Kafka({ brokers: KAFKA_BROKERS.split(","), logLevel: logLevel.NOTHING });
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
const consumer = kafka.consumer({ groupId: "orders", maxWaitTimeInMs: 500 });

const insert = (ids) =>
  database.query("insert into orders select unnest($1::bigint[]) on conflict do nothing", [ids]);

const buffer = [];
setInterval(() => insert(buffer.splice(0)), 2_000);

/** Returns the id of an order, or null if the text is not a valid order. */
function idOf(json) {
  try {
    const { id } = JSON.parse(json);
    return Number.isSafeInteger(id) ? id : null;
  } catch {
    return null;
  }
}

async function store({ partition, message }) {
  const id = idOf(message.value);
  if (id === null) {
    // An exception would bring the same record back for ever, and block the orders behind it.
    console.warn(`Skipped an invalid order at offset ${message.offset} of partition ${partition}`);
    return;
  }
  // The bug: the offset is committed when this function returns, while the order is only in memory.
  if (WRITES === "buffered") buffer.push(id);
  else await insert([id]);
}

async function accept(request, response) {
  try {
    await producer.send({ topic: "orders", messages: [{ value: await text(request) }] });
    response.writeHead(202).end();
  } catch {
    response.writeHead(503).end();
  }
}

// Docker restarts a service that exits.
consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));
await producer.connect();
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({ eachMessage: store });
createServer(accept).listen(8080);

// Stores each order in PostgreSQL, posts it to an HTTP service, and then commits its offset.
// Each callback and error of the three clients becomes a line of events.log.
import { appendFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import kafkajs from "kafkajs";
import pg from "pg";

const CALL_TIMEOUT_MS = 5_000;
const BACKOFF_MS = 200;

function log(...words) {
  appendFileSync("events.log", `${Date.now()} ${words.join(" ").replaceAll("\n", " ")}\n`);
}

function describe(error) {
  const words = [error.name, error.type ?? error.code, error.message].filter(Boolean).join(" ");
  return error.cause instanceof Error ? `${words} < ${describe(error.cause)}` : words;
}

/** Awaits a call, and logs its error before that is thrown on. */
async function logged(name, call) {
  try {
    return await call;
  } catch (error) {
    log(name, describe(error));
    throw error;
  }
}

const pool = new pg.Pool({
  connectionString: process.env.DATABASE_URL,
  connectionTimeoutMillis: CALL_TIMEOUT_MS,
  query_timeout: CALL_TIMEOUT_MS,
});
pool.on("error", (error) => log("pg pool", describe(error)));
pool.on("connect", (client) => client.on("error", (error) => log("pg client", describe(error))));

async function store(id) {
  const client = await logged("pg connect", pool.connect());
  try {
    // A second connection stays idle in the pool, as in a service with spare capacity.
    if (pool.totalCount < 2) (await logged("pg connect", pool.connect())).release();
    await logged("pg BEGIN", client.query("begin"));
    const insert = "insert into orders values ($1) on conflict do nothing";
    await logged("pg INSERT", client.query(insert, [id]));
    await logged("pg COMMIT", client.query("commit"));
    client.release();
  } catch (error) {
    // This closes the connection, which rolls the transaction back.
    client.release(error);
    throw error;
  }
}

async function post(id) {
  const response = await fetch(process.env.CARRIER_URL, {
    method: "POST",
    headers: { "Idempotency-Key": String(id) },
    body: JSON.stringify({ id }),
    signal: AbortSignal.timeout(CALL_TIMEOUT_MS),
  });
  await response.arrayBuffer();
  if (!response.ok) throw new Error(`status ${response.status}`);
}

/** Returns the id of an order, or null for an invalid record. */
function idOf({ value }) {
  if (value === null) {
    log("value null");
    return null;
  }
  try {
    const { id } = JSON.parse(value);
    if (!Number.isSafeInteger(id)) throw new TypeError("The id is no integer");
    return id;
  } catch (error) {
    log("value", describe(error));
    return null;
  }
}

/** Repeats a call until it succeeds. Resolves with false if the consumer stops first. */
async function retry(call, { heartbeat, isRunning }) {
  while (isRunning()) {
    try {
      await call();
      return true;
    } catch {
      await logged("heartbeat", heartbeat());
      await setTimeout(BACKOFF_MS);
    }
  }
  return false;
}

async function eachBatch(context) {
  const { topic, partition, messages } = context.batch;
  for (const message of messages) {
    const id = idOf(message);
    const calls = id === null ? [] : [() => store(id), () => logged("http", post(id))];
    for (const call of calls) if (!(await retry(call, context))) return;
    const partitions = [{ partition, offset: String(BigInt(message.offset) + 1n) }];
    await logged("commit", context.commitOffsetsIfNecessary({ topics: [{ topic, partitions }] }));
    context.resolveOffset(message.offset);
    await logged("heartbeat", context.heartbeat());
  }
}

const consumer = new kafkajs.Kafka({
  brokers: process.env.KAFKA_BROKERS.split(","),
  retry: { retries: 3, initialRetryTime: 100, maxRetryTime: 1_000 },
  logLevel: kafkajs.logLevel.WARN,
  // Only the logger sees the errors of the heartbeats that kafkajs sends between two batches.
  logCreator: () => (entry) => log("logger", entry.log.message, entry.log.error ?? ""),
}).consumer({
  groupId: "probe",
  // After a crash, the consumer waits for the end of its former session.
  sessionTimeout: 12_000,
  maxWaitTimeInMs: 500,
  metadataMaxAge: 5_000,
  retry: { retries: 3, initialRetryTime: 100, maxRetryTime: 1_000 },
});

for (const name of ["GROUP_JOIN", "REBALANCING", "REQUEST_TIMEOUT", "STOP", "DISCONNECT"])
  consumer.on(consumer.events[name], ({ payload }) => log(name, JSON.stringify(payload)));
consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
  log("CRASH", `restart=${restart}`, describe(error));
  if (!restart) process.exit(1);
});
process.once("SIGTERM", () => {
  log("SIGTERM");
  void logged("disconnect", consumer.disconnect()).finally(() => process.exit());
});

log("start");
await logged("connect", consumer.connect());
await logged("subscribe", consumer.subscribe({ topic: "orders", fromBeginning: true }));
await consumer.run({ autoCommit: false, eachBatchAutoResolve: false, eachBatch });

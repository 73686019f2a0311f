// Inserts each batch of orders, and retries forever. A connection is checked each time that it leaves the pool.
const { DatabaseError, Pool } = require("pg");
const { consume, retry } = require("./shop.cjs");

const isFixed = process.env.VARIANT === "fixed";
const pool = new Pool({
  connectionString: process.env.DATABASE_URL,
  max: 4,
  idleTimeoutMillis: 600_000,
  connectionTimeoutMillis: 5_000,
  query_timeout: 5_000,
});
pool.on("error", (error) => console.error(error.message));
// The query that is in flight rejects with the same error.
pool.on("connect", (client) => client.on("error", () => {}));

async function check(database) {
  const { rows } = await database.query(isFixed ? "show transaction_read_only" : "select 1");
  if (rows[0].transaction_read_only === "on") throw new Error("The connection is read-only.");
}

async function store(ids) {
  const database = await pool.connect();
  try {
    await check(database);
    await database.query("insert into orders select unnest($1::bigint[]) on conflict do nothing", [
      ids,
    ]);
    database.release();
  } catch (error) {
    // The connection is still usable after an SQL error, and is closed after any other.
    database.release(!(error instanceof DatabaseError && error.severity === "ERROR"));
    throw error;
  }
}

function idsOf({ value }) {
  try {
    const { id } = JSON.parse(value);
    return Number.isSafeInteger(id) ? [id] : [];
  } catch {
    return [];
  }
}

void consume({
  eachBatch: ({ batch, heartbeat }) =>
    retry(() => store(batch.messages.flatMap(idsOf)), { heartbeat }),
});

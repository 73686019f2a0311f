// Inserts exactly one row for each order, and retries forever. The table `inbox` has the orders that are done.
const { Pool } = require("pg");
const { consume, retry } = require("./shop.cjs");

const pool = new Pool({ connectionString: process.env.DATABASE_URL });
pool.on("error", (error) => console.error(error.message));
// The query that is in flight rejects with the same error.
pool.on("connect", (client) => client.on("error", () => {}));

async function store(id) {
  const database = await pool.connect();
  try {
    await database.query("begin");
    const inbox = await database.query("insert into inbox values ($1) on conflict do nothing", [
      id,
    ]);
    if (inbox.rowCount === 1) await database.query("insert into orders values ($1)", [id]);
    await database.query("commit");
    database.release();
  } catch (error) {
    // This closes the connection, which rolls the transaction back.
    database.release(error);
    throw error;
  }
}

void consume({
  async eachMessage({ message, heartbeat }) {
    const { id } = JSON.parse(message.value);
    await retry(() => store(id), { heartbeat });
  },
});

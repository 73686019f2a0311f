// Each outbox can add orders, lease those that have no current lease, and remove them.
const { appendFileSync, existsSync, readFileSync } = require("node:fs");
const { DatabaseSync } = require("node:sqlite");
const pg = require("pg");

function sqlite() {
  const db = new DatabaseSync("outbox.db", { timeout: 5000 });
  db.exec("pragma journal_mode = wal");
  db.exec("create table if not exists outbox (id text primary key, leased_until integer)");
  const add = db.prepare("insert or ignore into outbox select value, 0 from json_each(?)");
  const lease = db.prepare(
    "update outbox set leased_until = ? where leased_until < ? returning id",
  );
  const remove = db.prepare("delete from outbox where id in (select value from json_each(?))");
  return {
    add: (ids) => add.run(JSON.stringify(ids)),
    lease: (nowMs, untilMs) => lease.all(untilMs, nowMs).map(({ id }) => id),
    remove: (ids) => remove.run(JSON.stringify(ids)),
  };
}

/** A log of lines with an id and the end of its lease. The last line of an id counts. */
function spool() {
  const path = "outbox.log";
  const set = (ids, untilMs) =>
    appendFileSync(path, ids.map((id) => `${id} ${untilMs}\n`).join(""));
  return {
    add: (ids) => set(ids, 0),
    lease(nowMs, untilMs) {
      const lines = existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : [];
      const leases = new Map(lines.map((line) => line.split(" ")));
      const ids = [...leases.keys()].filter((id) => Number(leases.get(id)) < nowMs);
      set(ids, untilMs);
      return ids;
    },
    remove: (ids) => set(ids, Infinity),
  };
}

function inPostgres(query) {
  return {
    add: (ids) =>
      query("insert into outbox select unnest($1::text[]), 0 on conflict do nothing", [ids]),
    async lease(nowMs, untilMs) {
      const update = "update outbox set leased_until = $1 where leased_until < $2 returning id";
      return (await query(update, [untilMs, nowMs])).rows.map(({ id }) => id);
    },
    remove: (ids) => query("delete from outbox where id = any($1)", [ids]),
  };
}

function postgres() {
  const connectionString = process.env.DATABASE_URL;
  const timeouts = { connectionTimeoutMillis: 5000, query_timeout: 5000 };
  const pool = new pg.Pool({ connectionString, ...timeouts }).on("error", console.error);
  return inPostgres((text, values) => pool.query(text, values));
}

/** `PGHOST` is the directory of the server's socket. */
function postgresSocket() {
  return inPostgres(async (text, values) => {
    const client = new pg.Client();
    await client.connect();
    return await client.query(text, values).finally(() => client.end());
  });
}

module.exports = { sqlite, spool, postgres, "postgres-socket": postgresSocket };

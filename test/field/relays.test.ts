// The relay in front of Debian's PostgreSQL and Redis, with their real clients.
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import pg from "pg";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ignore } from "../../src/base/ignore.ts";
import type { CallRule } from "../../src/faults/model/dependency.ts";
import { FIRST_ID, startRelay } from "../support/dependency-relay.ts";
import { outputOf, runProgram } from "../support/programs.ts";
import { until } from "../support/until.ts";
import { startPostgres, startRedis } from "./support/servers.ts";
import { installCopy } from "./support/workspace.ts";

const FOLDER = "test-results/relays";
const SOFTWARE = `${FOLDER}/software`;
const INSERT = "insert into orders values ($1)";
const DEADLOCK: CallRule = { times: 1, fault: { action: "error", error: "40P01" } };
const FAILOVER: CallRule = { fault: { action: "demote", error: "25006", closesAtEnd: true } };
const READ_ONLY: CallRule = { fault: { action: "demote", error: "25006", closesAtEnd: false } };
const id = (input: number) => String(FIRST_ID + input);

beforeAll(() => installCopy("test/field/relays", FOLDER, ["postgres", "redis"]));

async function linesOf(command: string, args: readonly string[]): Promise<string[]> {
  return (await outputOf(command, args)).split("\n").filter((line) => line !== "");
}

/** Starts a server with the table `orders`, a relay, and a client of that. */
async function start() {
  const env = await startPostgres(onTestFinished);
  const query = (sql: string) => linesOf("psql", [env.DATABASE_URL, "-Atc", sql]);
  await query("create table orders (id bigint primary key)");
  const relay = await startRelay({ host: "127.0.0.1", port: Number(env.PGPORT) });
  const url = `postgresql://shop@127.0.0.1:${relay.port}/postgres`;
  const connect = async () => {
    const client = new pg.Client(url).on("error", ignore);
    onTestFinished(() => client.end());
    await client.connect();
    return client;
  };
  return {
    ...relay,
    url,
    query,
    connect,
    client: await connect(),
    /** Returns the numbers of the inputs in the table. */
    stored: async () => (await query(`select id - ${FIRST_ID} from orders order by 1`)).map(Number),
    statements: () => relay.calls().filter((call) => !call.startsWith("connect []")),
  };
}

describe("PostgreSQL", () => {
  test("records each statement with its inputs, and a COMMIT with those of its transaction", async () => {
    const { client, statements, events, relays } = await start();
    await client.query(`insert into orders values (${id(0)})`);
    await client.query("begin");
    for (const input of [1, 2])
      await client.query({ name: "add", text: INSERT, values: [id(input)] });
    await client.query("commit");
    await client.query("begin");
    await expect(client.query(INSERT, [id(0)])).rejects.toMatchObject({ code: "23505" });
    await client.query("commit");
    expect(statements()).toEqual([
      "INSERT [0] 00000 applied",
      "BEGIN [] 00000 uncommitted",
      "INSERT [1] 00000 uncommitted",
      "INSERT [2] 00000 uncommitted",
      "COMMIT [1,2] 00000 applied",
      "BEGIN [] 00000 uncommitted",
      "INSERT [0] 23505 none",
      "COMMIT [0] 00000 none",
    ]);
    expect(relays.list()).toEqual([{ name: "store", protocol: "postgresql" }]);
    expect(JSON.stringify(events)).not.toMatch(/orders|shop|7100/);
  });

  test("a deadlock spares BEGIN and a plain SELECT, and aborts the transaction on the server", async () => {
    const { client, relays, stored, query, statements } = await start();
    await client.query("begin");
    await client.query(INSERT, [id(0)]);
    relays.add(DEADLOCK);
    await client.query("select 1");
    await expect(client.query(INSERT, [id(1)])).rejects.toMatchObject({
      code: "40P01",
      message: "deadlock detected",
    });
    expect(await query("select 1 from pg_stat_activity where state like '%aborted%'")).toEqual([
      "1",
    ]);
    await expect(client.query("select 1")).rejects.toMatchObject({ code: "25P02" });
    expect((await client.query("commit")).command).toBe("ROLLBACK");

    relays.add(DEADLOCK);
    const script = `begin; insert into orders values (${id(2)}); commit`;
    await expect(client.query(script)).rejects.toMatchObject({ code: "40P01" });
    await expect(client.query("select 1")).rejects.toMatchObject({ code: "25P02" });
    expect(await stored()).toEqual([]);
    expect(statements()).toContain("INSERT [1] 40P01 error none");
  });

  test("a deadlock can wait for a statement that follows another input in its transaction", async () => {
    const { client, relays, stored } = await start();
    relays.add({ ...DEADLOCK, followsInput: true });
    for (const input of [0, 1]) await client.query(INSERT, [id(input)]);
    await client.query("begin");
    await client.query(INSERT, [id(2)]);
    await expect(client.query(INSERT, [id(3)])).rejects.toMatchObject({ code: "40P01" });
    await client.query("commit");
    expect(await stored()).toEqual([0, 1]);
  });

  test("a shutdown ends the open connections with 57P01, and rejects new ones with 57P03", async () => {
    const { client, connect, relays, stored, calls } = await start();
    await client.query("begin");
    await client.query(INSERT, [id(0)]);
    const other = await connect();
    const failure = new Promise((resolve) => client.once("error", resolve));
    const rule = relays.add({ fault: { action: "down", error: "57P01" } });
    await expect(other.query("select 1")).rejects.toMatchObject({ code: "57P01" });
    expect(await failure).toMatchObject({ severity: "FATAL", code: "57P01" });
    await expect(connect()).rejects.toMatchObject({ severity: "FATAL", code: "57P03" });
    rule.end();
    // It would wait for the first transaction if that were still open.
    await (await connect()).query(INSERT, [id(0)]);
    expect(await stored()).toEqual([0]);
    expect(calls()).toContain("connect [] 57P03 down none");
  });

  test.each(["error", "down"] as const)("%s with 57P01 can aim at a statement", async (action) => {
    const { client, relays, stored, statements } = await start();
    relays.add({ input: "any", fault: { action, error: "57P01" } });
    await client.query("select 1");
    await expect(client.query(INSERT, [id(0)])).rejects.toMatchObject({ code: "57P01" });
    expect([await stored(), statements().at(-1)]).toEqual([[], `INSERT [0] 57P01 ${action} none`]);
  });

  test("a failover makes the open connections read-only, spares new ones, and closes the old ones at its end", async () => {
    const { client, connect, relays, stored, statements } = await start();
    const idle = await connect();
    const failure = new Promise((resolve) => idle.once("error", resolve));
    const rule = relays.add({ input: "any", ...FAILOVER });
    await expect(client.query(INSERT, [id(0)])).rejects.toMatchObject({ code: "25006" });
    await expect(idle.query(INSERT, [id(0)])).rejects.toMatchObject({ code: "25006" });
    await client.query("select 1");
    const fresh = await connect();
    await fresh.query(INSERT, [id(1)]);
    rule.end();
    expect(await failure).toMatchObject({ severity: "FATAL", code: "57P01" });
    await fresh.query(INSERT, [id(2)]);
    expect(await stored()).toEqual([1, 2]);
    expect(statements().slice(1, 4)).toEqual([
      "INSERT [0] 25006 error none",
      "SELECT [] 00000 applied",
      "INSERT [1] 00000 applied",
    ]);
  });

  test("a read-only connection responds like one to a server that is read-only", async () => {
    const { client, connect, relays, query } = await start();
    await query(
      "create function add() returns void language sql as 'insert into orders values (1)'",
    );
    const script: (string | pg.QueryConfig)[] = [
      "show transaction_read_only",
      { text: "select current_setting($1)", values: ["transaction_read_only"] },
      { name: "add", text: INSERT, values: [1] },
      "select add()",
      "with added as (insert into orders values (1) returning id) select * from added",
      { text: "select * from orders where id = $1 for update", values: [1] },
      "copy orders from stdin",
      "select 1; truncate orders",
      `select length('${"x".repeat(3_000_000)}'), current_setting('transaction_read_only')`,
      "begin isolation level serializable",
      "savepoint first",
      { name: "add", text: INSERT, values: [1] },
      "select 1",
      { text: "select $1::int", values: [1] },
      "rollback to first",
      "delete from orders",
      "commit",
      "",
      "reset all",
      "discard all",
      "insert into orders values (1)",
    ];
    const play = async (each: pg.Client) => {
      const results: unknown[] = [];
      each.on("notice", ({ message }) => results.push(message));
      for (const statement of script) {
        const result = await each.query(statement).then(
          ({ command, rows }) => ({ command, rows }),
          (error: unknown) => ({ code: (error as pg.DatabaseError).code, text: String(error) }),
        );
        results.push(result);
      }
      return results;
    };
    const rule = relays.add(READ_ONLY);
    await client.query("select 1");
    rule.end();
    const actual = await play(client);
    await query("alter database postgres set default_transaction_read_only = on");
    expect(actual).toEqual(await play(await connect()));
    expect(actual.at(-1)).toMatchObject({ code: "25006" });
  });

  test("a failover reaches into an open transaction, and into one that begins as READ WRITE", async () => {
    const { client, relays, stored } = await start();
    await client.query("begin");
    await client.query(INSERT, [id(0)]);
    relays.add(READ_ONLY);
    await expect(client.query(INSERT, [id(1)])).rejects.toMatchObject({ code: "25006" });
    await client.query("rollback");
    await client.query("begin read write");
    await expect(client.query(INSERT, [id(2)])).rejects.toMatchObject({ code: "25006" });
    expect(await stored()).toEqual([]);
  });

  test("a failover leaves the server's session writable, for a pooler's next client", async () => {
    const { client, relays, stored } = await start();
    relays.add(READ_ONLY);
    await client.query("select $1::int", [1]);
    await client.query("select 1");
    const { rows } = await client.query("select name from pg_prepared_statements");
    // The relay passes on a statement that it does not know as it is.
    await client.query(`explain analyze insert into orders values (${id(0)})`);
    expect([rows, await stored()]).toEqual([[], [0]]);
  });

  test("a COMMIT or an auto-committed statement whose response is lost has taken effect", async () => {
    const { client, connect, relays, stored, statements } = await start();
    relays.add({ operation: "COMMIT", input: 0, fault: { action: "drop-response" } });
    relays.add({ input: 1, fault: { action: "drop-response" } });
    await client.query("begin");
    await client.query(INSERT, [id(0)]);
    await expect(client.query("commit")).rejects.toThrow("ECONNRESET");
    await expect((await connect()).query(INSERT, [id(1)])).rejects.toThrow("ECONNRESET");
    expect(await stored()).toEqual([0, 1]);
    expect(statements().slice(-2)).toEqual([
      "COMMIT [0] drop-response applied",
      "INSERT [1] drop-response applied",
    ]);
  });

  test("a stalled COMMIT that is discarded is rolled back", async () => {
    const { client, connect, relays } = await start();
    const rule = relays.add({ operation: "COMMIT", fault: { action: "stall" } });
    await client.query("begin");
    await client.query(INSERT, [id(0)]);
    const commit = client.query("commit");
    expect(await rule.waitForHit(60_000)).toMatchObject({ inputs: [0] });
    rule.end("discard");
    await expect(commit).rejects.toThrow("ECONNRESET");
    expect((await (await connect()).query(INSERT, [id(0)])).rowCount).toBe(1);
  });

  test("a stalled statement whose client has disconnected takes effect without a response", async () => {
    const { client, connect, relays, stored, statements, events } = await start();
    const rule = relays.add({ input: 0, fault: { action: "stall" } });
    const insert = client.query(INSERT, [id(0)]).catch(ignore);
    await rule.waitForHit(60_000);
    await Promise.all([client.end(), insert]);
    // The relay reads the disconnect before it has served a later connection.
    await connect();
    rule.end();
    await until(() => statements().length > 0, "the statement is recorded");
    expect([await stored(), statements()]).toEqual([[0], ["INSERT [0] stall applied"]]);
    expect(events.at(-1)).toHaveProperty("abandonedMs");
  });

  test("a delayed response is a success, and so is a statement just before a disconnect", async () => {
    const { client, relays, statements } = await start();
    relays.add({ input: 0, fault: { action: "delay-response", ms: 200 } });
    for (const input of [0, 1]) await client.query(INSERT, [id(input)]);
    await client.end();
    expect(statements()).toEqual([
      "INSERT [0] 00000 delay-response applied",
      "INSERT [1] 00000 applied",
    ]);
  });

  test("passes messages that are too large to hold", async () => {
    const { client, statements } = await start();
    const text = `${id(0)} ${"x".repeat(5_000_000)}`;
    const { rows } = await client.query<{ text: string }>("select $1::text as text", [text]);
    expect(rows[0]?.text === text).toBe(true);
    await client.query(`select '${text}'`);
    await client.query(INSERT, [id(1)]);
    expect(statements()).toEqual([
      "SELECT [0] 00000 applied",
      "SELECT [0] 00000 applied",
      "INSERT [1] 00000 applied",
    ]);
  });

  test("psql logs in with SCRAM, copies, and cancels a query, but cannot require TLS", async () => {
    const { url, query, statements } = await start();
    await query("create role clerk login superuser password 'secret'");
    const [rules] = await query("show hba_file");
    writeFileSync(rules!, "host all clerk all scram-sha-256\nhost all all all trust\n");
    await query("select pg_reload_conf()");
    const psql = (password: string, sql: string, input = "") =>
      runProgram("psql", [url.replace("shop", `clerk:${password}`), "-c", sql], input);
    await until(
      async () => (await psql("wrong", ";")).exitCode !== 0,
      "a login needs the password",
    );

    const copy = await psql("secret", "copy orders from stdin", `${id(0)}\n${id(1)}\n`);
    expect(copy.stdout).toBe("COPY 2\n");
    expect(statements().at(-1)).toBe("COPY [0,1] 00000 applied");

    const sleep = runProgram("sh", [
      "-c",
      `PGAPPNAME=$$ exec psql ${url} -c 'select pg_sleep(600)'`,
    ]);
    const sleepers = "select application_name from pg_stat_activity where wait_event = 'PgSleep'";
    await until(async () => (await query(sleepers)).length > 0, "the query runs");
    process.kill(Number((await query(sleepers))[0]), "SIGINT");
    await sleep;
    expect(statements().at(-1)).toBe("SELECT [] 57014 none");

    expect((await runProgram("psql", [`${url}?sslmode=require`])).stderr).toContain(
      "not support SSL",
    );
  });

  test("JDBC's statements and batches deadlock and are retried", async () => {
    const { port, relays, stored, statements } = await start();
    // The driver pipelines BEGIN and the first statement. From the fifth run it names that, and sends no Parse.
    relays.add({ ...DEADLOCK, input: 0, times: 2 });
    relays.add({ ...DEADLOCK, input: 2, times: 5 });
    const url = `jdbc:postgresql://127.0.0.1:${port}/postgres?user=shop`;
    const classPath = `${SOFTWARE}/classes:${SOFTWARE}/libs/*`;
    expect(await outputOf("java", ["-cp", classPath, "Batch", url, id(0)])).toBe(
      "40P01\n".repeat(7),
    );
    expect(await stored()).toEqual([0, 1, 2]);
    expect(statements()).toContain("INSERT [0] 40P01 error none");
    expect(statements().slice(-6)).toEqual([
      "INSERT [1,2] 40P01 error none",
      "ROLLBACK [] 00000 none",
      "BEGIN [] 00000 uncommitted",
      "INSERT [0] 00000 uncommitted",
      "INSERT [1,2] 00000 uncommitted",
      "COMMIT [0,1,2] 00000 applied",
    ]);
  });

  test("psycopg's pipeline and COPY deadlock, and their binary values are found", async () => {
    const { url, relays, stored, statements } = await start();
    relays.add(DEADLOCK);
    relays.add({ operation: "COPY", ...DEADLOCK });
    const output = await outputOf(`${SOFTWARE}/bin/python`, [`${FOLDER}/batch.py`, url, id(0)]);
    expect([output, await stored()]).toEqual(["40P01\n40P01\n", [0, 1]]);
    expect(statements().slice(-5)).toEqual([
      "INSERT [0] 00000 uncommitted",
      "COPY [] 00000 uncommitted",
      "COPY [1] 00000 uncommitted",
      "SELECT [2] 00000 uncommitted",
      "COMMIT [0,1,2] 00000 applied",
    ]);
  });
});

test("Redis gets a pipeline unchanged, and a command whose response is lost", async () => {
  const { REDIS_URL } = await startRedis(tmpdir(), onTestFinished);
  const upstream = { host: "127.0.0.1", port: Number(new URL(REDIS_URL).port) };
  const { port, relays } = await startRelay(upstream);
  const ids = Array.from({ length: 20_000 }, (_, input) => id(input));
  const commands = ids.slice(1).map((each) => `RPUSH orders ${each}\r\n`);
  const redis = ["-p", String(port)];
  const rule = relays.add({ input: 0, times: 1, fault: { action: "drop-response" } });
  expect((await runProgram("redis-cli", [...redis, "rpush", "orders", id(0)])).stdout).toBe("");
  expect(await outputOf("redis-cli", [...redis, "--pipe"], commands.join(""))).toContain(
    "errors: 0",
  );
  expect(await linesOf("redis-cli", ["-u", REDIS_URL, "lrange", "orders", "0", "-1"])).toEqual(ids);
  expect(rule.hits).toHaveLength(1);
});

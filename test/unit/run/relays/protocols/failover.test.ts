// A failover of PostgreSQL, byte for byte. test/field/relays.test.ts compares it with a real server that is read-only.
import { createServer, type Socket } from "node:net";
import { expect, test } from "vitest";
import {
  encode,
  errorResponse,
} from "../../../../../src/run/relays/protocols/postgresql/messages.ts";
import { listening, RawClient, startRelay } from "../../../../support/dependency-relay.ts";
import { spinUntil } from "../../../../support/until.ts";

const message = (type: string, body = "") => encode(type, body).toString("latin1");
const query = (sql: string) => message("Q", `${sql}\0`);
const STARTUP = "\0\0\0\u0009\0\u0003\0\0\0";
const SET = "SET transaction_read_only = on;";
const SET_DONE = message("C", "SET\0");
const READY = message("Z", "I");
const DONE = message("C", "OK\0") + READY;
const REJECTED = errorResponse("ERROR", "25006", "read-only").toString("latin1") + READY;
const STATUS = message("S", "default_transaction_read_only\0on\0");

/** Starts a relay to a server whose responses the test supplies. */
async function start() {
  let response = "";
  let received = "";
  const upstream = await listening(
    createServer((socket: Socket) =>
      socket.on("data", (chunk) => {
        received = chunk.toString("latin1");
        socket.write(response, "latin1");
      }),
    ),
  );
  const relay = await startRelay(upstream);
  /** Returns what the server and the client get in one round trip. */
  const exchange = async (client: RawClient, request: string, next: string) => {
    response = next;
    client.received = "";
    await client.exchange(Buffer.from(request, "latin1"), READY);
    return { server: received, client: client.received };
  };
  const open = async () => {
    const client = new RawClient(relay.port);
    await exchange(client, STARTUP, READY);
    return client;
  };
  const demote = (closesAtEnd: boolean) =>
    relay.relays.add({ fault: { action: "demote", error: "25006", closesAtEnd } });
  return { ...relay, exchange, open, demote, old: await open() };
}

test("a Query on an old connection runs after a SET, whose response the client does not get", async () => {
  const { exchange, demote, old, calls } = await start();
  demote(true);
  expect(await exchange(old, query("insert"), SET_DONE + REJECTED)).toEqual({
    server: query(`${SET}insert`),
    client: STATUS + REJECTED,
  });
  await exchange(old, query("select"), SET_DONE + DONE);
  expect(calls().slice(1)).toEqual(["INSERT [] 25006 error none", "SELECT [] 00000 applied"]);
});

test("a batch on an old connection runs after a SET in the same transaction", async () => {
  const { exchange, demote, old } = await start();
  demote(true);
  const batch =
    message("P", "\0select\0\0\0") +
    message("B", "\0".repeat(8)) +
    message("E", "\0".repeat(5)) +
    message("S");
  const prepared = message("1") + message("2");
  const closed = message("3");
  const own = closed + prepared + SET_DONE + closed + closed;
  const { server, client } = await exchange(old, batch, own + prepared + DONE);
  expect(server.endsWith(batch)).toBe(true);
  expect(server.slice(0, -batch.length)).toContain(SET);
  expect(server.slice(0, -batch.length)).not.toContain(message("S"));
  expect(client).toBe(STATUS + prepared + DONE);
});

test.each(["rollback", "commit", "discard all", "-- ping"])(
  "%s is passed unchanged, and begins no failover",
  async (sql) => {
    const { exchange, demote, old } = await start();
    const rule = demote(true);
    await exchange(old, query(sql), DONE);
    expect(rule.hits).toEqual([]);
    await exchange(old, query("insert"), SET_DONE + REJECTED);
    expect(await exchange(old, query(sql), DONE)).toEqual({ server: query(sql), client: DONE });
  },
);

test("the end of a failover closes the old connections with 57P01, and spares a new one", async () => {
  const { exchange, demote, open, old } = await start();
  const idle = await open();
  const rule = demote(true);
  await exchange(old, query("insert"), SET_DONE + REJECTED);
  const fresh = await open();
  expect((await exchange(fresh, query("insert"), DONE)).server).toBe(query("insert"));
  rule.end();
  await spinUntil(() => [old, idle].every(({ received }) => received.includes("C57P01")));
  expect(await Promise.all([old.closed, idle.closed])).toEqual(["end", "end"]);
  expect((await exchange(fresh, query("insert"), DONE)).client).toBe(DONE);
});

test("a connection that is not closed stays read-only, also under a later fault", async () => {
  const { exchange, demote, old, relays, calls } = await start();
  const rule = demote(false);
  await exchange(old, query("insert"), SET_DONE + REJECTED);
  rule.end();
  await exchange(old, query("insert"), SET_DONE + REJECTED);
  expect(calls().at(-1)).toBe("INSERT [] 25006 none");
  relays.add({ fault: { action: "delay-response", ms: 0 } });
  const { server } = await exchange(old, query("insert"), SET_DONE + REJECTED);
  expect(server).toBe(query(`${SET}insert`));
});

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { SocketWriter } from "../../../../src/server/network/socket-writer.ts";
import { drained } from "../../../support/manual-clock.ts";

/** More than the kernel buffers for a client that does not read. */
const TOO_MUCH_BYTES = 32 * 1024 * 1024;

/** Creates a writer and a client that reads nothing until `readAll` is called. */
async function setUp() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const peer = connect((server.address() as AddressInfo).port, "127.0.0.1").pause();
  const [socket] = (await once(server, "connection")) as [Socket];
  onTestFinished(() => {
    for (const each of [peer, socket]) each.destroy();
    server.close();
  });
  socket.on("error", () => undefined);
  const events: string[] = [];
  const writer = new SocketWriter(socket, () => events.push("drain"));
  const write = (name: string, ...buffers: Buffer[]): boolean =>
    writer.write(buffers, (error) => events.push(error instanceof Error ? `${name} lost` : name));
  const readAll = async (): Promise<Buffer> => Buffer.concat((await peer.toArray()) as Buffer[]);
  return { peer, socket, writer, events, write, readAll };
}

test("sends small writes in order before it ends the socket", async () => {
  const { writer, events, write, readAll } = await setUp();
  expect(write("a", Buffer.from("one "), Buffer.from("two "))).toBe(true);
  write("b", Buffer.from("three"));
  writer.end();
  expect(events).toEqual([]);
  expect((await readAll()).toString()).toBe("one two three");
  expect(events).toEqual(["a", "b"]);
});

test("queues in order for a slow client, and signals drain after the last write", async () => {
  const { writer, events, write, readAll } = await setUp();
  const parts = [randomBytes(100), randomBytes(TOO_MUCH_BYTES), randomBytes(100)];
  expect(write("large", ...parts)).toBe(false);
  await drained();
  expect(writer.queuedBytes).toBeGreaterThan(0);
  expect(writer.queuedBytes).toBeLessThan(TOO_MUCH_BYTES);
  expect(write("small", Buffer.from("last"))).toBe(false);
  writer.write([Buffer.from("!")], () => writer.end());
  await drained();
  expect(events).toEqual([]);
  expect((await readAll()).equals(Buffer.concat([...parts, Buffer.from("last!")]))).toBe(true);
  expect(events).toEqual(["large", "small", "drain"]);
});

test("fails a write whose socket is destroyed before it is sent", async () => {
  const { socket, events, write, readAll } = await setUp();
  write("a", Buffer.from("late"));
  socket.destroy();
  expect(await readAll()).toHaveLength(0);
  expect(events).toEqual(["a lost"]);
});

test("fails every queued write, without a drain, when the client resets the connection", async () => {
  const { peer, socket, events, write } = await setUp();
  write("a", Buffer.alloc(TOO_MUCH_BYTES));
  write("b", Buffer.from("next"));
  await drained();
  peer.resetAndDestroy();
  await new Promise((resolve) => socket.once("close", resolve));
  await drained();
  expect(events).toEqual(["a lost", "b lost"]);
});

test("completes an empty write", async () => {
  const { writer, events, write, readAll } = await setUp();
  write("a");
  writer.end();
  expect(await readAll()).toHaveLength(0);
  expect(events).toEqual(["a"]);
});

test("does not read a buffer after its callback, so the caller may reuse it", async () => {
  const { writer, readAll } = await setUp();
  const buffers = [1, 256 * 1024 - 1, 256 * 1024, 700_001, 8_000_000, 3].map((size) =>
    randomBytes(size),
  );
  const expected = Buffer.concat(buffers);
  for (const buffer of buffers) writer.write([buffer], () => buffer.fill(0));
  writer.end();
  expect((await readAll()).equals(expected)).toBe(true);
  expect(writer.queuedBytes).toBe(0);
});

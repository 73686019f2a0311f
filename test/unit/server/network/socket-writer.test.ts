import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { SocketWriter } from "../../../../src/server/network/socket-writer.ts";
import { drained } from "../../base/manual-clock.ts";

/** More than the system takes for a peer that does not read. */
const TOO_MUCH_BYTES = 32 * 1024 * 1024;

/** A writer, and its peer, who reads nothing before he is told to. */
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
  const heard: string[] = [];
  const writer = new SocketWriter(socket, () => heard.push("drain"));
  const write = (name: string, ...buffers: Buffer[]): boolean =>
    writer.write(buffers, (error) => heard.push(error instanceof Error ? `${name} lost` : name));
  const readAll = async (): Promise<Buffer> => Buffer.concat((await peer.toArray()) as Buffer[]);
  return { peer, socket, writer, heard, write, readAll };
}

test("what the system takes does not go through the stream, and leaves before the end", async () => {
  const { socket, writer, heard, write, readAll } = await setUp();
  expect(write("a", Buffer.from("one "), Buffer.from("two "))).toBe(true);
  write("b", Buffer.from("three"));
  writer.end();
  expect(heard).toEqual([]);
  expect((await readAll()).toString()).toBe("one two three");
  expect(heard).toEqual(["a", "b"]);
  expect(socket.bytesWritten).toBe(0);
});

test("what a slow peer leaves waits, and nothing overtakes it", async () => {
  const { writer, heard, write, readAll } = await setUp();
  const parts = [randomBytes(100), randomBytes(TOO_MUCH_BYTES), randomBytes(100)];
  expect(write("large", ...parts)).toBe(false);
  await drained();
  expect(writer.queuedBytes).toBeGreaterThan(0);
  expect(writer.queuedBytes).toBeLessThan(TOO_MUCH_BYTES);
  expect(write("small", Buffer.from("last"))).toBe(false);
  writer.write([Buffer.from("!")], () => writer.end());
  await drained();
  expect(heard).toEqual([]);
  expect((await readAll()).equals(Buffer.concat([...parts, Buffer.from("last!")]))).toBe(true);
  expect(heard).toEqual(["large", "small", "drain"]);
});

test("nothing is written to the descriptor of a socket that was destroyed", async () => {
  const { socket, heard, write, readAll } = await setUp();
  write("a", Buffer.from("late"));
  socket.destroy();
  expect(await readAll()).toHaveLength(0);
  expect(heard).toEqual(["a lost"]);
});

test("who has written to a peer that is gone is told, and waits for no drain", async () => {
  const { peer, socket, heard, write } = await setUp();
  write("a", Buffer.alloc(TOO_MUCH_BYTES));
  await drained();
  peer.resetAndDestroy();
  await new Promise((resolve) => socket.once("close", resolve));
  await drained();
  expect(heard).toEqual([expect.stringMatching(/^a/)]);
});

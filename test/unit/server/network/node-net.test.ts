import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { Connection } from "../../../../src/base/net.ts";
import { NodeNet } from "../../../../src/server/network/node-net.ts";
import { settle } from "../../../support/manual-clock.ts";
import { until } from "../../../support/until.ts";

/** Connects a client to a server-side connection that pauses itself after every chunk. */
async function setUp() {
  const sockets: Socket[] = [];
  const onSocket = (message: unknown): void => {
    sockets.push((message as { socket: Socket }).socket);
  };
  subscribe("net.server.socket", onSocket);
  const events: string[] = [];
  const connections: Connection[] = [];
  const listener = await new NodeNet().listen({ host: "127.0.0.1", port: 0 }, (connection) => {
    connections.push(connection);
    connection.listen({
      onData: (chunk) => {
        events.push(chunk.toString());
        connection.pause();
      },
      onDrain: () => undefined,
      onEnd: () => void events.push("<end>"),
      onClose: () => undefined,
    });
  });
  const client = connect({ host: "127.0.0.1", port: listener.port, noDelay: true });
  onTestFinished(async () => {
    unsubscribe("net.server.socket", onSocket);
    for (const each of [client, ...connections]) each.destroy();
    await listener.close();
  });
  client.write("first");
  await until(() => events.length === 1, "the first chunk arrives");
  return { client, events, connection: connections[0]!, socket: sockets[0]! };
}

test("a paused connection leaves further bytes in the kernel", async () => {
  const { client, events, connection, socket } = await setUp();
  await new Promise((resolve) => client.write("second", resolve));
  await settle();
  expect(socket.bytesRead).toBe("first".length);

  connection.resume();
  await until(() => events.length === 2, "the second chunk arrives");
  expect(events).toEqual(["first", "second"]);
});

test("a paused connection reports the client's close only after it resumes", async () => {
  const { client, events, connection } = await setUp();
  await new Promise<void>((resolve) => client.end(resolve));
  await settle();
  expect(events).toEqual(["first"]);

  connection.resume();
  await until(() => events.length === 2, "the end arrives");
  expect(events).toEqual(["first", "<end>"]);
});

test("pausing and resuming at any moment neither adds nor loses bytes", async () => {
  const { client, events, connection } = await setUp();
  const text = "0123456789".repeat(100_000);
  client.end(text);
  for (let step = 0; events.at(-1) !== "<end>"; step += 1) {
    connection.resume();
    if (step % 3 === 0) connection.pause();
    if (step % 2 === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  expect(events.join("") === `first${text}<end>`).toBe(true);
});

test("binds 0.0.0.0 like an empty host, which includes IPv6 if the machine has it", async () => {
  const listeners = await Promise.all(
    ["0.0.0.0", ""].map((host) => new NodeNet().listen({ host, port: 0 }, () => undefined)),
  );
  for (const listener of listeners) await listener.close();
  expect(listeners[0]?.host).toBe(listeners[1]?.host);
});

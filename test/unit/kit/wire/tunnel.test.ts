import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { type Duplex, PassThrough } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { splice, SPLICED_SOCKET, Tunnel } from "../../../../src/kit/wire/tunnel.ts";

type Request = "echo" | "reset" | "hold";

function startTunnel() {
  const up = new PassThrough();
  const down = new PassThrough();
  const held: Duplex[] = [];
  const onChannel = (channel: Duplex, request: Request): void => {
    if (request === "echo") channel.pipe(channel);
    else if (request === "reset") channel.once("data", () => channel.destroy());
    else held.push(channel);
  };
  const near = new Tunnel<Request, Request>({ input: down, output: up, side: 0, onChannel });
  const far = new Tunnel<Request, Request>({ input: up, output: down, side: 1, onChannel });
  return { near, far, down, held };
}

test("channels from both ends keep their bytes apart, and respond after a half-close", async () => {
  const { near, far } = startTunnel();
  const echoes = [near, far, near, far].map(async (end) => {
    const bytes = randomBytes(1024 ** 2);
    return bytes.equals(await buffer(end.open("echo").end(bytes)));
  });
  expect(await Promise.all(echoes)).toEqual([true, true, true, true]);
});

test("a channel that is not read stops its own writer, and no other", async () => {
  const { near, held } = startTunnel();
  const channel = near.open("hold");
  const chunk = Buffer.alloc(64 * 1024);
  for (let count = 0; count < 100; count += 1) {
    channel.write(chunk);
    expect(await text(near.open("echo").end("ping"))).toBe("ping");
  }
  expect(held[0]!.readableLength).toBeLessThan(10 * chunk.length);
  channel.end();
  expect(await buffer(held[0]!)).toHaveLength(100 * chunk.length);
});

test("a reset reaches a spliced socket as a reset", async () => {
  const { near } = startTunnel();
  const server = createServer(SPLICED_SOCKET, (client) => splice(client, near.open("reset")));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  socket.write("request");
  await expect(text(socket)).rejects.toThrow("ECONNRESET");
});

test.for([
  ["ends", (input: PassThrough) => input.end()],
  ["is not a tunnel", (input: PassThrough) => input.write("Welcome to Node.js")],
] as const)("open and later channels are reset if the input %s", async ([, spoil]) => {
  const { near, down } = startTunnel();
  const response = text(near.open("hold"));
  spoil(down);
  await expect(response).rejects.toThrow("reset");
  await expect(text(near.open("echo"))).rejects.toThrow("reset");
});

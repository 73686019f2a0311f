import { describe, expect, test } from "vitest";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import type { Connection } from "../../../../src/base/net.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { SimClock } from "../../../../src/sim/runtime/clock.ts";
import { InterruptedWriteError, SimNet } from "../../../../src/sim/runtime/net.ts";

function world(seed: number) {
  const clock = new SimClock();
  const net = new SimNet({ clock, random: new SeededRandom(seed) });
  const settle = async (): Promise<void> => {
    for (let event = clock.next(); event !== null; event = clock.next()) {
      event();
      await eventLoopTick();
    }
  };
  return { clock, net, settle };
}

/** Listens on a connection and records its data and events. */
function watch(connection: Connection) {
  const seen = { chunks: [] as Buffer[], events: [] as string[], error: null as Error | null };
  connection.listen({
    onData: (chunk) => seen.chunks.push(Buffer.from(chunk)),
    onDrain: () => seen.events.push("drain"),
    onEnd: () => seen.events.push("end"),
    onClose: (error) => {
      seen.error = error;
      seen.events.push(error === null ? "close" : error.message);
    },
  });
  return { seen, connection, text: () => Buffer.concat(seen.chunks).toString("latin1") };
}

async function connected(seed: number) {
  const { clock, net, settle } = world(seed);
  const host = net.host();
  const servers: ReturnType<typeof watch>[] = [];
  const listener = await host.listen({ host: "127.0.0.1", port: 0 }, (connection) => {
    servers.push(watch(connection));
  });
  const connecting = net.connect(listener.port);
  await settle();
  const client = watch(await connecting);
  return { clock, net, settle, host, listener, client, server: servers[0]! };
}

describe("SimNet", () => {
  test("delivers all bytes in order, in chunks that depend on the seed", async () => {
    const chunkings = new Set<string>();
    for (let seed = 0; seed < 20; seed += 1) {
      const { client, server, settle } = await connected(seed);
      const text = Array.from({ length: 300 }, (_, i) => String(i)).join(",");
      for (let at = 0; at < text.length; at += 100) {
        client.connection.write([Buffer.from(text.slice(at, at + 100))]);
      }
      await settle();
      expect(server.text()).toBe(text);
      chunkings.add(server.seen.chunks.map(({ length }) => length).join());
    }
    expect(chunkings.size).toBeGreaterThan(8);
  });

  test("returns false from a write above the high-water mark, then signals drain", async () => {
    const { client, server, settle } = await connected(1);
    expect(server.connection.write([Buffer.alloc(1000)])).toBe(true);
    expect(server.connection.write([Buffer.alloc(200_000)])).toBe(false);
    await settle();
    expect(server.seen.events).toEqual(["drain"]);
    expect(Buffer.concat(client.seen.chunks).length).toBe(201_000);
  });

  test("delivers nothing to a paused end until it resumes", async () => {
    const { client, server, settle } = await connected(2);
    server.connection.pause();
    client.connection.write([Buffer.from("later")]);
    await settle();
    expect(server.text()).toBe("");
    server.connection.resume();
    await settle();
    expect(server.text()).toBe("later");
  });

  test("supports half-close, and closes when both sides have ended", async () => {
    const { client, server, settle } = await connected(3);
    client.connection.write([Buffer.from("request")]);
    client.connection.end();
    await settle();
    expect(server.text()).toBe("request");
    expect(server.seen.events).toEqual(["end"]);
    server.connection.write([Buffer.from("response")]);
    server.connection.end();
    await settle();
    expect(client.text()).toBe("response");
    expect(client.seen.events).toEqual(["end", "close"]);
    expect(server.seen.events).toEqual(["end", "close"]);
  });

  test("closes the local end and resets the peer on destroy", async () => {
    const { client, server, settle } = await connected(4);
    server.connection.destroy();
    await settle();
    expect(server.seen.events).toEqual(["close"]);
    expect(client.seen.events).toEqual(["ECONNRESET"]);
  });

  test("sends no events to a killed host; its peers get a prefix of its data, then a reset", async () => {
    const texts = new Set<string>();
    for (let seed = 0; seed < 30; seed += 1) {
      const { client, server, settle, host, net, listener } = await connected(seed);
      server.connection.write([Buffer.from("abcdef")]);
      host.kill();
      await settle();
      expect(server.seen.events).toEqual([]);
      expect(client.seen.events).toEqual(["ECONNRESET"]);
      expect("abcdef".startsWith(client.text())).toBe(true);
      texts.add(client.text());
      const refused = expect(net.connect(listener.port)).rejects.toThrow("ECONNREFUSED");
      await settle();
      await refused;
    }
    expect(texts.size).toBeGreaterThan(3);
  });

  test.each([
    ["reports an interrupted write if a process dies before its bytes are delivered", false],
    ["reports a plain reset if a process dies after its bytes were delivered", true],
  ])("%s", async (_, isDelivered) => {
    const { client, server, settle, host } = await connected(1);
    server.connection.write([Buffer.from("abcdef")]);
    if (isDelivered) await settle();
    host.kill();
    await settle();
    expect(client.seen.events).toEqual(["ECONNRESET"]);
    expect(client.seen.error instanceof InterruptedWriteError).toBe(!isDelivered);
  });

  test("reports a reset to a listener that is attached after the peer died", async () => {
    const { net, settle } = world(6);
    const host = net.host();
    const { port } = await host.listen({ host: "127.0.0.1", port: 0 }, () => undefined);
    const connecting = net.connect(port);
    const early = connecting.then(async (connection) => {
      host.kill();
      await settle();
      return watch(connection);
    });
    await settle();
    const client = await early;
    await settle();
    expect(client.seen.events).toEqual(["ECONNRESET"]);
  });

  test("rejects binding a port that is in use, and frees it on close", async () => {
    const { net } = world(5);
    const listener = await net.host().listen({ host: "127.0.0.1", port: 9092 }, () => undefined);
    const address = { host: "127.0.0.1", port: 9092 };
    await expect(net.host().listen(address, () => undefined)).rejects.toThrow("EADDRINUSE");
    await listener.close();
    await net.host().listen(address, () => undefined);
  });

  test("does not let a killed process bind a port", async () => {
    const { net } = world(6);
    const address = { host: "127.0.0.1", port: 9092 };
    const killed = net.host();
    killed.kill();
    void killed.listen(address, () => undefined);
    await expect(net.host().listen(address, () => undefined)).resolves.toMatchObject(address);
  });
});

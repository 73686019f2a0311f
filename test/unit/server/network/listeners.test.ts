import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { afterEach, describe, expect, test } from "vitest";
import { type Clock, SystemClock } from "../../../../src/base/clock.ts";
import type { RequestOutcome, StartRequest } from "../../../../src/server/network/connection.ts";
import { Listeners, type ListenersOptions } from "../../../../src/server/network/listeners.ts";
import type { Connection } from "../../../../src/base/net.ts";
import { NodeNet } from "../../../../src/server/network/node-net.ts";
import { TARPIT_BURST } from "../../../../src/server/network/tarpit.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { until } from "../../../support/until.ts";
import { limitsOf } from "../support/connection-limits.ts";
import { frame } from "../support/memory-connection.ts";
import { RecordingLogger } from "../support/recording-logger.ts";

const LOOPBACK = {
  name: "PLAINTEXT",
  host: "127.0.0.1",
  port: 0,
  advertisedHost: "broker.example",
  advertisedPort: 0,
  securityProtocol: "PLAINTEXT",
} as const;

const toClose: (() => Promise<void> | void)[] = [];

afterEach(async () => {
  for (const close of toClose.splice(0).reverse()) await close();
});

function listenersOn(options: Partial<ListenersOptions> = {}, clock: Clock = new SystemClock()) {
  const logger = new RecordingLogger();
  const listeners = new Listeners(
    { net: new NodeNet(), clock, logger },
    {
      listeners: [LOOPBACK],
      maxRequestBytes: 1024 * 1024,
      limits: limitsOf({}),
      maxIdleMs: -1,
      maxQueuedRequestBytes: -1,
      ...options,
    },
  );
  toClose.push(() => listeners.close(1000));
  return { listeners, logger };
}

const echo: StartRequest = (bytes) => ({ kind: "response", chunks: [frame(bytes)] });

async function client(port: number): Promise<Socket> {
  const socket = connect(port, "127.0.0.1");
  toClose.push(() => void socket.destroy());
  await once(socket, "connect");
  return socket;
}

async function readBytes(socket: Socket, count: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  while (length < count) {
    const [chunk] = (await once(socket, "data")) as [Buffer];
    chunks.push(chunk);
    length += chunk.length;
  }
  return Buffer.concat(chunks);
}

describe("Listeners over real sockets", () => {
  test("advertises the bound port for port 0", async () => {
    const { listeners } = listenersOn();
    await listeners.bindFreePorts();
    const [bound] = listeners.bound;
    expect(bound).toMatchObject({ name: "PLAINTEXT", host: "broker.example" });
    expect(bound!.port).toBeGreaterThan(0);
  });

  test("holds requests that arrive before serve()", async () => {
    const { listeners } = listenersOn();
    await listeners.bindFreePorts();
    const socket = await client(listeners.bound[0]!.port);
    socket.write(Buffer.concat([frame("one"), frame("two")]));
    await listeners.serve(echo);
    const response = Buffer.concat([frame("one"), frame("two")]);
    expect(await readBytes(socket, response.length)).toEqual(response);
  });

  test("builds large responses only as fast as the client reads them", async () => {
    const { listeners } = listenersOn();
    await listeners.bindFreePorts();
    const responseBytes = 256 * 1024;
    let startedCount = 0;
    await listeners.serve(() => {
      startedCount += 1;
      return { kind: "response", chunks: [Buffer.alloc(responseBytes, startedCount)] };
    });
    const socket = await client(listeners.bound[0]!.port);
    let receivedBytes = 0;
    let maxAheadBytes = 0;
    let isInOrder = true;
    socket.on("data", (chunk: Buffer) => {
      maxAheadBytes = Math.max(maxAheadBytes, startedCount * responseBytes - receivedBytes);
      isInOrder &&= chunk[0] === 1 + Math.floor(receivedBytes / responseBytes);
      receivedBytes += chunk.length;
      if (receivedBytes === 200 * responseBytes) socket.end();
    });
    // One chunk: without backpressure, all 50 MiB of responses would be built before the first is
    // sent.
    socket.write(Buffer.concat(Array.from({ length: 200 }, () => frame("give"))));
    await once(socket, "close");
    expect(receivedBytes).toBe(200 * responseBytes);
    expect(isInOrder).toBe(true);
    expect(maxAheadBytes).toBeLessThan(25 * 1024 * 1024);
  });

  test("distinguishes a slow reader from a stalled one", async () => {
    const connections: Connection[] = [];
    const listener = await new NodeNet().listen({ host: "127.0.0.1", port: 0 }, (connection) => {
      connections.push(connection);
    });
    toClose.push(() => listener.close());
    const socket = await client(listener.port);
    await until(() => connections.length === 1, "the connection is accepted");
    const [connection] = connections;
    connection!.listen({
      onData: () => undefined,
      onDrain: () => undefined,
      onEnd: () => undefined,
      onClose: () => undefined,
    });
    const response = Buffer.alloc(64 * 1024 * 1024);
    let isSent = false;
    connection!.write([response], () => (isSent = true));
    await once(socket, "readable");
    const queuedBytes = connection!.queuedBytes;
    let readBytes = 0;
    socket.on("data", (chunk: Buffer) => {
      readBytes += chunk.length;
      if (readBytes >= response.length / 2 && readBytes < response.length * 0.6) socket.pause();
    });
    await until(() => socket.isPaused(), "the client has read half");
    expect(isSent).toBe(false);
    expect(connection!.queuedBytes).toBeLessThan(queuedBytes);
    socket.removeAllListeners("data").resume();
    await until(() => isSent, "the client has read everything");
    expect(connection!.queuedBytes).toBe(0);
  });

  test("reports a port in use with a remedy", async () => {
    const { listeners } = listenersOn();
    await listeners.bindFreePorts();
    const { port } = listeners.bound[0]!;
    const second = listenersOn({ listeners: [{ ...LOOPBACK, port }] });
    await expect(second.listeners.serve(echo)).rejects.toThrow(
      `Cannot bind listener PLAINTEXT to 127.0.0.1:${port}: the address is already in use. Stop the other process, or choose another port`,
    );
  });

  test("rejects connections above max.connections.per.ip until one closes", async () => {
    const { listeners, logger } = listenersOn({ limits: limitsOf({ maxConnectionsPerIp: 1 }) });
    await listeners.bindFreePorts();
    await listeners.serve(echo);
    const { port } = listeners.bound[0]!;
    const first = await client(port);
    first.write(frame("a"));
    await readBytes(first, 5);
    const second = await client(port);
    await once(second, "close");
    expect(logger.lines[0]!.message).toContain("max.connections.per.ip");
    first.destroy();
    for (;;) {
      const third = await client(port);
      third.write(frame("b"));
      const [event] = await Promise.race([
        once(third, "data").then(() => ["data"]),
        once(third, "close").then(() => ["close"]),
      ]);
      if (event === "data") break;
    }
  });

  test("completes in-flight requests on close, and drops stuck connections after the timeout", async () => {
    const { listeners } = listenersOn();
    await listeners.bindFreePorts();
    let response: ((outcome: RequestOutcome) => void) | null = null;
    const started = new Promise<void>((resolve) => {
      void listeners.serve((bytes) => {
        if (bytes.toString() === "never") return new Promise(() => undefined);
        resolve();
        return new Promise((done) => (response = done));
      });
    });
    const { port } = listeners.bound[0]!;
    const served = await client(port);
    const stuck = await client(port);
    stuck.write(frame("never"));
    served.write(frame("soon"));
    await started;
    const closed = listeners.close(50);
    response!({ kind: "response", chunks: [frame("done")] });
    const ends = [once(served, "close"), once(stuck, "close")];
    expect(await readBytes(served, 8)).toEqual(frame("done"));
    await Promise.all([closed, ...ends]);
    await expect(client(port)).rejects.toThrow("ECONNREFUSED");
  });

  test("evicts the oldest unverified connection at max.connections", async () => {
    const { listeners } = listenersOn({ limits: limitsOf({ maxConnections: 3 }) });
    await listeners.bindFreePorts();
    await listeners.serve(echo);
    const { port } = listeners.bound[0]!;
    const verified = await client(port);
    verified.write(frame("a"));
    await readBytes(verified, 5);
    const silent = [await client(port), await client(port)];
    const newcomer = await client(port);
    newcomer.write(frame("b"));
    const [, served] = await Promise.all([once(silent[0]!, "close"), readBytes(newcomer, 5)]);
    expect(served).toEqual(frame("b"));
    verified.write(frame("c"));
    expect(await readBytes(verified, 5)).toEqual(frame("c"));
    expect(listeners.connectionCounts).toEqual(new Map([["PLAINTEXT", 3]]));
  });

  test("tarpits a flood of invalid connections, and evicts one for a real client from the same address", async () => {
    const clock = new ManualClock({ polls: "manual" });
    const limits = limitsOf({ maxConnectionsPerIp: TARPIT_BURST + 1 });
    const { listeners } = listenersOn({ limits }, clock);
    await listeners.bindFreePorts();
    await listeners.serve(echo);
    const { port } = listeners.bound[0]!;
    const connectionCount = (): number | undefined => listeners.connectionCounts.get("PLAINTEXT");
    const flood = (count: number) =>
      Promise.all(
        Array.from({ length: count }, async () => {
          const socket = await client(port);
          socket.on("error", () => undefined).write("GET / HTTP/1.1\r\n");
          return socket.resume();
        }),
      );
    await flood(TARPIT_BURST);
    // Connections are accepted in order, so this response proves that the earlier ones were
    // accepted.
    const verified = await client(port);
    verified.write(frame("a"));
    await readBytes(verified, 5);
    await until(() => connectionCount() === 1, "the first burst is closed");
    await flood(TARPIT_BURST);
    await until(() => clock.pendingCount === 1, "the second burst is tarpitted");
    await until(() => connectionCount() === TARPIT_BURST + 1, "the whole second burst is accepted");
    const newcomer = await client(port);
    newcomer.write(frame("b"));
    expect(await readBytes(newcomer, 5)).toEqual(frame("b"));
    expect([connectionCount(), listeners.rejectedCount]).toEqual([TARPIT_BURST + 1, 0]);
  });

  test("rejects a new connection at max.connections if all others are verified", async () => {
    const { listeners, logger } = listenersOn({ limits: limitsOf({ maxConnections: 1 }) });
    await listeners.bindFreePorts();
    await listeners.serve(echo);
    const { port } = listeners.bound[0]!;
    const verified = await client(port);
    verified.write(frame("a"));
    await readBytes(verified, 5);
    await once(await client(port), "close");
    expect(listeners.rejectedCount).toBe(1);
    expect(logger.lines[0]!.message).toContain(
      "the limit of 1 connections has been reached (max.connections)",
    );
  });

  test("delays connections above the creation rate instead of rejecting them", async () => {
    const { listeners } = listenersOn({ limits: limitsOf({ maxCreationRate: 20 }) });
    await listeners.bindFreePorts();
    await listeners.serve(echo);
    const { port } = listeners.bound[0]!;
    const sockets = await Promise.all(Array.from({ length: 24 }, () => client(port)));
    const responses = sockets.map((socket) => {
      socket.write(frame("a"));
      return readBytes(socket, 5);
    });
    expect(await Promise.all(responses)).toEqual(responses.map(() => frame("a")));
    expect(listeners.rejectedCount).toBe(0);
  });
});

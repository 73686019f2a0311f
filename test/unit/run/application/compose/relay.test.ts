import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { Relay } from "../../../../../src/run/application/compose/relay.ts";
import { until } from "../../../../support/until.ts";

const host = "127.0.0.1";
/** An address at which nothing listens. */
const DOWN = { host, port: 1 };

/** Starts a server that responds, once its input has ended, with its name, the client's port and that input. */
async function startBroker(name: string) {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    const words = [name, socket.remotePort];
    socket.on("data", (data) => words.push(String(data)));
    socket.on("end", () => socket.end(words.join(" ")));
  });
  await once(server.listen(0, host), "listening");
  onTestFinished(() => void server.close());
  return { host, port: (server.address() as AddressInfo).port };
}

async function startRelay(brokers: readonly { host: string; port: number }[]) {
  const relay = new Relay({
    processAt: () => Promise.resolve("worker"),
    containerAt: () => Promise.resolve(null),
  });
  onTestFinished(() => relay.close());
  const { port } = await relay.listen(
    0,
    relay.toBrokers(() => brokers),
  );
  return { relay, port };
}

test("takes the brokers in rotation, and skips one that is down", async () => {
  const { port } = await startRelay([DOWN, await startBroker("b"), await startBroker("c")]);
  const names = [];
  for (let count = 0; count < 4; count += 1) names.push((await text(connect(port, host).end()))[0]);
  expect(names).toEqual(["b", "b", "c", "b"]);
});

test("knows the client behind the port that a broker sees, also after the connection has closed", async () => {
  const { relay, port } = await startRelay([await startBroker("b")]);
  const name = "worker";
  const socket = connect(port, host);
  await until(() => relay.openPortsOf(name).length > 0, "the connection is open");
  const [clientPort = 0] = relay.openPortsOf(name);
  expect(await text(socket.end("final bytes"))).toBe(`b ${clientPort} final bytes`);
  await until(() => relay.openPortsOf(name).length === 0, "the connection has closed");
  expect(relay.clientAt(clientPort)).toBe(name);
});

test("resets a connection that no broker accepts", async () => {
  const { port } = await startRelay([DOWN]);
  await expect(text(connect(port, host))).rejects.toThrow("ECONNRESET");
});

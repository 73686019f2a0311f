import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { Relay } from "../../../../../src/harness/application/compose/relay.ts";
import { DependencyRelays } from "../../../../../src/harness/wire/dependency/relays.ts";
import { freePorts } from "../../../../support/ports.ts";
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
  const relay = new Relay(({ remoteAddress }) => Promise.resolve(`at ${remoteAddress}`));
  onTestFinished(() => relay.close());
  return { relay, port: await relay.listen({ host, port: 0 }, () => brokers) };
}

// Only Linux has all of 127/8.
test.runIf(process.platform === "linux")(
  "tells apart two containers and a process that call a dependency from the same port",
  async () => {
    const { relay } = await startRelay([]);
    const clientPorts: number[] = [];
    const relays = new DependencyRelays({
      timeline: { append: (fact) => "clientPort" in fact && clientPorts.push(fact.clientPort) },
      inputsIn: () => [],
      clientPortOf: (client) => relay.clientPortOf(client),
    });
    onTestFinished(() => relays.close());
    const port = await relays.listen({ name: "db", upstream: await startBroker("db") });
    const [localPort = 0] = await freePorts(1);
    for (const [index, localAddress] of ["127.0.0.2", "127.0.0.3", host].entries()) {
      await text(connect({ host, port, localAddress, localPort }).end("call"));
      await until(() => clientPorts.length > index, "the call has been recorded");
    }
    const clients = await Promise.all(clientPorts.map((each) => relay.clientAt(each)));
    expect(clients).toEqual(["at 127.0.0.2", "at 127.0.0.3", null]);
    // A process is found among the sockets of this machine.
    expect(clientPorts[2]).toBe(localPort);
  },
);

test("takes the brokers in rotation, and skips one that is down", async () => {
  const { port } = await startRelay([DOWN, await startBroker("b"), await startBroker("c")]);
  const names = [];
  for (let count = 0; count < 4; count += 1) names.push((await text(connect(port, host).end()))[0]);
  expect(names).toEqual(["b", "b", "c", "b"]);
});

test("knows the client behind the port that a broker sees, also after the connection has closed", async () => {
  const { relay, port } = await startRelay([await startBroker("b")]);
  const [name, socket] = [`at ${host}`, connect(port, host)];
  await until(() => relay.openPortsOf(name).length > 0, "the connection is open");
  const [clientPort = 0] = relay.openPortsOf(name);
  expect(await text(socket.end("final bytes"))).toBe(`b ${clientPort} final bytes`);
  await until(() => relay.openPortsOf(name).length === 0, "the connection has closed");
  expect(await relay.clientAt(clientPort)).toBe(name);
});

test("resets a connection that no broker accepts", async () => {
  const { port } = await startRelay([DOWN]);
  await expect(text(connect(port, host))).rejects.toThrow("ECONNRESET");
});

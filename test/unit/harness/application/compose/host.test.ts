import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import {
  HostProcesses,
  publishedPortsOf,
  withMovedPortsAt,
  withoutPortsOnLoopback,
} from "../../../../../src/harness/application/compose/host.ts";
import { Relay } from "../../../../../src/harness/application/compose/relay.ts";
import {
  applicationSpecOf,
  instancesOf,
} from "../../../../../src/harness/application/processes/spec.ts";
import { freePorts } from "../../../../support/ports.ts";

/** Starts a server that greets with its name and the client's port. */
async function startServer(name: string, host: string, port: number): Promise<number> {
  const server = createServer((socket) =>
    socket.on("error", ignore).write(`${name} ${socket.remotePort}\n`),
  );
  await once(server.listen(port, host), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test("the run takes the unprivileged ports that lead from localhost to a relayed server", () => {
  const ports = [
    { published: "15432", target: 5432 },
    { published: "80", target: 5432 },
    { published: "15433", target: 5432, host_ip: "192.0.2.1" },
  ];
  const project = { services: { db: { ports }, other: { ports: [{ published: "8080" }] } } };
  const published = publishedPortsOf(project, [
    { service: "db", hosts: ["db"], ports: [5432], opaquePorts: [] },
  ]);
  expect(published).toEqual([{ service: "db", port: 15432, target: 5432 }]);
  expect(withoutPortsOnLoopback(project, published).services).toEqual({
    db: { ports: [{ ...ports[0], host_ip: "127.0.0.2" }, ...ports.slice(1)] },
    other: project.services.other,
  });
});

test("a port that is moved off all addresses stays open at host.docker.internal", () => {
  const [open, local] = [{ published: "15432" }, { published: "15433", host_ip: "127.0.0.1" }];
  const project = { services: { db: { ports: [local, open, { published: "15434" }] } } };
  const published = [15432, 15433].map((port) => ({ service: "db", port, target: 5432 }));
  const moved = withoutPortsOnLoopback(project, published);
  expect(withMovedPortsAt("172.17.0.1", moved, project).services["db"]?.ports).toEqual([
    { ...local, host_ip: "127.0.0.2" },
    { ...open, host_ip: "127.0.0.2" },
    { ...open, host_ip: "172.17.0.1" },
    { published: "15434" },
  ]);
});

// Only Linux has 127.0.0.2.
test.runIf(process.platform === "linux")(
  "a published port leads only the application to the server's relay",
  async () => {
    const [port = 0] = await freePorts(1);
    await startServer("container", "127.0.0.2", port);
    const target = await startServer("relay", "127.0.0.1", 0);
    const relay: Relay = new Relay(({ remotePort = 0 }) => host.nameAt(remotePort, port));
    const host = new HostProcesses(relay);
    onTestFinished(() => relay.close());
    await host.listen({ service: "db", port, target }, "127.0.0.1");

    const command = [
      process.execPath,
      "-e",
      `net.connect(${port}, "127.0.0.1").pipe(process.stdout)`,
    ];
    const processes = { worker: { command }, load: { command, driver: true } };
    const clients = [];
    for (const spec of instancesOf(
      applicationSpecOf(() => ({ processes })),
      "",
      {},
    )) {
      let onLine: (line: string) => void = ignore;
      const greeting = new Promise<string>((resolve) => (onLine = resolve));
      const execution = host.adopt(spec).launch({ stdin: "ignore", onLine });
      onTestFinished(() => execution.close(0).then(ignore));
      const [server, seenPort] = (await greeting).split(" ");
      expect(await execution.localPorts()).toContain(Number(seenPort));
      clients.push([await relay.clientAt(Number(seenPort)), server]);
    }
    expect(clients).toEqual([
      ["worker", "relay"],
      ["load", "container"],
    ]);
    expect(await text(connect(port, "127.0.0.1").end())).toMatch(/^container /);
  },
);

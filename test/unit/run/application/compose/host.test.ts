import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import {
  HostProcesses,
  publishedPortsOf,
  withLocalPorts,
} from "../../../../../src/run/application/compose/host.ts";
import { Relay } from "../../../../../src/run/application/compose/relay.ts";
import {
  applicationSpecOf,
  instancesOf,
} from "../../../../../src/run/application/processes/spec.ts";
import { freePorts } from "../../../../support/ports.ts";

const host = "127.0.0.1";
const ROUTE = {
  service: "db",
  entrance: { address: { host, port: 5432 }, upstreams: [] },
  upstream: { host, port: 1 },
  protocol: undefined,
};

/** Starts a server that greets with its name and the client's port. */
async function startServer(name: string) {
  const server = createServer((socket) =>
    socket.on("error", ignore).write(`${name} ${socket.remotePort}\n`),
  );
  await once(server.listen(0, host), "listening");
  onTestFinished(() => void server.close());
  return { host, port: (server.address() as AddressInfo).port };
}

test("the run takes the unprivileged ports that lead from localhost to a relayed server", () => {
  const ports = [
    { published: "15432", target: 5432 },
    { published: "80", target: 5432 },
    { published: "15433", target: 5432, host_ip: "192.0.2.1" },
  ];
  const project = { services: { db: { ports }, other: { ports: [{ published: "8080" }] } } };
  const published = publishedPortsOf(project, [ROUTE]);
  expect(published).toEqual([{ port: 15432, route: ROUTE }]);
  expect(withLocalPorts(project, published, null).services).toEqual({
    db: { ports: [{ ...ports[1], host_ip: host }, ports[2]] },
    other: { ports: [{ published: "8080", host_ip: host }] },
  });
});

test.for([
  [[], ["127.0.0.1:5432"]],
  [
    ["host.docker.internal:host-gateway"],
    ["172.17.0.1:15432", "127.0.0.1:5432", "172.17.0.1:5432"],
  ],
])("with the extra hosts %j, the engine listens only at %j", ([hosts, addresses]) => {
  const ports = [
    { published: "15433", host_ip: host },
    { published: "15432" },
    { published: "5432" },
  ];
  const project = { services: { db: { ports }, app: { extra_hosts: hosts } } };
  const taken = [15432, 15433].map((port) => ({ port, route: ROUTE }));
  const { db } = withLocalPorts(project, taken, "172.17.0.1").services;
  expect(db?.ports?.map((each) => `${each.host_ip}:${each.published}`)).toEqual(addresses);
});

test("a published port leads only the application to the server's relay", async () => {
  const [port = 0] = await freePorts(1);
  const upstream = await startServer("container");
  const entrance = { ...ROUTE.entrance, upstreams: [await startServer("relay")] };
  const relay: Relay = new Relay({
    processAt: (...ports) => local.nameAt(...ports),
    containerAt: () => Promise.resolve(null),
  });
  const local = new HostProcesses(relay);
  onTestFinished(() => relay.close());
  await local.listen({ port, route: { ...ROUTE, entrance, upstream } });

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
    const { promise: greeting, resolve: onLine } = Promise.withResolvers<string>();
    const execution = local.adopt(spec).launch({ stdin: "ignore", onLine });
    onTestFinished(() => execution.close(0).then(ignore));
    const [server, seenPort] = (await greeting).split(" ");
    expect(await execution.localPorts()).toContain(Number(seenPort));
    clients.push([relay.clientAt(Number(seenPort)), server]);
  }
  expect(clients).toEqual([
    ["worker", "relay"],
    ["load", "container"],
  ]);
  expect(await text(connect(port, "127.0.0.1").end())).toMatch(/^container /);
});

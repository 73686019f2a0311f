import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import {
  parseLsof,
  parseProcAddress,
  parsePs,
  type SocketCache,
  socketsOf,
} from "../../../../../src/run/application/execution/process-table.ts";

test("the output of ps gives the processes other than zombies", () => {
  const output =
    "  812   811   810 S+   Tue Mar  3 09:30:00 2026     node app.js HOME=/\n" +
    "  813   812   810 Z+   Tue Mar  3 09:30:01 2026     <defunct>\n";
  const [first, ...others] = parsePs(output);
  expect(first).toMatchObject({ pid: 812, parentPid: 811, groupId: 810 });
  expect([first!.commandLine(), others]).toEqual(["node app.js HOME=/", []]);
});

test("the output of lsof gives listeners and connections", () => {
  const output =
    "p7\nf3\nn*:8080\nf4\nn127.0.0.1:50001->127.0.0.1:9092\nn[::1]:50002->[::1]:9092\n";
  expect(parseLsof(output)).toEqual([
    { localPort: 8080, remote: null },
    { localPort: 50_001, remote: { host: "127.0.0.1", port: 9092 } },
    { localPort: 50_002, remote: { host: "::1", port: 9092 } },
  ]);
  // An unconnected socket has no arrow.
  const ofSeveral = "p811\nf21\nn*:*\np812\nf9\nn[::127.0.0.1]:49731->[::127.0.0.1]:9092\n";
  expect(parseLsof(ofSeveral)).toMatchObject([{ localPort: 49_731 }]);
});

test.for([
  ["0100007F:1538", "127.0.0.1"],
  ["0000000000000000FFFF00000500000A:1538", "10.0.0.5"],
  ["00000000000000000000000001000000:1538", "::1"],
] as const)("the address %s of /proc is port 5432 of %s", ([text, host]) => {
  expect(parseProcAddress(text)).toEqual({ host, port: 5432 });
});

test.runIf(process.platform === "linux")(
  "a cache follows the sockets that open and close",
  async () => {
    const cache: SocketCache = new Map();
    const server = createServer().listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const listener = { localPort: port, remote: null };
    expect(await socketsOf([process.pid], cache)).toContainEqual(listener);

    const client = connect(port, "127.0.0.1");
    await once(client, "connect");
    const connection = { localPort: client.localPort, remote: { host: "127.0.0.1", port } };
    expect(await socketsOf([process.pid], cache)).toContainEqual(connection);

    await once(client.destroy(), "close");
    const sockets = await socketsOf([process.pid], cache);
    expect(sockets).toContainEqual(listener);
    expect(sockets).not.toContainEqual(connection);
  },
);

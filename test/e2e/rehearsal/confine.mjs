// confine.mjs PORT,PORT... COMMAND... runs a command that can connect only to those ports of 127.0.0.1.
//
// The command gets a network namespace without a route to anywhere. This program runs once outside and once inside of it,
// and the two relay each port through a Unix socket.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";

const args = process.argv.slice(2);
process.exit(await (args[0] === "--inside" ? inside(...args.slice(1)) : outside(...args)));

async function outside(ports, ...command) {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-confine-"));
  process.on("exit", () => rmSync(folder, { recursive: true }));
  for (const { tcp, unix } of addressesOf(folder, ports)) await relay(unix, tcp);
  const self = [process.execPath, import.meta.filename, "--inside", folder, ports];
  return exitCodeOf("unshare", "--net", "--map-root-user", ...self, ...command);
}

async function inside(folder, ports, ...command) {
  execFileSync("ip", ["link", "set", "lo", "up"]);
  for (const { tcp, unix } of addressesOf(folder, ports)) await relay(tcp, unix);
  return exitCodeOf(...command);
}

function addressesOf(folder, ports) {
  return ports.split(",").map((port) => ({
    tcp: { host: "127.0.0.1", port: Number(port) },
    unix: { path: join(folder, port) },
  }));
}

async function relay(from, to) {
  // An error closes both sockets, which the client reports.
  const server = createServer((socket) => pipeline(socket, connect(to), socket, () => undefined));
  await once(server.listen(from), "listening");
}

async function exitCodeOf(program, ...rest) {
  const [code] = await once(spawn(program, rest, { stdio: "inherit" }), "exit");
  return code ?? 1;
}

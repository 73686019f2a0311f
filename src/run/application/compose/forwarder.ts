import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { type AddressInfo, createServer, type Server } from "node:net";
import { dirname, join } from "node:path";
import type { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import type { Address } from "../../../base/address.ts";
import { ignore } from "../../../base/ignore.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { LOOPBACK } from "../../../kit/targets/nodes/ports.ts";
import { splice, SPLICED_SOCKET, Tunnel } from "../../../kit/wire/tunnel.ts";
import { docker, lastLinesOf } from "./docker.ts";
import type { Accepted, ForwarderRequest } from "./forwarder-main.ts";

/** An official image, for amd64 and arm64. */
const DEFAULT_IMAGE = "node:26-trixie-slim";
const IMAGE_VARIABLE = "HOLDFAST_FORWARDER_IMAGE";
const CONTAINER_FLAGS = [
  "--interactive",
  // A log driver would store all the traffic.
  "--log-driver=none",
  "--no-healthcheck",
  "--read-only",
  "--cap-drop=ALL",
  "--user=65534",
  "--sysctl=net.ipv4.ip_unprivileged_port_start=0",
  "--entrypoint=node",
];

/** Receives a container's connection, and the container's IP address. */
export type OnConnection = (connection: Duplex, clientHost: string) => void;

/**
 * A container that listens and connects on the project's network for the run. On Docker Desktop, that network is inside
 * a virtual machine, where the run itself can do neither. All traffic passes the container's stdin and stdout.
 */
export class Forwarder {
  /** Its IP address on the project's network. */
  host = "";
  /** Resolves with the reason when the container has exited. */
  readonly exited: Promise<string>;
  readonly #attachment: ChildProcessWithoutNullStreams;
  readonly #tunnel: Tunnel<ForwarderRequest, Accepted>;
  readonly #listeners = new Map<number, OnConnection>();
  readonly #servers: Server[] = [];

  private constructor(attachment: ChildProcessWithoutNullStreams) {
    const { stdin, stdout, stderr } = (this.#attachment = attachment);
    this.#tunnel = new Tunnel({
      input: stdout,
      output: stdin,
      side: 0,
      onChannel: (channel, { port, clientHost }) => {
        const listener = this.#listeners.get(port);
        if (listener === undefined) channel.destroy();
        else listener(channel, clientHost);
      },
    });
    this.exited = Promise.all([text(stderr), once(attachment, "exit")]).then(
      ([output, [code, signal]]) =>
        stdout.errored?.message ?? (lastLinesOf(output) || `exit status ${code ?? signal}`),
      messageOf,
    );
  }

  /** Pulls the image if it is missing. Rejects with START_FAILED. The project's removal includes the container. */
  static async start(project: string, network: string, signal: AbortSignal): Promise<Forwarder> {
    const image = process.env[IMAGE_VARIABLE] ?? DEFAULT_IMAGE;
    const fail = (reason: string): never => {
      signal.throwIfAborted();
      throw new ClusterError(
        "START_FAILED",
        `Cannot start the container that connects the project to Holdfast from the image ${image} (${reason}). Pull that image, or set ${IMAGE_VARIABLE} to one that has Node.js 26 or later.`,
      );
    };
    // With the project's label, `docker compose down --remove-orphans` in a reset command might remove it.
    const name = `${project}_forwarder`;
    const flags = [`--name=${name}`, `--network=${network}`, ...CONTAINER_FLAGS];
    await docker(["create", ...flags, image, "-e", await readProgram()], { signal }).catch(
      (error: unknown) => fail(messageOf(error)),
    );
    // In a process group of its own, it survives Ctrl-C, after which the application still needs the brokers.
    const attachment = spawn("docker", ["start", "--interactive", name], { detached: true });
    const forwarder = new Forwarder(attachment);
    const abort = (): void => void forwarder.close();
    signal.addEventListener("abort", abort);
    forwarder.host = await forwarder
      .#request({ kind: "address" })
      .catch(async () => fail(await forwarder.exited))
      .finally(() => signal.removeEventListener("abort", abort));
    return forwarder;
  }

  /** Whether it listens on this port. */
  has(port: number): boolean {
    return this.#listeners.has(port);
  }

  /** Listens on the project's network, like `ssh -R`, and resolves with the address. Port 0 stands for a free one. */
  async listen(wanted: number, onConnection: OnConnection): Promise<Address> {
    const port = await this.#request({ kind: "listen", port: wanted }).then(Number, () => {
      const message = `Cannot listen on port ${wanted} of the project's network. Give each service and option its own port.`;
      throw new ClusterError("START_FAILED", message);
    });
    this.#listeners.set(port, onConnection);
    return { host: this.host, port };
  }

  /** Resolves with a loopback address that leads to a server on the project's network, like `ssh -L`. */
  async expose(address: Address): Promise<Address> {
    const server = createServer(SPLICED_SOCKET, (client) =>
      splice(client, this.#tunnel.open({ kind: "connect", address })),
    );
    await once(server.listen(0, LOOPBACK), "listening");
    // A failed accept affects only that connection.
    this.#servers.push(server.on("error", ignore));
    // A server that listens on a TCP port has an AddressInfo.
    return { host: LOOPBACK, port: (server.address() as AddressInfo).port };
  }

  /** Rejects unless a server on the project's network accepts a connection. */
  async probe(address: Address): Promise<void> {
    await this.#request({ kind: "probe", address });
  }

  /** Resets all connections. The container exits, because its stdin ends. */
  async close(): Promise<void> {
    for (const server of this.#servers.splice(0)) server.close();
    this.#attachment.stdout.destroy();
    this.#attachment.kill("SIGKILL");
    await this.exited;
  }

  #request(request: ForwarderRequest): Promise<string> {
    return text(this.#tunnel.open(request).end());
  }
}

/** The program is passed as an argument, because Docker Desktop can mount only some directories. */
function readProgram(): Promise<string> {
  // Resolve by package name, because this module is at different depths in src and in the bundle.
  const manifest = createRequire(import.meta.url).resolve("holdfast-kafka/package.json");
  return readFile(join(dirname(manifest), "dist", "bin", "forwarder.cjs"), "utf8");
}

import { randomInt } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Server } from "node:net";
import { addressText } from "../../../base/address.ts";
import { ClusterError } from "../../../client/errors.ts";

export const LOOPBACK = "127.0.0.1";

/** The distance between the client ports of consecutive nodes with `basePort`. */
const BASE_PORT_STEP = 100;
/** A block holds a node's client, controller and admin ports, and the port that reserves the block. */
const BLOCK_SIZE = 4;
const GUARD_OFFSET = 3;
/** The range of the blocks. It is below the ephemeral ports, which outgoing connections may take at any time. */
const FIRST_PORT = 12_000;
const END_PORT = 20_000;
const MAX_ATTEMPTS = 1_000;

/** The ports of one node. */
export interface NodePorts {
  readonly client: number;
  readonly controller: number;
  readonly admin: number;
}

/**
 * Chooses the nodes' ports. A node that is down has none of its ports bound, so a parallel cluster
 * would find them free. Each supervisor therefore binds the last port of its blocks for as long as it
 * runs, and takes no block whose last port is bound.
 */
export class PortReservations {
  readonly #host: string;
  readonly #guards: Server[] = [];

  /** `host` is the address of the client and admin ports. */
  constructor(host: string) {
    this.#host = host;
  }

  /** Reserves a free block: the one that starts at `preferredPort` if possible, or else a random one. */
  async reserve(preferredPort: number | undefined): Promise<NodePorts> {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
      const randomPort = FIRST_PORT + BLOCK_SIZE * randomInt((END_PORT - FIRST_PORT) / BLOCK_SIZE);
      const ports = portsFrom(attempt === 0 ? (preferredPort ?? randomPort) : randomPort);
      const guard = await listen(LOOPBACK, ports.client + GUARD_OFFSET);
      if (guard === null) continue;
      this.#guards.push(guard);
      if ((await this.#firstInUse(ports)) === null) return ports;
      this.#guards.pop();
      guard.close();
    }
    throw new ClusterError(
      "START_FAILED",
      `No free ports between ${FIRST_PORT} and ${END_PORT}. Close some clusters, or set basePort.`,
    );
  }

  /** Returns the ports of the node at `index` for the option `basePort`. Rejects if one is in use. */
  async fixed(basePort: number, index: number): Promise<NodePorts> {
    const ports = portsFrom(basePort + index * BASE_PORT_STEP);
    if (ports.admin > 65_535) {
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `basePort ${basePort} is too high: the cluster would need port ${ports.admin}, and the max is 65535`,
      );
    }
    const port = await this.#firstInUse(ports);
    if (port === null) return ports;
    throw new ClusterError(
      "START_FAILED",
      `Port ${port} is already in use. Stop the process that uses it, or choose another base port.`,
    );
  }

  release(): void {
    for (const guard of this.#guards.splice(0)) guard.close();
  }

  async #firstInUse({ client, controller, admin }: NodePorts): Promise<number | null> {
    for (const port of [client, controller, admin]) {
      if (await isInUse(port === controller ? LOOPBACK : this.#host, port)) return port;
    }
    return null;
  }
}

/** Returns the address at which this machine reaches a port that is bound to `host`. */
export function reachableHostOf(host: string): string {
  return host === "0.0.0.0" || host === "::" ? LOOPBACK : host;
}

/** Rejects with START_FAILED if the port cannot be bound. */
export async function checkPortIsFree(host: string, port: number): Promise<void> {
  if (await isInUse(host, port)) {
    throw new ClusterError(
      "START_FAILED",
      `Port ${port} is already in use. Stop the process that uses it, or choose another port.`,
    );
  }
}

export async function isInUse(host: string, port: number): Promise<boolean> {
  const server = await listen(host, port);
  if (server === null) return true;
  await once(server.close(), "close");
  if (process.platform === "linux") return false;
  // macOS lets a socket bind 127.0.0.1 while another listens on all addresses, as Docker does for a published
  // port. A client of "localhost" could then reach either.
  const socket = connect({ host: reachableHostOf(host), port });
  return once(socket, "connect")
    .then(() => true)
    .catch(() => false)
    .finally(() => socket.destroy());
}

function portsFrom(port: number): NodePorts {
  return { client: port, controller: port + 1, admin: port + 2 };
}

/** Binds a port. Returns null if it is in use, and rejects with START_FAILED on any other error. */
async function listen(host: string, port: number): Promise<Server | null> {
  const server = createServer((socket) => socket.destroy()).listen(port, host);
  try {
    await once(server, "listening");
    return server;
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : String(error);
    if (code === "EADDRINUSE") return null;
    throw new ClusterError(
      "START_FAILED",
      `Cannot listen on ${addressText({ host, port })} (${code}). Choose another host or base port.`,
      { cause: error },
    );
  }
}

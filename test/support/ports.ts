import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:net";

/**
 * The range searched for free ports. It lies below the ephemeral range, so that an outgoing
 * connection cannot take a port between the search and the node's bind.
 */
const FIRST_PORT = 20_000;
const END_PORT = 32_000;

/** Returns `count` distinct ports that were free at the time of the call. */
export async function freePorts(count: number): Promise<number[]> {
  // Keep each port bound until all are found, so that none is returned twice.
  const held = new Map<number, Server>();
  while (held.size < count) {
    const port = randomInt(FIRST_PORT, END_PORT);
    const server = await listen(port);
    if (server !== null) held.set(port, server);
  }
  for (const server of held.values()) await close(server);
  return [...held.keys()];
}

/** Listens on `port`. Returns null if the port is in use. */
async function listen(port: number): Promise<Server | null> {
  const server = createServer().listen(port, "127.0.0.1");
  try {
    await once(server, "listening");
    return server;
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "EADDRINUSE") return null;
    throw error;
  }
}

async function close(server: Server): Promise<void> {
  await once(server.close(), "close");
}

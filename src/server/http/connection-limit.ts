import type { FastifyInstance, FastifyRequest } from "fastify";

type Socket = FastifyRequest["socket"];

/**
 * Limits a server's open connections by closing the one whose last request is oldest. Node's
 * `maxConnections` rejects the new connection instead, so idle clients would lock out health checks.
 */
export function limitConnections(server: FastifyInstance["server"], maxConnections: number): void {
  /** The open connections, least recently used first. */
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
    const [oldest] = sockets;
    if (oldest === undefined || sockets.size <= maxConnections) return;
    sockets.delete(oldest);
    oldest.destroy();
  });
  server.on("request", ({ socket }) => {
    if (sockets.delete(socket)) sockets.add(socket);
  });
}

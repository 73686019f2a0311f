import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import { createHttpServer } from "../../base/http-server.ts";

type Socket = IncomingMessage["socket"];

export interface HttpLimits {
  readonly maxConnections: number;
  /** Max time that a connection may be idle, or take to send a request. */
  readonly timeoutMs: number;
}

/**
 * Creates an HTTP server whose clients cannot starve each other or the broker: it has a bounded
 * number of connections, each with at most one request in flight.
 */
export function createLimitedServer(
  handle: RequestListener,
  { maxConnections, timeoutMs }: HttpLimits,
): Server {
  const server = createHttpServer(
    { requestTimeout: timeoutMs, keepAliveTimeout: timeoutMs },
    withoutPipelining(handle),
  );
  server.setTimeout(timeoutMs);
  limitConnections(server, maxConnections);
  return server;
}

/**
 * Closes a connection that sends a request before the previous response has been sent. Node starts
 * every request that it has read, so one read of pipelined requests could start thousands.
 * Scrapers and health probes do not pipeline.
 */
function withoutPipelining(handle: RequestListener): RequestListener {
  const lastResponses = new WeakMap<Socket, ServerResponse>();
  return (request, response) => {
    const { socket } = request;
    if (lastResponses.get(socket)?.closed === false) socket.destroy();
    if (socket.destroyed) return;
    lastResponses.set(socket, response);
    handle(request, response);
  };
}

/**
 * Limits a server's open connections by closing the one whose last request is oldest. Node's
 * `maxConnections` rejects the new connection instead, so idle clients would lock out health checks.
 */
function limitConnections(server: Server, maxConnections: number): void {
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

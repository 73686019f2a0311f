import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";

// From Node 22 on, an `import` of node:http also loads undici, for the export WebSocket. That takes a
// tenth of a node's start.
const { createServer } = process.getBuiltinModule("node:http");

type Socket = IncomingMessage["socket"];

const METHODS: readonly string[] = ["GET", "HEAD"];

export interface HttpLimits {
  readonly maxConnections: number;
  /** Max time that a connection may be idle, or take to send a request. */
  readonly timeoutMs: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly contentType: string;
  readonly body: string | Buffer;
}

/** Returns the response to a GET or HEAD request. If it throws, the client gets status 500. */
type Route = (url: URL) => HttpResponse | Promise<HttpResponse>;

/**
 * Creates a read-only HTTP server whose clients cannot starve each other or the broker: it has a
 * bounded number of connections, each with at most one request in flight.
 */
export function createLimitedServer(
  route: Route,
  { maxConnections, timeoutMs }: HttpLimits,
): Server {
  const server = createServer(
    { requestTimeout: timeoutMs, keepAliveTimeout: timeoutMs },
    withoutPipelining((request, response) => void respond(route, request, response)),
  );
  server.setTimeout(timeoutMs);
  limitConnections(server, maxConnections);
  return server;
}

export function jsonResponse(status: number, value: object): HttpResponse {
  return { status, contentType: "application/json; charset=utf-8", body: JSON.stringify(value) };
}

async function respond(
  route: Route,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { status, contentType, body } = await responseTo(route, request);
  response.writeHead(status, {
    allow: METHODS.join(", "),
    "content-type": contentType,
    "content-length": Buffer.byteLength(body),
  });
  response.end(body);
}

async function responseTo(
  route: Route,
  { method = "", url = "" }: IncomingMessage,
): Promise<HttpResponse> {
  if (!METHODS.includes(method)) return jsonResponse(405, { message: "Use the method GET." });
  const parsed = URL.parse(url, "http://localhost");
  if (parsed === null) return jsonResponse(400, { message: "The URL is malformed." });
  try {
    return await route(parsed);
  } catch (error) {
    return jsonResponse(500, { message: String(error) });
  }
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

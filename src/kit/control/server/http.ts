import type { default as Fastify, FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { once } from "node:events";
import type { Server } from "node:http";
import { isIPv6 } from "node:net";
import { assert, InvariantError } from "../../../base/assert.ts";
import { createHttpServer } from "../../../base/http-server.ts";
import { ClusterError, errorBodyOf, messageOf } from "../../../client/errors.ts";
import type { ControlOptions } from "../api/types.ts";
import {
  checkHostIsLoopback,
  checkSameOrigin,
  checkToken,
  isLoopback,
  type ServerName,
  withoutToken,
} from "./access.ts";
import { checkNesting } from "./json-limits.ts";
import { ERROR_STATUSES } from "./routes.ts";

declare module "fastify" {
  interface FastifyContextConfig {
    /** Whether the route needs no token, because it reveals nothing about the cluster's data or nodes. */
    readonly isPublic?: boolean;
  }
}

/** A running HTTP server. */
export interface HttpServer {
  /** The base URL, with any token. For a server on all interfaces, it names the loopback address. */
  readonly url: string;
  /**
   * Stops listening, lets the requests in flight finish, and closes all connections. Requests that
   * take more than a second are disconnected, so reject pending waits first. Do not await this
   * inside `Operations.close`: the request for that operation is itself in flight. Idempotent.
   */
  close(): Promise<void>;
}

/** The address of a server that requires a token, and that token. */
export type ProtectedOptions = ControlOptions & { readonly token: string };

/** The rules in which the servers of different protocols differ. */
export interface ServerRules {
  readonly maxBodyBytes: number;
  /** Returns the URL by which a request is routed. */
  readonly rewriteUrl?: (url: string) => string;
  /** Throws unless the client of a request may call the server. */
  readonly checkClient: (request: FastifyRequest) => void;
  readonly sendError: (error: unknown, request: FastifyRequest, reply: FastifyReply) => void;
}

/** The options of a route that needs no token. */
export const PUBLIC_ROUTE = { config: { isPublic: true } } as const;

export const MAX_BODY_BYTES = 64 * 1024;
/** Further connections are closed at once. Open ones are never evicted: they may carry a long wait. */
export const MAX_CONNECTIONS = 256;
/** Max time that a client may take to send a request. The time to respond has no limit. */
const REQUEST_TIMEOUT_MS = 10_000;
/** How long an idle connection stays open. It is Fastify's default, and longer than a client's pool keeps one. */
const KEEP_ALIVE_MS = 72_000;
const CLOSE_GRACE_MS = 1000;
const DEFAULT_HOST = "127.0.0.1";
/** The status with which Fastify rejects a malformed Content-Type, before any route sees the request. */
const UNSUPPORTED_MEDIA_TYPE = 415;
/** The max length of a parameter in a path. The subject of a schema may join the names of a topic and a class. */
const MAX_PARAMETER_LENGTH = 1024;

/**
 * Starts a server with the access checks of the control API. A request carries the token as the first segment of
 * its path, so that the base URL is all that a client needs, or as a bearer token. Rejects like `startHttpServer`.
 */
export async function startProtectedServer(
  name: ServerName,
  options: ProtectedOptions,
  addRoutes: (app: FastifyInstance) => void,
): Promise<HttpServer> {
  const { host = DEFAULT_HOST, token } = options;
  assert(token !== "", "the token is not empty");
  const server = await startHttpServer(name, options, addRoutes, {
    maxBodyBytes: MAX_BODY_BYTES,
    rewriteUrl: (url) => withoutToken(url, token),
    checkClient({ headers, routeOptions, url, originalUrl }) {
      // Off loopback, clients use names that the server cannot know, such as a container's. The token
      // protects against DNS rebinding there.
      if (isLoopback(host)) checkHostIsLoopback(name, headers.host);
      const hasTokenInPath = url !== originalUrl;
      if (!hasTokenInPath && routeOptions.config.isPublic !== true)
        checkToken(name, headers, token);
    },
    sendError(error, request, reply) {
      // The console's first page needs no token, and asks for one. A browser keeps the address's fragment.
      if (hasOnlyWrongToken(error, request)) void reply.redirect("/");
      else sendError(error, request, reply);
    },
  });
  return { ...server, url: `${server.url}/${encodeURIComponent(token)}` };
}

/** Whether a browser has opened a server's base URL with an old or mistyped token. */
function hasOnlyWrongToken(error: unknown, { method, url, headers }: FastifyRequest): boolean {
  const isPage = method === "GET" && headers.accept?.startsWith("text/html") === true;
  return isPage && errorBodyOf(error).code === "FORBIDDEN" && /^\/[^/?]+\/?(\?|$)/.test(url);
}

/**
 * Starts a server with the limits of the control API, and with the routes that `addRoutes` adds.
 * Rejects with START_FAILED if the address cannot be bound.
 *
 * The first request loads Fastify and calls `addRoutes`. Most test clusters get no HTTP request, and all would wait for that.
 */
export async function startHttpServer(
  name: ServerName,
  { host = DEFAULT_HOST, port = 0 }: ControlOptions,
  addRoutes: (app: FastifyInstance) => void,
  rules: ServerRules,
): Promise<HttpServer> {
  const server = createHttpServer({
    requestTimeout: REQUEST_TIMEOUT_MS,
    headersTimeout: REQUEST_TIMEOUT_MS,
    connectionsCheckingInterval: REQUEST_TIMEOUT_MS,
    keepAliveTimeout: KEEP_ALIVE_MS,
  });
  server.maxConnections = MAX_CONNECTIONS;
  let loading: Promise<FastifyInstance> | undefined;
  server.on("request", (request, response) => {
    (loading ??= loadApp(server, name, addRoutes, rules)).then(
      (app) => app.routing(request, response),
      (error: unknown) => {
        loading = undefined;
        response.writeHead(ERROR_STATUSES.INTERNAL, { "content-type": "application/json" });
        response.end(JSON.stringify(errorBodyOf(error)));
      },
    );
  });
  const close = gracefulCloseOf(server);
  // "localhost" may resolve to the IPv6 address, which not every client tries.
  const url = await listen(server, name, host === "localhost" ? DEFAULT_HOST : host, port);
  return { url, close };
}

/** Loads the code that the first request needs. */
export async function loadFastify(): Promise<typeof Fastify> {
  return (await import("fastify")).default;
}

/** Builds the Fastify application that handles the requests of `server`. */
async function loadApp(
  server: Server,
  name: ServerName,
  addRoutes: (app: FastifyInstance) => void,
  rules: ServerRules,
): Promise<FastifyInstance> {
  const fastify = await loadFastify();
  // Fastify's messages do not name the limits.
  const onError: ServerRules["sendError"] = (error, request, reply) => {
    if (error instanceof fastify.errorCodes.FST_ERR_CTP_BODY_TOO_LARGE)
      error.message = `The request body is too large: the limit is ${request.routeOptions.bodyLimit} bytes`;
    if (error instanceof fastify.errorCodes.FST_ERR_MAX_PARAM_LENGTH)
      error.message = `A parameter in the path is too long: the limit is ${MAX_PARAMETER_LENGTH} characters`;
    rules.sendError(error, request, reply);
  };
  const app = fastify({
    serverFactory: () => server,
    // The default compilers would load ajv and fast-json-stringify, and no route has a JSON schema.
    schemaController: {
      compilersFactory: { buildValidator: rejectSchema, buildSerializer: rejectSchema },
    },
    bodyLimit: rules.maxBodyBytes,
    rewriteUrl: ({ url = "/" }) => rules.rewriteUrl?.(url) ?? url,
    routerOptions: { maxParamLength: MAX_PARAMETER_LENGTH },
    // Fastify's own responses do not have the form of a ClusterErrorBody.
    frameworkErrors: onError,
  });
  app.addHook("onRequest", (request, _reply, done) => {
    rules.checkClient(request);
    checkSameOrigin(name, request.headers.origin, request.headers.host);
    done();
  });
  acceptOnlyJson(app);
  addRoutes(app);
  app.setErrorHandler(onError);
  await app.ready();
  return app;
}

function rejectSchema(): never {
  throw new InvariantError("a server without schema compilers has no route with a schema");
}

/**
 * Accepts an empty body or a JSON one. A web page can send text and forms to another origin without
 * a CORS preflight, but not JSON.
 */
function acceptOnlyJson(app: FastifyInstance): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser("*", { parseAs: "string" }, (_request, text, done) => done(null, text));
}

/** Returns the parsed body of a request. Throws INVALID_ARGUMENT if it is not JSON. */
export function inputOf({ body, headers }: FastifyRequest): unknown {
  if (typeof body !== "string" || body === "") return {};
  if (!/^application\/json\s*(;|$)/i.test(headers["content-type"] ?? "")) throw notJson(headers);
  checkNesting("The request body", body);
  try {
    return JSON.parse(body);
  } catch (error) {
    throw new ClusterError("INVALID_ARGUMENT", `The request body is not JSON: ${messageOf(error)}`);
  }
}

function notJson({ "content-type": type = "" }: FastifyRequest["headers"]): ClusterError {
  return new ClusterError(
    "INVALID_ARGUMENT",
    `The request body has the Content-Type "${type}". Send "Content-Type: application/json", as curl --json does.`,
  );
}

function sendError(error: unknown, request: FastifyRequest, reply: FastifyReply): void {
  // Fastify reports a malformed request, such as an oversized body, as an error with a 4xx status.
  const status: unknown = error instanceof Error ? Reflect.get(error, "statusCode") : undefined;
  if (status === UNSUPPORTED_MEDIA_TYPE) {
    sendError(notJson(request.headers), request, reply);
    return;
  }
  if (typeof status === "number" && status < 500) {
    void reply.code(status).send({ code: "INVALID_ARGUMENT", message: messageOf(error) });
    return;
  }
  const body = errorBodyOf(error);
  void reply.code(ERROR_STATUSES[body.code]).send(body);
}

/** Returns the function that implements {@link HttpServer.close}. */
function gracefulCloseOf(server: Server): () => Promise<void> {
  let closing: Promise<void> | undefined;
  let inFlightCount = 0;
  const maybeDisconnect = (): void => {
    if (closing !== undefined && inFlightCount === 0) server.closeAllConnections();
  };
  server.prependListener("request", (_request, response) => {
    inFlightCount += 1;
    response.once("close", () => {
      inFlightCount -= 1;
      maybeDisconnect();
    });
  });
  return () => {
    closing ??= new Promise((resolve) => {
      const timer = setTimeout(() => server.closeAllConnections(), CLOSE_GRACE_MS);
      server.close(() => {
        clearTimeout(timer);
        resolve();
      });
    });
    maybeDisconnect();
    return closing;
  };
}

/** Binds the address and returns the base URL. */
async function listen(
  server: Server,
  name: ServerName,
  host: string,
  port: number,
): Promise<string> {
  try {
    await once(server.listen({ host, port }), "listening");
  } catch (error) {
    throw new ClusterError(
      "START_FAILED",
      `The ${name} cannot listen on ${host}:${port} (${messageOf(error)}). Choose another host or port.`,
      { cause: error },
    );
  }
  const bound = server.address();
  assert(bound !== null && typeof bound === "object", "the server is bound to a TCP port");
  const address = ["0.0.0.0", "::"].includes(bound.address) ? "127.0.0.1" : bound.address;
  return `http://${isIPv6(address) ? `[${address}]` : address}:${bound.port}`;
}

import type { FastifyInstance } from "fastify";
import { assert } from "../../base/assert.ts";
import { type Clock, nextPoll } from "../../base/clock.ts";
import { WITHOUT_SCHEMAS } from "../../base/fastify-options.ts";
import { ignore } from "../../base/ignore.ts";
import type { Logger } from "../../base/logger.ts";
import type { HealthCheck } from "./health.ts";
import { createLimitedServer } from "./limited-server.ts";
import { openProcessMetrics } from "../metrics/process.ts";
import { MetricsText } from "../metrics/text.ts";

/** The part of the broker that the admin HTTP server exposes. */
export interface ObservedBroker {
  health(): readonly HealthCheck[];
  writeMetrics(text: MetricsText): Promise<void>;
}

/**
 * Enough for scrapers and health probes, and low enough that this port cannot exhaust the broker's
 * resources.
 */
const LIMITS = { maxConnections: 64, timeoutMs: 10_000 };

/**
 * The admin HTTP server: `/livez` (the process is responsive), `/readyz` (the broker can serve
 * clients, with the result of each check) and `/metrics`, which `?prefix=` limits to the metrics whose
 * names start with it.
 *
 * Loading its dependencies blocks the event loop, for over a second on a busy machine. The server is
 * therefore loaded before the broker starts, and bound once it has started or is joining the quorum.
 */
export class AdminHttp {
  readonly #server: FastifyInstance;

  private constructor(server: FastifyInstance) {
    this.#server = server;
  }

  /** Loads all dependencies and builds the server. `broker` is not called before `listen`. */
  static async load(broker: () => ObservedBroker, clock: Clock): Promise<AdminHttp> {
    const { default: fastify } = await import("fastify");
    const { default: promClient } = await import("prom-client");
    const server = fastify({
      ...WITHOUT_SCHEMAS,
      serverFactory: (handle) => createLimitedServer(handle, LIMITS),
      bodyLimit: 1,
      forceCloseConnections: true,
    });
    // Start collecting on the first scrape: sampling the event loop delay wakes the process 100
    // times a second.
    let opening: Promise<(text: MetricsText) => Promise<void>> | undefined;
    const scrape = coalesced(async (prefix) => {
      const writeProcessMetrics = await (opening ??= openProcessMetrics(promClient, clock));
      const text = new MetricsText(prefix);
      await broker().writeMetrics(text);
      await writeProcessMetrics(text);
      return text.toBuffer();
    }, clock);
    server.get("/livez", () => ({ status: "alive" }));
    server.get("/readyz", (_request, reply) => {
      const checks = broker().health();
      const isReady = checks.every(({ status }) => status !== "failed");
      const readiness = checks.every(({ status }) => status === "ok") ? "ready" : "degraded";
      void reply.code(isReady ? 200 : 503);
      return {
        status: isReady ? readiness : "not ready",
        checks: checks.map(({ name, status, detail }) => ({ name, ok: status === "ok", detail })),
      };
    });
    server.get<{ Querystring: { prefix?: string | string[] } }>("/metrics", (request, reply) => {
      const { prefix = "" } = request.query;
      if (typeof prefix !== "string") return reply.code(400).send("Give at most one prefix\n");
      void reply.type(promClient.prometheusContentType);
      return scrape(prefix);
    });
    await server.ready();
    return new AdminHttp(server);
  }

  /**
   * Starts serving and resolves to the bound port. Rejects with the operating system's error if the
   * address cannot be bound.
   */
  async listen(address: { readonly host: string; readonly port: number }): Promise<number> {
    const server = this.#server;
    try {
      await server.listen({ host: address.host, port: address.port });
    } catch (error) {
      await server.close();
      throw error;
    }
    const bound = server.server.address();
    assert(
      bound !== null && typeof bound === "object",
      "the admin server must be bound to a TCP port",
    );
    return bound.port;
  }

  /** Stops the server and closes its connections. Idempotent. */
  async close(): Promise<void> {
    await this.#server.close();
  }
}

/**
 * Returns a function that runs `task` once for all callers that are waiting with the same key, so that
 * concurrent scrapes cost as much as one. Runs do not overlap, and a caller never gets the result of a
 * run that began before its call.
 */
function coalesced<T>(
  task: (key: string) => Promise<T>,
  clock: Clock,
): (key: string) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  const waiting = new Map<string, Promise<T>>();
  const run = async (key: string, previous: Promise<unknown>): Promise<T> => {
    await previous.catch(ignore);
    await nextPoll(clock);
    waiting.delete(key);
    return task(key);
  };
  return (key) => {
    let result = waiting.get(key);
    if (result === undefined) {
      result = run(key, last);
      last = result;
      waiting.set(key, result);
    }
    return result;
  };
}

/** Parses `host:port` or `[ipv6]:port`. Returns null if the text is neither. */
export function parseAdminAddress(
  text: string,
): { readonly host: string; readonly port: number } | null {
  const [, host, port] = /^(.+):(\d{1,5})$/.exec(text) ?? [];
  if (host === undefined || Number(port) > 65_535) return null;
  return { host: host.replace(/^\[(.*)\]$/, "$1"), port: Number(port) };
}

/**
 * Binds the admin HTTP server to `holdfast.admin.address`. A failure is logged and the broker
 * continues without it.
 */
export async function openAdminPort(
  admin: AdminHttp,
  address: string,
  logger: Logger,
): Promise<void> {
  const bindAddress = parseAdminAddress(address);
  if (bindAddress === null) {
    logger.error(
      {},
      `Admin server not started: holdfast.admin.address=${address} must be host:port`,
    );
    return;
  }
  try {
    const port = await admin.listen(bindAddress);
    const url = `http://${bindAddress.host.includes(":") ? `[${bindAddress.host}]` : bindAddress.host}:${port}`;
    logger.info(
      { adminPort: port },
      `Admin server listening on ${url} (/livez, /readyz, /metrics)`,
    );
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : String(error);
    const remedy =
      "Set holdfast.admin.address to another address, or leave it empty to disable the admin server.";
    const cause = code === "EADDRINUSE" ? "is already in use" : `cannot be bound (${code})`;
    logger.warn({}, `Admin server not started: ${address} ${cause}. ${remedy}`);
  }
}

import { once } from "node:events";
import type { IncomingMessage, Server } from "node:http";
import { type Address, addressText, parseListenAddress } from "../../base/address.ts";
import { assert } from "../../base/assert.ts";
import { type Clock, nextPoll } from "../../base/clock.ts";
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

const BASE_URL = "http://localhost";

/** The content type of Prometheus's text format. */
const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8";

interface AdminResponse {
  readonly status: number;
  readonly type: string;
  readonly body: string | Buffer;
}

/**
 * The admin HTTP server: `/livez` (the process is responsive), `/readyz` (the broker can serve
 * clients, with the result of each check) and `/metrics`, which `?prefix=` limits to the metrics whose
 * names start with it.
 *
 * It uses no web framework, because every start of a node would wait for one to load.
 */
export class AdminHttp {
  readonly #broker: () => ObservedBroker;
  readonly #scrape: (prefix: string) => Promise<Buffer>;
  readonly #server: Server;

  /** `broker` is not called before `listen`. */
  constructor(broker: () => ObservedBroker, clock: Clock) {
    this.#broker = broker;
    // Start collecting on the first scrape: sampling the event loop delay wakes the process 100
    // times a second.
    let writeProcessMetrics: ((text: MetricsText) => Promise<void>) | undefined;
    this.#scrape = coalesced(async (prefix) => {
      writeProcessMetrics ??= await openProcessMetrics(clock);
      const text = new MetricsText(prefix);
      await broker().writeMetrics(text);
      await writeProcessMetrics(text);
      return text.toBuffer();
    }, clock);
    this.#server = createLimitedServer((request, response) => {
      void this.#respond(request)
        .catch((error: unknown) => json(500, { message: String(error) }))
        .then(({ status, type, body }) => {
          const headers = { "content-type": type, "content-length": Buffer.byteLength(body) };
          response.writeHead(status, headers).end(body);
        });
    }, LIMITS);
  }

  /**
   * Starts serving and resolves to the bound port. Rejects with the operating system's error if the
   * address cannot be bound.
   */
  async listen(address: { readonly host: string; readonly port: number }): Promise<number> {
    await once(this.#server.listen(address), "listening");
    const bound = this.#server.address();
    assert(
      bound !== null && typeof bound === "object",
      "the admin server must be bound to a TCP port",
    );
    return bound.port;
  }

  /** Stops the server and closes its connections. Idempotent. */
  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }

  async #respond({ method, url = "" }: IncomingMessage): Promise<AdminResponse> {
    const { pathname, searchParams } = URL.parse(url, BASE_URL) ?? new URL(BASE_URL);
    const route = `${method === "HEAD" ? "GET" : method} ${pathname}`;
    switch (route) {
      case "GET /livez":
        return json(200, { status: "alive" });
      case "GET /readyz":
        return readinessOf(this.#broker().health());
      case "GET /metrics": {
        const [prefix = "", ...others] = searchParams.getAll("prefix");
        if (others.length > 0) return json(400, { message: "Give at most one prefix" });
        return { status: 200, type: METRICS_TYPE, body: await this.#scrape(prefix) };
      }
      default:
        return json(404, { message: `No route ${route}. Use GET /livez, /readyz or /metrics.` });
    }
  }
}

function readinessOf(checks: readonly HealthCheck[]): AdminResponse {
  const isReady = checks.every(({ status }) => status !== "failed");
  const readiness = checks.every(({ status }) => status === "ok") ? "ready" : "degraded";
  return json(isReady ? 200 : 503, {
    status: isReady ? readiness : "not ready",
    checks: checks.map(({ name, status, detail }) => ({ name, ok: status === "ok", detail })),
  });
}

function json(status: number, value: object): AdminResponse {
  return { status, type: "application/json; charset=utf-8", body: JSON.stringify(value) };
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

/** Parses `holdfast.admin.address`, or returns null. Unlike a Kafka listener, it needs a host. */
export function parseAdminAddress(text: string): Address | null {
  const address = parseListenAddress(text);
  return address?.host === "" ? null : address;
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
    const url = `http://${addressText({ host: bindAddress.host, port })}`;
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

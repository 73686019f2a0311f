import { createReadStream } from "node:fs";
import { get as httpGet, type IncomingMessage } from "node:http";
import { get as httpsGet } from "node:https";
import { createLocalJWKSet, errors, type JSONWebKeySet, type JWTVerifyGetKey } from "jose";
import { type Clock, delay, type Timer } from "../../../base/clock.ts";
import { lookUpHost } from "../../../base/host-lookup.ts";
import type { Logger } from "../../../base/logger.ts";
import { ConfigError } from "../../config/error.ts";
import type { JwksConfig } from "../../config/sasl.ts";

/** Min interval between reloads. Any client can cause one, by naming an unknown key. */
export const MIN_RELOAD_INTERVAL_MS = 1_000;
const LOAD_TIMEOUT_MS = 5_000;
/** Max size of a key set. A key with its certificate chain has a few KiB. */
const MAX_JWKS_BYTES = 1024 * 1024;

export interface JwksDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * An identity provider's public keys: a JSON Web Key Set from a file or a URL. It is reloaded
 * periodically, and when a token names an unknown key. Unlike jose's remote key set, it keeps the
 * previous keys if a reload fails, so an outage of the provider does not invalidate issued tokens.
 */
export class Jwks {
  readonly #dependencies: JwksDependencies;
  readonly #config: JwksConfig;
  #keys: JWTVerifyGetKey;
  #reloading = Promise.resolve();
  #reloadAborter: AbortController | null = null;
  /** The earliest time of the next reload. Infinity while one is in progress. */
  #nextReloadMs = -Infinity;
  #timer: Timer | null = null;

  private constructor(dependencies: JwksDependencies, config: JwksConfig, keys: JWTVerifyGetKey) {
    this.#dependencies = dependencies;
    this.#config = config;
    this.#keys = keys;
    this.#scheduleRefresh();
  }

  /** Loads the keys, and retries a URL with exponential backoff. Throws ConfigError. */
  static async open(dependencies: JwksDependencies, config: JwksConfig): Promise<Jwks> {
    const { clock } = dependencies;
    const deadlineMs = clock.nowMs() + config.maxRetryBackoffMs;
    for (let backoffMs = Math.max(1, config.retryBackoffMs); ; backoffMs *= 2) {
      try {
        return new Jwks(dependencies, config, await loadKeys(config.url, clock));
      } catch (error) {
        if (config.url.protocol === "file:" || clock.nowMs() + backoffMs > deadlineMs) {
          const problem = describeFailure(config.url, error);
          throw new ConfigError(`${problem}. Check sasl.oauthbearer.jwks.endpoint.url.`);
        }
      }
      await delay(clock, backoffMs);
    }
  }

  /** Finds the key that a token's header names. */
  readonly keyFor: JWTVerifyGetKey = async (header, token) => {
    try {
      return await this.#keys(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      await this.#refresh();
      return this.#keys(header, token);
    }
  };

  async close(): Promise<void> {
    this.#timer?.cancel();
    this.#reloadAborter?.abort("the broker is shutting down");
    await this.#reloading;
  }

  #scheduleRefresh(): void {
    const delayMs = Math.max(MIN_RELOAD_INTERVAL_MS, this.#config.refreshMs);
    this.#timer = this.#dependencies.clock.after(delayMs, () => {
      this.#scheduleRefresh();
      void this.#refresh();
    });
  }

  /** Starts a reload if the rate limit allows it, and waits for the one in progress. */
  #refresh(): Promise<void> {
    if (this.#dependencies.clock.nowMs() >= this.#nextReloadMs) this.#reloading = this.#reload();
    return this.#reloading;
  }

  async #reload(): Promise<void> {
    const { clock, logger } = this.#dependencies;
    const { url } = this.#config;
    this.#nextReloadMs = Infinity;
    this.#reloadAborter = new AbortController();
    try {
      this.#keys = await loadKeys(url, clock, this.#reloadAborter);
    } catch (error) {
      logger.warn({}, `${describeFailure(url, error)}; keeping the previous keys`);
    }
    this.#nextReloadMs = clock.nowMs() + MIN_RELOAD_INTERVAL_MS;
  }
}

async function loadKeys(
  url: URL,
  clock: Clock,
  aborter = new AbortController(),
): Promise<JWTVerifyGetKey> {
  const { signal } = aborter;
  const timer = clock.after(LOAD_TIMEOUT_MS, () =>
    aborter.abort(`timed out after ${LOAD_TIMEOUT_MS} ms`),
  );
  try {
    const stream =
      url.protocol === "file:" ? createReadStream(url, { signal }) : await download(url, signal);
    // Safe: createLocalJWKSet validates the shape.
    return createLocalJWKSet(JSON.parse(await readText(stream)) as JSONWebKeySet);
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    timer.cancel();
  }
}

/** Returns the body of a URL. A redirect is not followed, because it could lead from HTTPS to HTTP. */
async function download(url: URL, signal: AbortSignal): Promise<IncomingMessage> {
  const get = url.protocol === "https:" ? httpsGet : httpGet;
  const options = {
    signal,
    agent: false,
    lookup: lookUpHost,
    headers: { "user-agent": "holdfast" },
  };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    // Without the "upgrade" listener, status 101 would raise no event that settles the promise.
    get(url, options, resolve).on("upgrade", resolve).on("error", reject);
  });
  if (response.statusCode === 200) return response;
  response.destroy();
  throw new Error(`HTTP status ${response.statusCode}`);
}

async function readText(stream: AsyncIterable<Buffer>): Promise<string> {
  const chunks = [];
  let byteCount = 0;
  for await (const chunk of stream) {
    byteCount += chunk.length;
    if (byteCount > MAX_JWKS_BYTES) throw new Error(`it is larger than ${MAX_JWKS_BYTES} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

/** Omits the URL's query, and the content that a SyntaxError quotes. Either may hold a secret. */
function describeFailure({ protocol, host, pathname }: URL, error: unknown): string {
  // If a host has several addresses, Node reports their errors in one that has no message.
  const cause = error instanceof AggregateError ? error.errors : error;
  const reason = cause instanceof SyntaxError ? "it is not JSON" : String(cause);
  return `Cannot load the JWKS from ${protocol}//${host}${pathname} (${reason})`;
}

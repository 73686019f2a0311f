import { readFile } from "node:fs/promises";
import { createLocalJWKSet, errors, type JSONWebKeySet, type JWTVerifyGetKey } from "jose";
import type { Clock, Timer } from "../../../base/clock.ts";
import type { Logger } from "../../../base/logger.ts";
import { ConfigError } from "../../config/error.ts";
import type { JwksConfig } from "../../config/sasl.ts";

/** Min interval between reloads. Any client can cause one, by naming an unknown key. */
export const MIN_RELOAD_INTERVAL_MS = 1_000;
const FETCH_TIMEOUT_MS = 5_000;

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
        return new Jwks(dependencies, config, await loadKeys(config.url));
      } catch (error) {
        if (config.url.protocol === "file:" || clock.nowMs() + backoffMs > deadlineMs) {
          const problem = describeFailure(config.url, error);
          throw new ConfigError(`${problem}. Check sasl.oauthbearer.jwks.endpoint.url.`);
        }
      }
      await new Promise<void>((resolve) => void clock.after(backoffMs, resolve));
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
    try {
      this.#keys = await loadKeys(url);
    } catch (error) {
      logger.warn({}, `${describeFailure(url, error)}; keeping the previous keys`);
    }
    this.#nextReloadMs = clock.nowMs() + MIN_RELOAD_INTERVAL_MS;
  }
}

async function loadKeys(url: URL): Promise<JWTVerifyGetKey> {
  const text = url.protocol === "file:" ? await readFile(url, "utf8") : await download(url);
  // Safe: createLocalJWKSet validates the shape.
  return createLocalJWKSet(JSON.parse(text) as JSONWebKeySet);
}

async function download(url: URL): Promise<string> {
  // A redirect is not followed, because it could lead from HTTPS to HTTP.
  const options = { redirect: "manual", signal: AbortSignal.timeout(FETCH_TIMEOUT_MS) } as const;
  // oxlint-disable-next-line no-restricted-globals -- The simulator never runs OAUTHBEARER.
  const response = await fetch(url, options);
  const text = await response.text();
  if (!response.ok) throw new Error(`HTTP status ${response.status}`);
  return text;
}

/** Omits the URL's query, and the content that a SyntaxError quotes. Either may hold a secret. */
function describeFailure({ protocol, host, pathname }: URL, error: unknown): string {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  const reason = cause instanceof SyntaxError ? "it is not JSON" : String(cause);
  return `Cannot load the JWKS from ${protocol}//${host}${pathname} (${reason})`;
}

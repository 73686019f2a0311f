import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { unescape } from "node:querystring";
import { delay, SystemClock } from "../../../base/clock.ts";
import { Limiter } from "../../../base/limiter.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { elementsAt, rootOf, textAt } from "./xml.ts";

const MAVEN_CENTRAL = "https://repo.maven.apache.org/maven2";
/** The checksums that a repository may publish beside a file, strongest first. */
const CHECKSUMS = ["sha512", "sha256", "sha1"] as const;
const MAX_CONCURRENT_REQUESTS = 16;
const MAX_ATTEMPTS = 4;
/** A request fails after this long without a byte. A slow download may take any time. */
const IDLE_TIMEOUT_MS = 30_000;
const REMEDY =
  "Check the network, set HOLDFAST_MAVEN_MIRROR to the URL of a Maven repository that you can reach, " +
  "or use an installation of Kafka with --kafka-home (kafkaHome).";

export interface MavenRepositoryOptions {
  /** The repository's base URL. A user name and password in it are sent with HTTP basic authentication. */
  readonly url: string;
  readonly signal?: AbortSignal | undefined;
  /** The delay before the first retry. It doubles with each one. Default: 500. */
  readonly retryDelayMs?: number;
}

/** The repository does not have a file. */
export class MissingFileError extends Error {
  override readonly name = "MissingFileError";
}

/** A failure that a retry would not fix. */
class PermanentError extends Error {}

/** A remote Maven repository, from which files are downloaded and verified. */
export class MavenRepository {
  /** The base URL without credentials, which messages may therefore quote. */
  readonly url: string;
  readonly #headers: Record<string, string> = {};
  readonly #signal: AbortSignal | undefined;
  readonly #retryDelayMs: number;
  readonly #limiter = new Limiter(MAX_CONCURRENT_REQUESTS);

  constructor({ url, signal, retryDelayMs = 500 }: MavenRepositoryOptions) {
    const parsed = URL.canParse(url) ? new URL(url) : null;
    if (parsed === null || !/^https?:$/.test(parsed.protocol)) {
      // The value is not quoted, because it may hold a password.
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `The Maven mirror is not an http or https URL. Set HOLDFAST_MAVEN_MIRROR to one like ${MAVEN_CENTRAL}.`,
      );
    }
    this.url = parsed.origin + parsed.pathname.replace(/\/+$/, "");
    if (parsed.username !== "" || parsed.password !== "") {
      const credentials = unescape(`${parsed.username}:${parsed.password}`);
      this.#headers["authorization"] = `Basic ${Buffer.from(credentials).toString("base64")}`;
    }
    this.#signal = signal;
    this.#retryDelayMs = retryDelayMs;
  }

  /**
   * Downloads a file and verifies it against the strongest checksum that the repository has for it. Rejects with
   * START_FAILED, whose cause is a MissingFileError if the file does not exist.
   */
  async download(path: string): Promise<Buffer> {
    const url = `${this.url}/${path}`;
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#downloadOnce(url);
      } catch (error) {
        this.#signal?.throwIfAborted();
        const isPermanent = error instanceof MissingFileError || error instanceof PermanentError;
        if (isPermanent || attempt === MAX_ATTEMPTS) {
          // The message of a network error is "fetch failed", and the reason is in its cause.
          const reason = messageOf(Reflect.get(new Object(error), "cause") ?? error);
          const message = `Failed to download ${url}: ${reason || "the connection failed"}. ${REMEDY}`;
          throw new ClusterError("START_FAILED", message, { cause: error });
        }
      }
      await delay(new SystemClock(), this.#retryDelayMs * 2 ** (attempt - 1));
    }
  }

  async #downloadOnce(url: string): Promise<Buffer> {
    const bytes = await this.#get(url);
    if (bytes === null) throw new MissingFileError("the repository does not have it (HTTP 404)");
    for (const algorithm of CHECKSUMS) {
      const published = await this.#get(`${url}.${algorithm}`);
      if (published === null) continue;
      // Some checksum files also hold the name of the file.
      const actual = createHash(algorithm).update(bytes).digest("hex");
      if (published.toString().toLowerCase().includes(actual)) return bytes;
      throw new Error(`it does not match its published ${algorithm} checksum`);
    }
    throw new PermanentError("the repository publishes no checksum for it");
  }

  /** Returns the body of a GET request, or null if the file does not exist. */
  #get(url: string): Promise<Buffer | null> {
    return this.#limiter.run(async () => {
      const idle = new AbortController();
      const timer = setTimeout(
        () => idle.abort(new Error(`no data arrived for ${IDLE_TIMEOUT_MS / 1_000} s`)),
        IDLE_TIMEOUT_MS,
      );
      try {
        const signal = AbortSignal.any([idle.signal, this.#signal ?? idle.signal]);
        const response = await fetch(url, { headers: this.#headers, signal });
        const chunks: Uint8Array[] = [];
        // The body of a response consists of bytes, which its type does not say.
        for await (const chunk of (response.body ?? []) as AsyncIterable<Uint8Array>) {
          chunks.push(chunk);
          timer.refresh();
        }
        if (response.status === 404) return null;
        if (!response.ok) throw httpErrorOf(response.status);
        return Buffer.concat(chunks);
      } finally {
        clearTimeout(timer);
      }
    });
  }
}

/** Returns the URL in HOLDFAST_MAVEN_MIRROR, or that of Maven's own mirror of Maven Central, or Maven Central's. */
export function repositoryUrlOf(environment: NodeJS.ProcessEnv): string {
  const { HOLDFAST_MAVEN_MIRROR: own = "", HOME: home = homedir() } = environment;
  if (own !== "") return own;
  const path = join(home, ".m2", "settings.xml");
  if (!existsSync(path)) return MAVEN_CENTRAL;
  try {
    const mirrors = elementsAt(rootOf(readFileSync(path, "utf8")), "mirrors", "mirror").map(
      (mirror) => ({
        url: textAt(mirror, "url"),
        patterns: (textAt(mirror, "mirrorOf") ?? "").split(/\s*,\s*/),
      }),
    );
    const mirror =
      mirrors.find(({ patterns }) => patterns.includes("central")) ??
      mirrors.find(
        ({ patterns }) =>
          !patterns.includes("!central") &&
          (patterns.includes("*") || patterns.includes("external:*")),
      );
    return mirror?.url ?? MAVEN_CENTRAL;
  } catch {
    // The parser's message is left out, because it quotes the file, which may hold passwords.
    throw new ClusterError(
      "START_FAILED",
      `Cannot read the Maven mirrors in ${path}. Correct the file, or set HOLDFAST_MAVEN_MIRROR.`,
    );
  }
}

function httpErrorOf(status: number): Error {
  if (status >= 500 || status === 408 || status === 429) return new Error(`HTTP ${status}`);
  const hint = status === 401 ? " (put the user name and password in the mirror's URL)" : "";
  return new PermanentError(`HTTP ${status}${hint}`);
}

import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { unescape } from "node:querystring";
import { type Dispatcher, EnvHttpProxyAgent, interceptors, request } from "undici";
import { Limiter } from "../../../base/limiter.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { sleep } from "../../../client/wait.ts";
import { MAVEN_CENTRAL } from "./maven-settings.ts";

const MAX_CONCURRENT_REQUESTS = 16;
const MAX_ATTEMPTS = 4;
/** A request fails after this long without a byte. A slow download may take any time. */
const IDLE_TIMEOUT_MS = 30_000;
const REMEDY =
  "Check the network and HTTPS_PROXY, set HOLDFAST_MAVEN_MIRROR to the URL of a Maven repository that you can reach, " +
  "or use an installation of Kafka with --kafka-home (kafkaHome).";

export interface DownloadOptions {
  /** The repository's base URL. A user name and password in it are sent with HTTP basic authentication. */
  readonly url: string;
  readonly directory: string;
  readonly onProgress?: ((sentence: string) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
  /** The delay before the first retry. It doubles with each one. Default: 500. */
  readonly retryDelayMs?: number;
  /** The sentences that end the message of a failed download. The default suits `--target kafka`. */
  readonly remedy?: string;
}

interface RequestOptions {
  readonly dispatcher: Dispatcher;
  readonly headers: Record<string, string>;
  readonly signal: AbortSignal;
}

/** A failure that a retry would not fix. */
class PermanentError extends Error {}

/**
 * Downloads jars from a Maven repository, through the proxy in HTTPS_PROXY or HTTP_PROXY. `jars` has the SHA-256 of
 * each, by its path. Rejects with START_FAILED.
 */
export async function downloadJars(
  jars: Readonly<Record<string, string>>,
  { url, directory, onProgress, signal, retryDelayMs = 500, remedy = REMEDY }: DownloadOptions,
): Promise<void> {
  const { base, headers } = parseRepositoryUrl(url);
  const agent = new EnvHttpProxyAgent({
    headersTimeout: IDLE_TIMEOUT_MS,
    bodyTimeout: IDLE_TIMEOUT_MS,
  });
  const failed = new AbortController();
  const options = {
    dispatcher: agent.compose(interceptors.redirect({ maxRedirections: 5 })),
    headers,
    signal: AbortSignal.any([failed.signal, signal ?? failed.signal]),
  };
  const entries = Object.entries(jars);
  let doneCount = 0;
  onProgress?.(`Downloading ${entries.length} jars of Apache Kafka from ${base} (first use only)`);
  const downloading = new Limiter(MAX_CONCURRENT_REQUESTS).runEach(
    entries,
    async ([path, sha256]) => {
      try {
        const bytes = await download(`${base}/${path}`, sha256, options, { retryDelayMs, remedy });
        // The file is named after the whole path, because two groups may use the same artifact id.
        await writeFile(join(directory, path.replaceAll("/", ".")), bytes, { flush: true });
      } catch (error) {
        failed.abort(error);
        throw error;
      }
      doneCount += 1;
      if (doneCount % 10 === 0 || doneCount === entries.length)
        onProgress?.(`Downloaded and verified ${doneCount} of ${entries.length} jars`);
    },
  );
  await downloading.finally(() => agent.destroy());
}

/** Moves the credentials of a URL to a header, so that messages may quote the rest. */
function parseRepositoryUrl(url: string): { base: string; headers: Record<string, string> } {
  if (!URL.canParse(url) || !/^https?:$/.test(new URL(url).protocol)) {
    // The value is not quoted, because it may hold a password.
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `The Maven mirror is not an http or https URL. Set HOLDFAST_MAVEN_MIRROR to one like ${MAVEN_CENTRAL}.`,
    );
  }
  const { origin, pathname, username, password } = new URL(url);
  const login = Buffer.from(unescape(`${username}:${password}`)).toString("base64");
  return {
    base: origin + pathname.replace(/\/+$/, ""),
    headers: {
      "user-agent": "holdfast",
      ...(username + password !== "" && { authorization: `Basic ${login}` }),
    },
  };
}

async function download(
  url: string,
  sha256: string,
  options: RequestOptions,
  { retryDelayMs, remedy }: { readonly retryDelayMs: number; readonly remedy: string },
): Promise<Buffer> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      const { statusCode, body } = await request(url, options);
      const bytes = Buffer.from(await body.arrayBuffer());
      if (statusCode !== 200) throw httpErrorOf(statusCode);
      if (createHash("sha256").update(bytes).digest("hex") === sha256) return bytes;
      throw new Error("it does not have the checksum that Holdfast expects");
    } catch (error) {
      options.signal.throwIfAborted();
      if (error instanceof PermanentError || attempt === MAX_ATTEMPTS) {
        const message = `Failed to download ${url}: ${messageOf(error) || "the connection failed"}. ${remedy}`;
        throw new ClusterError("START_FAILED", message, { cause: error });
      }
    }
    await sleep(retryDelayMs * 2 ** (attempt - 1), options.signal);
  }
}

function httpErrorOf(status: number): Error {
  if (status >= 500 || status === 408 || status === 429) return new Error(`HTTP ${status}`);
  const hint = status === 401 ? " (put the user name and password in the mirror's URL)" : "";
  return new PermanentError(`HTTP ${status}${hint}`);
}

import { existsSync } from "node:fs";
import { chmod, mkdir, mkdtemp, readdir, rename, rm, stat } from "node:fs/promises";
import { homedir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { ignore } from "../../../base/ignore.ts";
import { ClusterError } from "../../../client/errors.ts";

const PARTIAL_INFIX = ".partial-";
/** The age at which a partial entry is assumed to belong to a process that was killed. */
const MAX_PARTIAL_AGE_MS = 24 * 60 * 60 * 1_000;
const WRITE_ERRORS: readonly unknown[] = [
  "EACCES",
  "EPERM",
  "EROFS",
  "ENOTDIR",
  "ENOSPC",
  "EDQUOT",
];

/** Returns the directory in which Holdfast keeps its downloads. */
export function cacheDirectoryOf(environment: NodeJS.ProcessEnv): string {
  const { HOLDFAST_CACHE_DIR: own = "", XDG_CACHE_HOME: shared = "" } = environment;
  if (own !== "") return resolve(own);
  return resolve(shared === "" ? join(homedir(), ".cache") : shared, "holdfast");
}

/**
 * Creates the cache entry `path`, a directory, unless it exists. `fill` writes to a temporary directory that is
 * then renamed, so an entry that exists is complete. Concurrent processes each fill their own, and the first
 * rename wins: there is no lock that a killed process could leave behind.
 */
export async function ensureCacheEntry(
  path: string,
  fill: (directory: string) => Promise<void>,
): Promise<void> {
  if (existsSync(path)) return;
  let partial: string | undefined;
  try {
    await mkdir(dirname(path), { recursive: true });
    await removeAbandoned(path).catch(ignore);
    partial = await mkdtemp(path + PARTIAL_INFIX);
    await fill(partial);
    // A cache that is filled while an image is built may be read by another user.
    await chmod(partial, 0o755);
    await rename(partial, path);
  } catch (error) {
    if (existsSync(path)) return;
    const code: unknown = Reflect.get(new Object(error), "code");
    if (!WRITE_ERRORS.includes(code)) throw error;
    throw new ClusterError(
      "START_FAILED",
      `Cannot write to the cache directory ${dirname(path)} (${String(code)}). ` +
        "Set HOLDFAST_CACHE_DIR to a writable directory with 500 MB of free space.",
      { cause: error },
    );
  } finally {
    if (partial !== undefined) await rm(partial, { recursive: true, force: true });
  }
}

async function removeAbandoned(path: string): Promise<void> {
  for (const name of await readdir(dirname(path))) {
    if (!name.startsWith(basename(path) + PARTIAL_INFIX)) continue;
    const partial = join(dirname(path), name);
    const ageMs = Date.now() - (await stat(partial)).mtimeMs;
    if (ageMs > MAX_PARTIAL_AGE_MS) await rm(partial, { recursive: true });
  }
}

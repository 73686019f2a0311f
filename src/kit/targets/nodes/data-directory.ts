import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { rm, rmdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import * as z from "zod";
import { DiskError, type DiskLock } from "../../../base/disk.ts";
import { ignore } from "../../../base/ignore.ts";
import { PROFILES } from "../../../server/config/profiles.ts";
import { lockDirectory } from "../directory-lock.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { CLUSTER_ENTRY, MANIFEST_FILE } from "./data-files.ts";

const manifestSchema = z.object({
  target: z.enum(["holdfast", "kafka"]).default("holdfast"),
  profile: z.enum(PROFILES),
  clusterId: z.string(),
  nodes: z.array(
    z.object({ id: z.int(), roles: z.array(z.enum(["broker", "controller"])), port: z.int() }),
  ),
});

/** The layout stored in a data directory, from which a later cluster starts. */
export type Manifest = z.infer<typeof manifestSchema>;

/**
 * The directory of one cluster. It holds `cluster.json`, `audit-timeline`, `security`, `schemas.jsonl`, and for each node
 * `node-N`, `node-N.log` and the request log `node-N.requests.jsonl`. An Apache Kafka node also has `node-N.jvm`.
 */
export class DataDirectory {
  readonly path: string;
  readonly isTemporary: boolean;
  readonly #lock: DiskLock | null;
  /** The outermost directory that `open` created for `dataDir`, or null if it created none. */
  readonly #createdPath: string | null;
  readonly #initialEntries: readonly string[];

  private constructor(path: string, createdPath: string | null, lock: DiskLock | null) {
    this.path = path;
    this.isTemporary = lock === null;
    this.#lock = lock;
    this.#createdPath = createdPath;
    this.#initialEntries = readdirSync(path);
  }

  /** Creates and locks `dataDir`, or a temporary directory. Rejects with START_FAILED. */
  static async open(dataDir: string | undefined): Promise<DataDirectory> {
    const path = resolve(dataDir ?? tmpdir());
    if (path.includes(",")) {
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `Cannot use ${path} for the cluster's data: log.dirs cannot hold a path with a comma`,
      );
    }
    try {
      if (dataDir === undefined) {
        const temporary = mkdtempSync(join(path, "holdfast-"));
        return new DataDirectory(temporary, null, null);
      }
      const createdPath = outermostMissing(path);
      return new DataDirectory(path, createdPath, await lockDirectory(path));
    } catch (error) {
      const message =
        error instanceof DiskError && error.code === "EBUSY"
          ? `The data directory ${path} is in use by another cluster. Close that cluster, or choose another directory.`
          : `Cannot use ${path} for the cluster's data (${messageOf(error)})`;
      throw new ClusterError("START_FAILED", message, { cause: error });
    }
  }

  /** The file of the schema registry, or null if no later cluster can start from this directory. */
  get schemasPath(): string | null {
    return this.isTemporary ? null : join(this.path, "schemas.jsonl");
  }

  /** Returns the manifest of the cluster that last ran here, or null. Throws START_FAILED. */
  readManifest(): Manifest | null {
    const path = join(this.path, MANIFEST_FILE);
    if (!existsSync(path)) return null;
    try {
      return manifestSchema.parse(JSON.parse(readFileSync(path, "utf8")));
    } catch (error) {
      throw new ClusterError(
        "START_FAILED",
        `${path} is unreadable or does not describe a Holdfast cluster. Choose another data directory.`,
        { cause: error },
      );
    }
  }

  writeManifest(manifest: Manifest): void {
    const path = join(this.path, MANIFEST_FILE);
    const text = `${JSON.stringify(manifest, null, 2)}\n`;
    writeFileSync(`${path}.new`, text, { flush: !this.isTemporary });
    renameSync(`${path}.new`, path);
  }

  /** Removes a temporary directory, and unlocks any other. */
  async close(): Promise<void> {
    if (this.#lock === null) await rm(this.path, { recursive: true, force: true });
    else await this.#lock.release();
  }

  /**
   * Like `close`, but for a failed start: also removes what the cluster has created since `open`.
   * Other programs may have created files meanwhile, such as a parallel cluster in a shared parent.
   */
  async discard(): Promise<void> {
    if (this.isTemporary) return this.close();
    removeEntries(
      this.path,
      (name) => CLUSTER_ENTRY.test(name) && !this.#initialEntries.includes(name),
    );
    await this.close();
    if (this.#createdPath === null) return;
    for (let path = this.path; path.startsWith(this.#createdPath); path = dirname(path)) {
      // This fails if the directory is not empty.
      await rmdir(path).catch(ignore);
    }
  }
}

/**
 * Removes the matching entries of a directory, which need not exist. It is synchronous, so that
 * neither a node's start nor the supervisor's exit can come between two entries.
 */
export function removeEntries(directory: string, matches: (name: string) => boolean): void {
  const names = existsSync(directory) ? readdirSync(directory).filter(matches) : [];
  for (const name of names) rmSync(join(directory, name), { recursive: true, force: true });
}

/** Returns the outermost directory of an absolute path that does not exist, or null if all do. */
function outermostMissing(path: string): string | null {
  return existsSync(path) ? null : (outermostMissing(dirname(path)) ?? path);
}

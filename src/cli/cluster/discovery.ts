// Finds a running cluster: by its URL, or by the file that `cluster up` leaves in its data directory.
import { readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { ClusterError } from "../../client/errors.ts";
import type { ClusterInfo } from "../../kit/control/api/types.ts";
import type { Connection } from "../../kit/control/client/connection.ts";
import { controlToken } from "../../kit/control/client/control-token.ts";
import { holdfastCommand } from "../../audit/report/text/command.ts";
import { HttpConnection } from "../../kit/control/client/http-connection.ts";

export const DEFAULT_DATA_DIR = "data";
const URL_FILE = "control-url";

/** The options that say which cluster a command is for. */
export interface ClusterLocation {
  readonly url?: string;
  readonly dataDir?: string;
}

/** Adds the options of a {@link ClusterLocation} to a command. */
export function addLocationOptions(command: Command): Command {
  return command
    .option(
      "--data-dir <directory>",
      `The cluster's data and logs (default: ./${DEFAULT_DATA_DIR})`,
    )
    .option(
      "--url <url>",
      "The control URL of a running cluster (default: HOLDFAST_CONTROL_URL, or that of the cluster in the data directory)",
    );
}

/** Connects to a running cluster. An option takes precedence over HOLDFAST_CONTROL_URL. */
export async function connect({ url, dataDir }: ClusterLocation): Promise<Connection> {
  const given = url ?? (dataDir === undefined ? environment("HOLDFAST_CONTROL_URL") : undefined);
  if (given !== undefined) return HttpConnection.open(given, controlToken());
  const directory = dataDir ?? DEFAULT_DATA_DIR;
  const connection = await clusterIn(directory);
  if (connection !== null) return connection;
  throw new ClusterError(
    "CLOSED",
    `No cluster is running in ${directory}. Start one with "${holdfastCommand()} cluster up", or pass --data-dir or --url.`,
  );
}

/**
 * Connects to the cluster that is running in a data directory, or returns null. The URL file is
 * stale if the cluster was killed or the directory is a copy, so its port may now belong to
 * anything, including another cluster.
 */
export async function clusterIn(dataDir: string): Promise<Connection | null> {
  const url = readUrlFile(dataDir);
  if (url === null) return null;
  try {
    const connection = await HttpConnection.open(url);
    return isSameDirectory(connection.info.dataDir, dataDir) ? connection : null;
  } catch (error) {
    if (error instanceof ClusterError) return null;
    throw error;
  }
}

/** Records the control URL in the data directory, for the commands that follow. It has the token, so the file is private. */
export function writeUrlFile({ dataDir, controlUrl }: ClusterInfo): void {
  try {
    // A stale file would keep its mode.
    rmSync(join(dataDir, URL_FILE), { force: true });
    writeFileSync(join(dataDir, URL_FILE), `${controlUrl}\n`, { mode: 0o600 });
  } catch (cause) {
    const message = `Cannot write to the data directory (${String(cause)}). Choose another with --data-dir.`;
    throw new ClusterError("START_FAILED", message, { cause });
  }
}

/** Removes the URL file, unless it is another cluster's. */
export function removeUrlFile({ dataDir, controlUrl }: ClusterInfo): void {
  if (readUrlFile(dataDir) === controlUrl) rmSync(join(dataDir, URL_FILE), { force: true });
}

function readUrlFile(dataDir: string): string | null {
  try {
    return readFileSync(join(dataDir, URL_FILE), "utf8").trim();
  } catch {
    return null;
  }
}

function isSameDirectory(one: string, other: string): boolean {
  try {
    return realpathSync(one) === realpathSync(other);
  } catch {
    return false;
  }
}

/** Returns an environment variable. An empty one counts as unset. */
function environment(name: string): string | undefined {
  return process.env[name] === "" ? undefined : process.env[name];
}

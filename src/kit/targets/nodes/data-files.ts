// The names in a cluster's data directory, and the checks that they are the cluster's own.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { ClusterError } from "../../../client/errors.ts";

export const MANIFEST_FILE = "cluster.json";
/** Matches the names that a cluster creates in its directory. */
export const CLUSTER_ENTRY =
  /^(cluster\.json(\.new)?|audit-timeline|security|schemas\.jsonl|control-url|client\.properties|node-\d+(\.log|\.jvm|\.requests\.jsonl(\.1)?)?)$/;
/** Matches the name of a node's log directory. A user may have created it, such as for a mount point. */
const LOG_DIRECTORY = /^node-\d+$/;
/** Matches the names that a log directory may hold before a broker has formatted it. */
const UNFORMATTED_ENTRY =
  /^(\.lock|\.page-cache|\.unlinked|\.DS_Store$|meta\.properties|lost\+found$)/;

/** Whether a cluster has run in a data directory, which need not exist. */
export function holdsCluster(dataDir: string): boolean {
  return existsSync(join(dataDir, MANIFEST_FILE));
}

/** Throws START_FAILED if the data directory of a new cluster has a name that the cluster would write to. */
export function checkNamesAreFree(dataDir: string): void {
  const taken = readdirSync(dataDir).filter(
    (name) => CLUSTER_ENTRY.test(name) && !LOG_DIRECTORY.test(name),
  );
  if (taken.length === 0) return;
  throw new ClusterError(
    "START_FAILED",
    `Cannot use ${dataDir} for the cluster's data: the cluster would overwrite ${taken.join(", ")}, which ` +
      "no cluster has written. Move your files, or choose another directory.",
  );
}

/**
 * Throws START_FAILED if a node's directory holds files but is not a log directory. They are not
 * the cluster's, and `wipeDisk` would delete them.
 */
export function checkHasNoForeignFiles(directory: string): void {
  let names: readonly string[];
  try {
    names = readdirSync(directory);
  } catch {
    // The broker creates a missing directory, and reports an unusable one.
    return;
  }
  const foreign = names.find((name) => !UNFORMATTED_ENTRY.test(name));
  if (foreign === undefined || names.includes("meta.properties")) return;
  throw new ClusterError(
    "START_FAILED",
    `Cannot use ${directory} as a log directory: it holds ${JSON.stringify(foreign)}, but no ` +
      "meta.properties. Move its files, or choose another directory.",
  );
}

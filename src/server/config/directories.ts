import { resolve } from "node:path";
import { must } from "../../base/assert.ts";
import type { BrokerValues } from "./keys.ts";

/**
 * Returns the directory of the metadata log: `metadata.log.dir`, or else the first of `log.dirs`.
 * If `log.dirs` lists the same directory, the result is spelled as it is there.
 */
export function metadataLogDirOf(values: BrokerValues): string {
  const logDirs = values["log.dirs"];
  const path = values["metadata.log.dir"] ?? must(logDirs[0], "log.dirs must have been validated");
  return logDirs.find((each) => resolve(each) === resolve(path)) ?? path.replace(/(.)\/+$/, "$1");
}

/** Returns every directory that the node writes to: `log.dirs` and `metadata.log.dir`. */
export function allDirectoriesOf(values: BrokerValues): readonly string[] {
  return [...new Set([...values["log.dirs"], metadataLogDirOf(values)])];
}

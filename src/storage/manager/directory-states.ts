import type { LogDirectory } from "./log-directory.ts";
import type { LogDirectoryState } from "./options.ts";

/** Returns the state of every directory in log.dirs, including those that could not be opened. */
export function directoryStates(
  opened: readonly LogDirectory[],
  unusablePaths: readonly string[],
): LogDirectoryState[] {
  const usable = opened.map(({ path, directoryId, failure }) => ({
    path,
    directoryId,
    isOnline: failure === null,
  }));
  const unusable = unusablePaths.map((path) => ({ path, directoryId: null, isOnline: false }));
  return [...usable, ...unusable];
}

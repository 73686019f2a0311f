import { DEFAULT_LOG_CONFIG } from "../segment/log-config.ts";
import { Log, type LogDependencies } from "../log/log.ts";
import type { LogDirectory } from "./log-directory.ts";

/**
 * Recovers and cleanly closes a log that the broker has not opened because its topic is unknown, so
 * that it does not prevent the next clean shutdown. Throws DiskError.
 */
export async function recoverUnopened(
  dependencies: LogDependencies,
  directory: LogDirectory,
  key: string,
): Promise<void> {
  const stored = directory.partitions.get(key);
  if (stored === undefined || directory.logs.has(key)) return;
  const log = await Log.open(
    { ...dependencies, parentSync: directory.sync },
    {
      directory: `${directory.path}/${key}`,
      config: DEFAULT_LOG_CONFIG,
      ...directory.checkpoints.forOpening(stored),
    },
  );
  await log.close();
  if (log.failure !== null) throw log.failure;
  directory.closedCleanly.set(key, true);
}

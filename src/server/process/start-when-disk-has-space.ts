import { type Clock, delay } from "../../base/clock.ts";
import { type Disk, DiskError, isOutOfSpace } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import { hasFreeSpace, PROBE_INTERVAL_MS } from "../../storage/manager/directory-health.ts";

export interface StartDependencies {
  readonly clock: Clock;
  readonly disk: Pick<Disk, "statfs">;
  readonly logger: Logger;
}

/** How often to log that startup is waiting for disk space. */
const LOG_INTERVAL_MS = 10_000;

/**
 * Calls `start`, and retries it for as long as it fails because the disk is full, checking for free
 * space every second. Nothing can be served without the metadata directory, but the process stays
 * alive and continues once space is freed.
 *
 * A failed `start` must close whatever it opened. Any other error is rethrown. Resolves to null if
 * `isWanted` becomes false first.
 */
export async function startWhenDiskHasSpace<T>(
  { clock, disk, logger }: StartDependencies,
  { directory, isWanted }: { readonly directory: string; readonly isWanted: () => boolean },
  start: () => Promise<T>,
): Promise<T | null> {
  let lastLoggedMs = -Infinity;
  while (isWanted()) {
    try {
      return await start();
    } catch (error) {
      const diskError = outOfSpaceCause(error);
      if (diskError === null) throw error;
      do {
        if (clock.nowMs() - lastLoggedMs >= LOG_INTERVAL_MS) {
          lastLoggedMs = clock.nowMs();
          logger.error(
            { directory, error: diskError },
            `Startup is waiting for disk space in log directory ${directory}, which holds the metadata log. ` +
              "It will continue automatically once space is freed.",
          );
        }
        await delay(clock, PROBE_INTERVAL_MS);
      } while (isWanted() && !(await hasFreeSpace(disk, directory)));
    }
  }
  return null;
}

/** Returns the out-of-space error in an error's cause chain, or null if there is none. */
function outOfSpaceCause(error: unknown): DiskError | null {
  for (let each = error; each instanceof Error; each = each.cause) {
    if (each instanceof DiskError && isOutOfSpace(each)) return each;
  }
  return null;
}

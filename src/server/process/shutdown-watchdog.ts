import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";

/** How long a shutdown may go without closing a log. Docker sends SIGKILL after 10 seconds. */
export const SHUTDOWN_STALL_MS = 9_500;

/**
 * Calls `onStall` once a shutdown has closed no log for a whole interval, as on a disk that hangs.
 *
 * A limit on the total time would cut healthy shutdowns short: closing a log takes up to five fsyncs,
 * so thousands of logs can take a minute.
 */
export function watchShutdown(
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  closedLogCount: () => number,
  onStall: () => void,
): void {
  const checkLater = (previousCount: number): void => {
    clock.after(SHUTDOWN_STALL_MS, () => {
      const count = closedLogCount();
      if (count > previousCount) {
        logger.info({ closedLogCount: count }, `Still shutting down; ${count} logs are closed`);
        checkLater(count);
      } else {
        logger.error(
          {},
          `Shutdown made no progress for ${SHUTDOWN_STALL_MS} ms; exiting immediately`,
        );
        onStall();
      }
    });
  };
  checkLater(0);
}

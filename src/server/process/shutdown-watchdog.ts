import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";

/**
 * How long a shutdown may go without a completed disk operation. It exceeds the sum of the timeouts
 * with which a shutdown waits for the controller and for clients.
 */
export const SHUTDOWN_STALL_MS = 9_500;

export interface ShutdownWatchdogDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the number of disk operations that have completed since the process started. */
  readonly completedDiskOperations: () => number;
}

/**
 * Calls `onStall` once no disk operation has completed for a whole interval, as on a disk that hangs.
 *
 * A limit on the total time, or on the time per log, would cut healthy shutdowns short: on a slow
 * disk, the fsyncs of the metadata log and the checkpoints alone can take longer than the interval.
 */
export function watchShutdown(
  { clock, logger, completedDiskOperations }: ShutdownWatchdogDependencies,
  onStall: () => void,
): void {
  const checkLater = (previousCount: number): void => {
    clock.after(SHUTDOWN_STALL_MS, () => {
      const count = completedDiskOperations();
      if (count > previousCount) {
        logger.info(
          { diskOperations: count - previousCount },
          "Still shutting down; the disk is making progress",
        );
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
  checkLater(completedDiskOperations());
}

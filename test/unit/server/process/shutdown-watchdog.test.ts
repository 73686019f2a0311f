import { expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import {
  SHUTDOWN_STALL_MS,
  watchShutdown,
} from "../../../../src/server/process/shutdown-watchdog.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

test.each([0, 10])(
  "reports a stall only after the last of %d disk operations",
  (operationCount) => {
    const clock = new ManualClock();
    const onStall = vi.fn();
    // Operations from before the shutdown are no progress.
    let count = 500;
    watchShutdown({ clock, logger: SILENT_LOGGER, completedDiskOperations: () => count }, onStall);
    while (count < 500 + operationCount) {
      count += 1;
      clock.advanceSync(SHUTDOWN_STALL_MS);
    }
    expect(onStall).not.toHaveBeenCalled();
    clock.advanceSync(SHUTDOWN_STALL_MS);
    expect(onStall).toHaveBeenCalledOnce();
  },
);

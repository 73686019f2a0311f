import { expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import {
  SHUTDOWN_STALL_MS,
  watchShutdown,
} from "../../../../src/server/process/shutdown-watchdog.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

test.each([0, 10])("reports a stall only after the last of %d logs has closed", (logCount) => {
  const clock = new ManualClock();
  const onStall = vi.fn();
  let closedCount = 0;
  watchShutdown({ clock, logger: SILENT_LOGGER }, () => closedCount, onStall);
  while (closedCount < logCount) {
    closedCount += 1;
    clock.advanceSync(SHUTDOWN_STALL_MS);
  }
  expect(onStall).not.toHaveBeenCalled();
  clock.advanceSync(SHUTDOWN_STALL_MS);
  expect(onStall).toHaveBeenCalledOnce();
});

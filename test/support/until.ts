import { setTimeout as pause } from "node:timers/promises";
import { eventLoopTick } from "../../src/base/clock.ts";

const TIMEOUT_MS = 180_000;
const POLL_INTERVAL_MS = 20;

/**
 * Polls `condition` until it holds, for state in another process. After three minutes it rejects
 * with `description` and, if given, the text from `describeState`.
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  description: string,
  describeState?: () => Promise<string>,
): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  while (!(await condition())) {
    if (performance.now() > deadlineMs) {
      throw new Error(
        `Timed out after three minutes waiting until ${description}${describeState ? `\n${await describeState()}` : ""}`,
      );
    }
    await pause(POLL_INTERVAL_MS);
  }
}

/**
 * Checks `condition` once per event loop iteration until it holds, for state in this process. It
 * relies on the test's timeout.
 */
export async function spinUntil(condition: () => boolean): Promise<void> {
  while (!condition()) await eventLoopTick();
}

/**
 * Retries `request` until it succeeds, and rejects with the last error after three minutes. The
 * kafkajs admin client does not retry errors from a new or loading coordinator.
 */
export async function retryUntilSuccess<T>(request: () => Promise<T>): Promise<T> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (performance.now() > deadlineMs) throw error;
      await pause(POLL_INTERVAL_MS);
    }
  }
}

import { setTimeout as pause } from "node:timers/promises";
import { eventLoopTick } from "../../src/base/clock.ts";

const LONG_MS = 180_000;
const PAUSE_MS = 20;

/**
 * Polls `condition` until it holds, for state in another process. After three minutes it rejects
 * with `description` and, if given, the text from `describeState`.
 */
export async function until(
  isSo: () => boolean | Promise<boolean>,
  what: string,
  instead?: () => Promise<string>,
): Promise<void> {
  const deadlineMs = performance.now() + LONG_MS;
  while (!(await isSo())) {
    if (performance.now() > deadlineMs) {
      throw new Error(`not within three minutes: ${what}${instead ? `\n${await instead()}` : ""}`);
    }
    await pause(PAUSE_MS);
  }
}

/**
 * Checks `condition` once per event loop iteration until it holds, for state in this process. It
 * relies on the test's timeout.
 */
export async function turnUntil(isSo: () => boolean): Promise<void> {
  while (!isSo()) await eventLoopTick();
}

/**
 * Retries `request` until it succeeds, and rejects with the last error after three minutes. The
 * kafkajs admin client does not retry errors from a new or loading coordinator.
 */
export async function untilAnswered<T>(ask: () => Promise<T>): Promise<T> {
  const deadlineMs = performance.now() + LONG_MS;
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (performance.now() > deadlineMs) throw error;
      await pause(PAUSE_MS);
    }
  }
}

import { setTimeout as pause } from "node:timers/promises";
import { eventLoopTick } from "../../src/base/clock.ts";

const LONG_MS = 180_000;
const PAUSE_MS = 20;

/**
 * Asks another process again and again, until it has come so far; how long that takes is its own affair. `instead` says, for the
 * error, how things stand when it does not.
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

/** For what happens in this process, over real sockets. The test's own time limit ends what never comes. */
export async function turnUntil(isSo: () => boolean): Promise<void> {
  while (!isSo()) await eventLoopTick();
}

/**
 * What a new coordinator, or one that loads, has refused is asked again: kafkajs's admin gives it up at the first
 * error. Rejects with the last one when three minutes have brought no answer.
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

import { promiseHooks } from "node:v8";
import { settle } from "./manual-clock.ts";

/**
 * Returns the number of promises created while `task` runs. The task must not wait for I/O or a real
 * timer, or the test runner's own promises would count too.
 */
export async function countPromises(task: () => unknown): Promise<number> {
  await settle();
  let count = 0;
  const stop = promiseHooks.onInit(() => void (count += 1)) as () => void;
  try {
    await task();
    return count;
  } finally {
    stop();
  }
}

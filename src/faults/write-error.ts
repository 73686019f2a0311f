import { delay, SystemClock } from "../base/clock.ts";
import type { StepContext } from "./step-context.ts";

/** How long the run may take to read a response from a broker's request log. */
const REQUEST_LOG_WAIT_MS = 3_000;
const POLL_MS = 50;

const clock = new SystemClock();

/** `ScenarioRun.expectWriteError` documents it. */
export async function expectWriteError(
  context: StepContext,
  error: string,
  inject: () => Promise<void>,
): Promise<void> {
  const startMs = clock.wallMs();
  await inject();
  // Rule `stated-scope`.
  if ((await errorsOfWrite(context, startMs))?.includes(error) !== true)
    context.log(`The write got no response with ${error}.`, true);
}

/**
 * Returns the errors of the one write that has been released since `startMs`, or null if no response is seen. A process
 * that exits at once may not be found as its sender, so the writes of all count.
 */
async function errorsOfWrite(
  { application }: StepContext,
  startMs: number,
): Promise<readonly string[] | null> {
  const endMs = clock.nowMs() + REQUEST_LOG_WAIT_MS;
  while (clock.nowMs() < endMs) {
    for (const { lastWrite } of application?.writes?.values() ?? []) {
      const { timestampMs = 0, errors = null } = lastWrite ?? {};
      if (timestampMs >= startMs && errors !== null) return errors;
    }
    await delay(clock, POLL_MS);
  }
  return null;
}

import { delay, SystemClock } from "../../base/clock.ts";
import { restartApplication } from "./application-faults.ts";
import type { InstanceControl } from "./application.ts";
import type { StepContext } from "./step-context.ts";
import type { HeldRequest } from "./target.ts";
import type { WriteSummary } from "./traffic-summary.ts";

/** How long a client that stops may still send the requests that it had queued. */
const REACTION_MS = 2_000;
/** How long the run may take to read a response from a broker's request log. */
const REQUEST_LOG_WAIT_MS = 1_000;
/** How often a wait checks that log, or whether the process has exited. */
const POLL_MS = 250;

const clock = new SystemClock();

/** `ScenarioRun.restartIfStopped` documents it. */
export async function restartIfStopped(
  context: StepContext,
  request: HeldRequest,
  inject: () => Promise<void>,
  timeoutMs: number,
): Promise<void> {
  const { session, application, log } = context;
  // A client that has stopped has no connection by which its process could be found.
  const instance = (await application?.instanceAt(request.clientPort)) ?? null;
  const startMs = clock.wallMs();
  await inject();
  const writes = instance === null ? undefined : application?.writes?.get(instance.name);
  const errors = await errorsOfWrite(writes, startMs);
  const isSender = senderTest(request, writes);
  await session.releaseAll(null);
  if (errors?.length === 0) {
    log("The write succeeded all the same, so the application got no error.", true);
    return;
  }
  if (instance === null || !(await hasStopped(context, instance, request, isSender, timeoutMs)))
    return;
  log(`The process "${instance.name}" neither went on nor exited, so it needed a restart.`);
  application?.warn?.(
    `The process "${instance.name}" was restarted, because its client ${JSON.stringify(request.clientId)} sent no further ${request.api} request for ${request.topic} after an error that clients do not retry. If it cannot go on, it should exit or fail its health check.`,
  );
  const only = { instanceAt: () => Promise.resolve(instance) };
  await restartApplication({ ...context, application: only });
}

/** Returns the errors of the one write that has been released since `startMs`, or null if no response is seen. */
async function errorsOfWrite(
  writes: WriteSummary | undefined,
  startMs: number,
): Promise<readonly string[] | null> {
  if (writes === undefined) return null;
  const endMs = clock.nowMs() + REQUEST_LOG_WAIT_MS;
  while (clock.nowMs() < endMs) {
    const { timestampMs = 0, errors = null } = writes.lastWrite ?? {};
    if (timestampMs >= startMs && errors !== null) return errors;
    await delay(clock, POLL_MS);
  }
  return null;
}

/**
 * Returns a test for the client id of the request's sender, or of a later producer that replaces it. Those that the
 * process has now do not count, because they may go on although the sender has stopped.
 */
function senderTest(
  request: HeldRequest,
  writes: WriteSummary | undefined,
): (clientId: string | null) => boolean {
  const known = writes && new Set(writes.writerIds);
  return (clientId) => clientId === request.clientId || known?.has(clientId) === false;
}

/** Whether the process stays alive while neither its client nor a new one sends another request like this one. */
async function hasStopped(
  { session, application }: StepContext,
  instance: InstanceControl,
  { api, topic }: HeldRequest,
  isSender: (clientId: string | null) => boolean,
  timeoutMs: number,
): Promise<boolean> {
  const endMs = clock.nowMs() + REACTION_MS + timeoutMs;
  await delay(clock, REACTION_MS);
  while (!instance.hasExited() && !(await session.isCancelled())) {
    if (clock.nowMs() > endMs) return true;
    const next = await session.next({ apis: [api], topic, timeoutMs: POLL_MS });
    if (next === null) continue;
    await session.release(next);
    if (!isSender(next.clientId)) continue;
    if ((await application?.instanceAt(next.clientPort))?.name === instance.name) break;
  }
  return false;
}

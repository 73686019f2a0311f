import { delay, SystemClock } from "../../base/clock.ts";
import { restartApplication } from "./application-faults.ts";
import type { InstanceControl } from "./application.ts";
import type { StepContext } from "./step-context.ts";
import type { HeldRequest } from "./target.ts";

/** How long a client that stops may still send the requests that it had queued. */
const REACTION_MS = 2_000;
/** How long the run may take to read a response from a broker's request log. */
const REQUEST_LOG_WAIT_MS = 3_000;
/** How often a wait checks that log, or whether the process has exited. */
const POLL_MS = 250;

const clock = new SystemClock();

/** `ScenarioRun.restartIfStopped` documents it. `error` is null if it is injected, so that no response has to show it. */
export async function restartIfStopped(
  context: StepContext,
  request: HeldRequest,
  error: string | null,
  inject: () => Promise<void>,
  timeoutMs: number,
): Promise<void> {
  const { session, application, log } = context;
  // A client that has stopped has no connection by which its process could be found.
  const instance = (await application?.instanceAt(request.clientPort)) ?? null;
  const startMs = clock.wallMs();
  const isSender = senderTest(context, instance, request);
  await inject();
  const mayHaveStopped = error === null || (await mayHaveFailed(context, startMs, error));
  await session.releaseAll(null);
  if (!mayHaveStopped) return;
  if (instance === null || !(await hasStopped(context, instance, request, isSender, timeoutMs)))
    return;
  log(`The process "${instance.name}" neither went on nor exited, so it needed a restart.`);
  application?.warn?.(
    `The process "${instance.name}" was restarted, because its client ${JSON.stringify(request.clientId)} sent no further ${request.api} request for ${request.topic} after an error that clients do not retry. If it cannot go on, it should exit or fail its health check.`,
  );
  const only = { instanceAt: () => Promise.resolve(instance) };
  await restartApplication({ ...context, application: only }, null);
}

/** Whether the write may have failed. The step has nothing to test unless a response shows `error`. */
async function mayHaveFailed(
  context: StepContext,
  startMs: number,
  error: string,
): Promise<boolean> {
  const errors = await errorsOfWrite(context, startMs);
  // Rule `stated-scope`. A process may have got the error unseen, and then still needs its restart.
  if (errors?.includes(error) !== true)
    context.log(`The write got no response with ${error}.`, true);
  return errors?.length !== 0;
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

/**
 * Returns a test for the client id of the request's sender, or of a later producer that replaces it. Those that the
 * process has now do not count, because they may go on although the sender has stopped.
 */
function senderTest(
  { application }: StepContext,
  instance: InstanceControl | null,
  request: HeldRequest,
): (clientId: string | null) => boolean {
  const writes = instance === null ? undefined : application?.writes?.get(instance.name);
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
  const reactedMs = clock.nowMs() + REACTION_MS;
  const endMs = reactedMs + timeoutMs;
  while (!instance.hasExited() && clock.nowMs() < reactedMs) await delay(clock, POLL_MS);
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

import { delay, SystemClock } from "../../base/clock.ts";
import { restartApplication } from "./application-faults.ts";
import type { InstanceControl } from "./application.ts";
import type { StepContext } from "./step-context.ts";
import type { HeldRequest } from "./target.ts";

/** How long a client that stops may still send the requests that it had queued. */
const REACTION_MS = 2_000;
/** How often the wait for a request checks whether the process has exited. */
const EXIT_POLL_MS = 250;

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
  await inject();
  await session.releaseAll(null);
  if (instance === null || !(await hasStopped(context, instance, request, timeoutMs))) return;
  log(`The process "${instance.name}" neither went on nor exited, so it needed a restart.`);
  application?.warn?.(
    `The process "${instance.name}" was restarted, because its client ${JSON.stringify(request.clientId)} sent no further ${request.api} request for ${request.topic} after an error that clients do not retry. If it cannot go on, it should exit or fail its health check.`,
  );
  const only = { instanceAt: () => Promise.resolve(instance) };
  await restartApplication({ ...context, application: only });
}

/** Whether the process stays alive while its client sends no other request like this one. */
async function hasStopped(
  { session, application }: StepContext,
  instance: InstanceControl,
  { api, topic, clientId }: HeldRequest,
  timeoutMs: number,
): Promise<boolean> {
  const endMs = clock.nowMs() + REACTION_MS + timeoutMs;
  await delay(clock, REACTION_MS);
  while (!instance.hasExited() && !(await session.isCancelled())) {
    if (clock.nowMs() > endMs) return true;
    const next = await session.next({ apis: [api], topic, timeoutMs: EXIT_POLL_MS });
    if (next === null) continue;
    await session.release(next);
    if (next.clientId !== clientId) continue;
    if ((await application?.instanceAt(next.clientPort))?.name === instance.name) break;
  }
  return false;
}

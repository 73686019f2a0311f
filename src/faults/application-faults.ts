// The steps that stop, kill and freeze one instance of the application.
import { delay, SystemClock } from "../base/clock.ts";
import { within } from "../client/wait.ts";
import type { RequestAction } from "../intercept/faults/action-types.ts";
import type { InstanceControl } from "./model/application.ts";
import type { RestartHooks } from "./combinations/types.ts";
import { HOLD_MS } from "./steps/held-output.ts";
import type { StepContext } from "./step-context.ts";
import { FLUSH_DELAY_MS } from "./steps/steps.ts";
import type { HeldRequest, HoldEnding } from "./model/fault-target.ts";
import type { Hold } from "./model/types.ts";

/** How long a write stays held before the signal, so that more records queue up behind it. */
const BACKLOG_MS = 500;
/** How long the other instances work on a frozen instance's partitions before it continues. */
const TAKEOVER_WORK_MS = 1_500;
/** How long an instance may take from its start to its first request as a group member. */
const JOIN_TIMEOUT_MS = 30_000;
/** The requests that only a member of a group sends. Its first JoinGroup may only ask for a member id. */
const MEMBER_APIS = ["SyncGroup", "Heartbeat", "ConsumerGroupHeartbeat"] as const;

const clock = new SystemClock();

/** Names an instance: by a request or an output that is held, by one of its client ports, or with null as any. */
type Sender = HeldRequest | Hold | number | null;

/** `ScenarioRun.crashApplication` documents it. */
export async function crashApplication(
  context: StepContext,
  request?: HeldRequest,
  action?: RequestAction,
): Promise<boolean> {
  const { session, application } = context;
  const failRequest = async (): Promise<void> => {
    if (request !== undefined && action !== undefined) await session.failRequest(request, action);
  };
  if (application === null) {
    await failRequest();
    await session.beginApplicationFault("application-crash", null);
    if (request !== undefined) context.caller?.onCrash(request);
    return true;
  }
  return crashApplicationAt(context, await portOf(request ?? null), failRequest);
}

/** `ScenarioRun.crashApplicationAt` documents it. */
export function crashApplicationAt(
  context: StepContext,
  clientPort: number | null,
  whileFrozen?: () => Promise<void>,
): Promise<boolean> {
  return withInstance(context, clientPort, async (instance) => {
    // While it is frozen, it can neither react to a request's fault nor open another connection.
    await instance.interrupt("SIGSTOP");
    await killFrozen(context, instance, whileFrozen);
  });
}

/** `ScenarioRun.crashApplicationIf` documents it. */
export async function crashApplicationIf(
  context: StepContext,
  clientPort: number,
  decide: () => Promise<boolean>,
): Promise<boolean> {
  const instance = (await context.application?.instanceAt(clientPort)) ?? null;
  if (instance === null) return false;
  let isDue = false;
  try {
    // As before any kill, the freeze is no fault of its own: it ends well within a session timeout.
    await instance.interrupt("SIGSTOP");
    isDue = await decide();
  } finally {
    if (!isDue) await instance.resume();
  }
  if (isDue) await interruptAndResume(context, instance, () => killFrozen(context, instance));
  return isDue;
}

async function killFrozen(
  context: StepContext,
  instance: InstanceControl,
  beforeKill?: () => Promise<void>,
): Promise<void> {
  const { session, log } = context;
  const clientPorts = await instance.clientPorts();
  await context.application?.noteKill?.(instance.name);
  await beforeKill?.();
  await session.beginApplicationFault("application-crash", instance.name);
  await context.beforePhase?.("recovery");
  await instance.interrupt("SIGKILL");
  log(`The process "${instance.name}" was killed with SIGKILL.`);
  await session.releaseAll(null);
  await session.expireClients({ clientPorts, abortsTransactions: true });
  await context.beforePhase?.("startup", instance.name);
}

/** `ScenarioRun.restartApplication` documents it. A hold lasts for at most `holdMs` after the signal. */
export async function restartApplication(
  context: StepContext,
  sender: Sender,
  { whileStopping, whileDown, holdMs = HOLD_MS }: RestartHooks & { readonly holdMs?: number } = {},
): Promise<boolean> {
  const { session, application } = context;
  const hold = typeof sender === "object" && sender !== null && "end" in sender ? sender : null;
  return withInstance(context, await portOf(sender), async (instance) => {
    const clientPorts = await instance.clientPorts();
    await session.beginApplicationFault("application-restart", instance.name);
    await context.beforePhase?.("recovery");
    await context.beforePhase?.("shutdown", instance.name);
    const stopping = instance.interrupt("SIGTERM").then(() => "exited" as const);
    await whileStopping?.(() => instance.hasExited());
    // Input that cannot be delivered again would be lost to any time limit of a shutdown, as to SIGKILL.
    const delayMs = hold !== null && application?.survivesKill === true ? holdMs : FLUSH_DELAY_MS;
    const ending = (await within(delayMs, stopping)) === "exited" ? "discard" : "release";
    await hold?.end(ending);
    await session.releaseAll(null);
    await stopping;
    logShutdown(context, instance, hold, ending);
    // Kafka Streams, static members and programs without a signal handler do not leave their groups.
    await session.expireClients({ clientPorts, abortsTransactions: true });
    await whileDown?.(instance.name, clientPorts);
    await context.beforePhase?.("startup", instance.name);
  });
}

function logShutdown(
  { log }: StepContext,
  { name }: InstanceControl,
  hold: Hold | null,
  ending: HoldEnding,
): void {
  if (hold !== null) log(hold.describe(ending));
  log(`The process "${name}" was stopped with SIGTERM.`);
  if (hold !== null && ending === "discard") log("It exited without waiting for that output.");
}

/** `StepRun.handOver` documents it. */
export async function handOver(
  context: StepContext,
  sender: Sender,
  holdMs: number,
): Promise<boolean> {
  const { session, log } = context;
  const joins: (() => Promise<void>)[] = [];
  const whileDown: RestartHooks["whileDown"] = async (instance, clientPorts) => {
    // After a coordinator move, the member's last request may have used a connection that is not among these.
    for (const group of await session.groupsAt(clientPorts)) {
      await session.waitForTakeover(group);
      joins.push(() => waitForJoin(context, instance, group));
    }
    await delay(clock, TAKEOVER_WORK_MS);
    log("Traffic went on without it.");
  };
  const wasRunning = await restartApplication(context, sender, { whileDown, holdMs });
  for (const join of joins) await join();
  return wasRunning;
}

/** Waits until an instance is a member of a group, and the group is stable. */
async function waitForJoin(
  { session, application, log }: StepContext,
  instance: string,
  group: string,
): Promise<void> {
  const endMs = clock.nowMs() + JOIN_TIMEOUT_MS;
  let hasJoined = false;
  while (!hasJoined && clock.nowMs() < endMs) {
    const timeoutMs = Math.ceil(endMs - clock.nowMs());
    const request = await session.next({ apis: MEMBER_APIS, group, timeoutMs });
    if (request === null) break;
    hasJoined = (await application?.instanceAt(request.clientPort))?.name === instance;
    await session.release(request);
  }
  await session.releaseAll(null);
  if (hasJoined && (await session.waitForTakeover(group)))
    log(`It joined group ${JSON.stringify(group)} during traffic.`);
}

/** `ScenarioRun.freezeApplication` documents it. */
export async function freezeApplication(
  context: StepContext,
  clientPort: number | null,
  durationMs = TAKEOVER_WORK_MS,
): Promise<boolean> {
  const { session, log } = context;
  return withInstance(context, clientPort, async (instance) => {
    await session.beginApplicationFault("application-freeze", instance.name);
    await instance.interrupt("SIGSTOP");
    await context.beforePhase?.("recovery");
    log(`The process "${instance.name}" was frozen with SIGSTOP.`);
    // Its transactions stay open, because the test is whether it can still commit them afterwards.
    const clientPorts = await instance.clientPorts();
    const groups = await session.expireClients({ clientPorts, abortsTransactions: false });
    await session.releaseAll(null);
    for (const group of groups) {
      const outcome = (await session.waitForTakeover(group))
        ? "the other members"
        : "no other member";
      log(`Its session in group ${JSON.stringify(group)} expired, and ${outcome} took over.`);
    }
    await session.failRequestsFor(durationMs, []);
    context.application?.noteEviction?.(instance.name, groups);
  });
}

/** Returns the sender's client port, once further records have queued up behind a write. A hold needs none. */
async function portOf(sender: Sender): Promise<number | null> {
  if (sender === null || typeof sender === "number") return sender;
  if (!("end" in sender) && sender.api === "Produce") await delay(clock, BACKLOG_MS);
  return sender.clientPort;
}

/** Injects a fault into the owner of a connection, and lets it run again even if that fails. */
async function withInstance(
  context: StepContext,
  clientPort: number | null,
  inject: (instance: InstanceControl) => Promise<void>,
): Promise<boolean> {
  const instance = (await context.application?.instanceAt(clientPort)) ?? null;
  if (instance !== null) await interruptAndResume(context, instance, inject);
  return instance !== null;
}

async function interruptAndResume(
  { session, log }: StepContext,
  instance: InstanceControl,
  inject: (instance: InstanceControl) => Promise<void>,
): Promise<void> {
  try {
    await inject(instance);
  } finally {
    const problem = await instance.resume();
    log(problem === null ? "It runs again." : `It was not ready again in time: ${problem}.`);
  }
  await session.endApplicationFault();
}

import { delay, SystemClock } from "../base/clock.ts";
import { randomBelow, SeededRandom } from "../base/random.ts";
import { ClusterError } from "../client/errors.ts";
import { nameOf } from "../client/topic-problems.ts";
import { DEFAULT_TIMEOUT_MS } from "../client/wait.ts";
import {
  crashApplication,
  crashApplicationAt,
  crashApplicationIf,
  freezeApplication,
  restartApplication,
} from "./application-faults.ts";
import { describing } from "./steps/held-output.ts";
import type { ExpiryFaultKind } from "./model/faults.ts";
import { CLIENT_FAILOVER_MS, partitionOf } from "./steps/steps.ts";
import type { NodeOutage } from "./model/application.ts";
import type { StepContext } from "./step-context.ts";
import { type HeldRequest, type SessionSteps, TRIGGER_APIS } from "./model/fault-target.ts";
import { expectWriteError } from "./write-error.ts";
import type { Scenario, ScenarioAim, ScenarioRun, Strength } from "./model/types.ts";

/** Beyond the common time limit of 30 seconds, and the retries of most libraries that count them. */
export const DEFAULT_OUTAGE_MS = 35_000;
const UNKNOWN_TIMEOUTS = { recoveryMs: 0, stepMs: 0, sessionMs: 0, connectMs: 0 };

/** For each step that the session carries out, whether it injects a fault from which the application must recover. */
const BEGINS_RECOVERY: Readonly<Record<keyof SessionSteps, boolean>> = {
  failRequest: true,
  failRequestsFor: true,
  inject: true,
  moveLeaders: true,
  borrowPartitions: true,
  lagMetadata: false,
  release: false,
  revertConfigs: false,
  waitForRequest: false,
  absenceMs: false,
  isCancelled: false,
  nodeIds: false,
  overview: false,
  partitions: false,
  waitUntilHealthy: false,
};

const clock = new SystemClock();

/** Waits for a request that triggers the scenario, and plays it. Resolves with whether it has logged a step. */
export async function playScenario(
  scenario: Scenario,
  aim: ScenarioAim & Strength,
  context: StepContext,
): Promise<boolean> {
  let hasLogged = false;
  const log = (sentence: string, isSkipped?: boolean): void => {
    hasLogged = true;
    context.log(sentence, isSkipped);
  };
  const run = scenarioRunOf({ ...context, log }, aim);
  const request = await run.next(scenario.apis);
  if (request !== null) await scenario.play(run, request);
  return hasLogged;
}

/** Builds the steps of a scenario from the operations of a session. */
export function scenarioRunOf(context: StepContext, aim: ScenarioAim & Strength): ScenarioRun {
  const { topic, group, seed = 1, outageMs = DEFAULT_OUTAGE_MS } = aim;
  const stepTimeoutMs = aim.timeoutMs ?? DEFAULT_TIMEOUT_MS;
  const { session, log } = context;
  const random = new SeededRandom(seed);
  const startMs = clock.nowMs();
  return {
    ...sessionStepsOf(context),
    outageMs,
    log: (sentence) => log(sentence),
    inputCount: aim.inputCount,
    noteStrength: (strength) => context.onStrength?.(strength),
    skip(sentence, playedAs, strength) {
      log(sentence, true);
      if (playedAs !== undefined) context.onPlayedAs?.(playedAs, strength);
    },
    ...applicationPartsOf(context),
    choose: (bound) => randomBelow(random, bound),
    elapsedMs: () => clock.nowMs() - startMs,
    wallMs: () => clock.wallMs(),
    wait: (durationMs) => delay(clock, durationMs),
    next: (apis, timeoutMs = stepTimeoutMs, only) =>
      session.next({ apis, topic, group, timeoutMs, ...only }),
    async keepHeld(request) {
      await session.keepHeld(request);
      const { clientPort, api } = request;
      const describe = describing(
        api === "Produce" ? `the writes to ${partitionOf(request)}` : `its ${api} request`,
      );
      return { clientPort, api, describe, end: (ending) => session.endHold(request, ending) };
    },
    allowTrafficUntilServed: (request) => session.releaseAll(request),
    async allowTraffic(durationMs = 0) {
      await session.releaseAll(null);
      await delay(clock, durationMs);
    },
    async allowTrafficUntilDiskFails() {
      await session.releaseAll(null);
      await session.waitForDiskFault();
    },
    timeOutTransaction: (request) => expire(context, "expire-transaction", request),
    timeOutSession: (request) => expire(context, "expire-member", request),
    expectWriteError: (error, inject) => expectWriteError(context, error, inject),
    crashApplication: (request, action) => crashApplication(context, request, action),
    crashApplicationAt: (port, whileFrozen) => crashApplicationAt(context, port, whileFrozen),
    crashApplicationIf: (port, decide) => crashApplicationIf(context, port, decide),
    restartApplication: (request, whileDown) =>
      restartApplication(context, request ?? null, whileDown && { whileDown }),
    freezeApplication: (request, durationMs) =>
      freezeApplication(context, request?.clientPort ?? null, durationMs),
    unblockApplication: () => unblockApplication(context),
    async waitForFailover(request) {
      await waitForFailover(context, request);
    },
    waitForClientFailover: (request, led) =>
      waitForClientFailover(context, request, led, aim.timeoutMs ?? CLIENT_FAILOVER_MS),
  };
}

function applicationPartsOf({ application, beforePhase }: StepContext) {
  const { feed = null, output: view = null, dependencies = null } = application ?? {};
  // A fault that overlaps with the scenario waits for requests, which held output would keep from coming.
  const output = beforePhase === undefined ? view : null;
  return {
    soleBootstrapNode: application?.soleBootstrapNode,
    feed,
    output,
    dependencies,
    canHoldOutput: output !== null && output.topics.length + (dependencies?.list().length ?? 0) > 0,
    seesOnlyApplication: application !== null,
    inputFetches: () => application?.fetches?.get(feed?.topic ?? ""),
    timeouts: () => application?.timeouts?.() ?? UNKNOWN_TIMEOUTS,
    groups: () => application?.groups?.() ?? [],
    async queuedInputs(clientPort: number) {
      const instance = await application?.instanceAt(clientPort);
      return (await application?.queuedInputs?.(instance?.name)) ?? [];
    },
    // The application may be unable to recover while an overlapping fault is in force.
    waitForRecovery: async () =>
      beforePhase !== undefined || (await application?.waitForRecovery?.()) !== false,
  };
}

function sessionStepsOf({ session, beforePhase }: StepContext): SessionSteps {
  const steps = Object.entries(BEGINS_RECOVERY).map(([name, beginsRecovery]) => [
    name,
    async (...args: readonly unknown[]): Promise<unknown> => {
      if (beginsRecovery) await beforePhase?.("recovery");
      // The keys of an object literal are the ones that its type lists.
      return Reflect.apply(session[name as keyof SessionSteps], session, args);
    },
  ]);
  return Object.fromEntries(steps) as SessionSteps;
}

async function expire(
  context: StepContext,
  kind: ExpiryFaultKind,
  request: HeldRequest,
): Promise<boolean> {
  const hasExpired = await context.session.expire(kind, request);
  // The request is still held, so its sender has not begun to recover.
  if (hasExpired) await context.beforePhase?.("recovery");
  return hasExpired;
}

async function unblockApplication({ session, application, log }: StepContext): Promise<boolean> {
  await session.releaseAll(null);
  const outcomes = (await application?.unblock?.()) ?? [];
  for (const outcome of outcomes) {
    log(
      outcome === "skipped"
        ? "The application was blocked, so it was stopped, its group was moved past the record, and it was started again."
        : "The application is blocked, and moving its group's offset cannot skip only that input, so the run ends.",
    );
  }
  return outcomes.length > 0;
}

/** Resolves with whether the partition has got another leader. */
async function waitForFailover(
  { session, log }: StepContext,
  request: HeldRequest,
): Promise<boolean> {
  if (request.replicas.length === 1) return false;
  const successor = await session.waitForFailover(request);
  const subject = successor === null ? "No other node" : `Node ${successor}`;
  log(`${subject} became the leader of ${request.topic}-${request.partition}.`);
  return successor !== null;
}

async function waitForClientFailover(
  context: StepContext,
  request: HeldRequest,
  led: readonly string[],
  timeoutMs: number,
): Promise<void> {
  const { session, application, log } = context;
  // The client may find the successor before this process does.
  const downMs = clock.wallMs();
  await session.releaseAll(null);
  if (!(await waitForFailover(context, request)))
    return skipFailover(context, request, `it has no successor for ${partitionOf(request)}`);
  const excuse = await findExcuse(context);
  if (application?.waitUntilServed !== undefined) {
    // A run would report the stall of such a client, so only a test tries the wait.
    if (excuse !== null) return skipFailover(context, request, excuse);
    // If the wait times out, the run's liveness check records a stall or a doubt.
    const isServed = await application.waitUntilServed(request, { downMs, led });
    if (isServed || !(await session.isCancelled())) log(`${describeFailover(request, isServed)}.`);
    return;
  }
  return waitInTest(context, request, { downMs, led, excuse }, timeoutMs);
}

async function waitInTest(
  context: StepContext,
  request: HeldRequest,
  { downMs, led, excuse }: NodeOutage & { readonly excuse: string | null },
  timeoutMs: number,
): Promise<void> {
  const { session, caller, log } = context;
  const isServed = await session.waitUntilServed(request, downMs, timeoutMs);
  const outcome = describeFailover(request, isServed);
  if (isServed) {
    log(`${outcome}.`);
    return caller?.whileDown?.(led, timeoutMs);
  }
  if (await session.isCancelled()) return;
  if (excuse !== null) return skipFailover(context, request, excuse);
  throw new ClusterError(
    "TIMEOUT",
    `${outcome}, in ${timeoutMs} ms. A client that keeps trying a dead broker stops for as long as that broker is down. ` +
      "Give the client the addresses of all brokers, and keep it sending until the scenario ends. If it takes longer, raise the scenario's timeout.",
  );
}

/** Returns why a client may not be to blame for waiting until the node is back, or null. */
async function findExcuse({ session }: StepContext): Promise<string | null> {
  const offline = (await session.partitions()).find(({ leader }) => leader === null);
  return offline ? `the client may need ${nameOf(offline)}, which has no leader without it` : null;
}

function describeFailover({ api, leader }: HeldRequest, isServed: boolean): string {
  return `${isServed ? "The application's" : "No"} ${api} request reached the successor while node ${leader} was down`;
}

/** Reports that a step has only crashed the node. */
async function skipFailover(
  context: StepContext,
  request: HeldRequest,
  reason: string,
): Promise<void> {
  if (await context.session.isCancelled()) return;
  context.log(`The failover from node ${request.leader} was not tested, because ${reason}.`, true);
  context.onPlayedAs?.(
    TRIGGER_APIS[request.api] === "leader" ? "leader-crash" : "coordinator-failover",
  );
}

import { delay, SystemClock } from "../../base/clock.ts";
import { randomBelow, SeededRandom } from "../../base/random.ts";
import { DEFAULT_TIMEOUT_MS } from "../../client/wait.ts";
import {
  crashApplication,
  freezeApplication,
  restartApplication,
  scaleApplication,
  type Stage,
} from "./application-faults.ts";
import type { HeldRequest } from "./target.ts";
import type { Scenario, ScenarioAim, ScenarioRun } from "./types.ts";

/** Beyond the 120 seconds of the Java producer's `delivery.timeout.ms`. */
export const DEFAULT_OUTAGE_MS = 130_000;
/** How long a node stays down if the caller does not watch the application's requests. */
const UNWATCHED_DOWNTIME_MS = 10_000;

const clock = new SystemClock();

export type { Stage };

/** Waits for a request that triggers the scenario, and plays it. Resolves with whether it has logged a step. */
export async function playScenario(
  scenario: Scenario,
  aim: ScenarioAim,
  stage: Stage,
): Promise<boolean> {
  let hasLogged = false;
  const log = (sentence: string, isSkipped?: boolean): void => {
    hasLogged = true;
    stage.log(sentence, isSkipped);
  };
  const run = scenarioRunOf({ ...stage, log }, aim);
  const request = await run.next(scenario.apis, aim.timeoutMs ?? DEFAULT_TIMEOUT_MS);
  if (request !== null) await scenario.play(run, request);
  return hasLogged;
}

/** Builds the steps of a scenario from the operations of a session. */
export function scenarioRunOf(stage: Stage, aim: ScenarioAim): ScenarioRun {
  const { topic, group, seed = 1, outageMs = DEFAULT_OUTAGE_MS } = aim;
  const { session, log } = stage;
  const random = new SeededRandom(seed);
  const startMs = clock.nowMs();
  return {
    outageMs,
    log: (sentence) => log(sentence),
    skip: (sentence) => log(sentence, true),
    feed: stage.application?.feed ?? null,
    overview: () => session.overview(),
    choose: (bound) => randomBelow(random, bound),
    elapsedMs: () => clock.nowMs() - startMs,
    wait: (durationMs) => delay(clock, durationMs),
    isCancelled: () => session.isCancelled(),
    nodeIds: () => session.nodeIds(),
    next: (apis, timeoutMs, only) => session.next({ apis, topic, group, timeoutMs, ...only }),
    release: (request) => session.release(request),
    async failRequest(request, action, options) {
      await stage.beforePhase?.("recovery");
      await session.failRequest(request, action, options);
    },
    async inject(fault) {
      await stage.beforePhase?.("recovery");
      await session.inject(fault);
    },
    async failRequestsFor(durationMs, faults) {
      await stage.beforePhase?.("recovery");
      await session.failRequestsFor(durationMs, faults);
    },
    async moveLeaders(leaders) {
      await stage.beforePhase?.("recovery");
      await session.moveLeaders(leaders);
    },
    partitions: () => session.partitions(),
    lagMetadata: (nodeIds) => session.lagMetadata(nodeIds),
    waitUntilHealthy: () => session.waitUntilHealthy(),
    allowTrafficUntilServed: (request) => session.releaseAll(request),
    async allowTraffic(durationMs = 0) {
      await session.releaseAll(null);
      await delay(clock, durationMs);
    },
    async allowTrafficUntilDiskFails() {
      await session.releaseAll(null);
      await session.waitForDiskFault();
    },
    timeOutTransaction: (request) => timeOutTransaction(stage, request),
    absenceMs: (apis) => session.absenceMs(apis),
    crashApplication: (request, action) => crashApplication(stage, request, action),
    restartApplication: (request) => restartApplication(stage, request),
    scaleApplication: (request) => scaleApplication(stage, request),
    freezeApplication: (request) => freezeApplication(stage, request),
    async waitForFailover(request) {
      await waitForFailover(stage, request);
    },
    waitForClientFailover: (request) => waitForClientFailover(stage, request),
  };
}

async function timeOutTransaction(stage: Stage, request: HeldRequest): Promise<boolean> {
  const isAborted = await stage.session.expire("expire-transaction", request);
  // The request is still held, so its sender has not begun to recover.
  if (isAborted) await stage.beforePhase?.("recovery");
  return isAborted;
}

/** Resolves with whether the partition has got another leader. */
async function waitForFailover({ session, log }: Stage, request: HeldRequest): Promise<boolean> {
  if (request.replicas.length === 1) return false;
  const successor = await session.waitForFailover(request);
  const subject = successor === null ? "No other node" : `Node ${successor}`;
  log(`${subject} became the leader of ${request.topic}-${request.partition}.`);
  return successor !== null;
}

async function waitForClientFailover(stage: Stage, request: HeldRequest): Promise<void> {
  const { session, application, log } = stage;
  await session.releaseAll(null);
  if (!(await waitForFailover(stage, request))) return;
  // An application that needs an offline partition is not to blame for waiting.
  if ((await session.partitions()).some(({ leader }) => leader === null)) return;
  if (application?.waitUntilServed === undefined)
    return session.failRequestsFor(UNWATCHED_DOWNTIME_MS, []);
  const isServed = await application.waitUntilServed(request);
  if (!isServed && (await session.isCancelled())) return;
  log(
    `${isServed ? "The application's" : "No"} ${request.api} request reached the successor while node ${request.leader} was down.`,
  );
}

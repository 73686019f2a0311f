import { must } from "../base/assert.ts";
import { SystemClock } from "../base/clock.ts";
import { ignore } from "../base/ignore.ts";
import type { ApplicationControl } from "./model/application.ts";
import { playFaultSteps, TRIGGER_TIMEOUT_MS, waitForTrigger } from "./fault-steps.ts";
import type { FaultStep, Phase, Trigger } from "./model/plan.ts";
import { isRequestFault } from "./table.ts";
import type {
  HeldCall,
  HeldRequest,
  RequestQuery,
  Target,
  TargetSession,
} from "./model/fault-target.ts";

/** How often the wait for a request checks whether its time is up, which the previous step decides. */
const POLL_MS = 200;

const clock = new SystemClock();

export interface OverlapDependencies {
  readonly target: Target;
  readonly application: ApplicationControl | null;
  readonly log: (sentence: string) => void;
  /** Called at once if a step fails, while the previous step may still be playing. */
  readonly onFailure: () => void;
}

/**
 * Plays fault steps whose first trigger has `during`, in a session beside that of the previous step.
 *
 * Closing a session restores the whole cluster. So that neither step ends the other's fault early, a fault that
 * is not on a request is never injected while the previous session closes, and delays the close if it comes first.
 */
export class Overlap {
  readonly #dependencies: OverlapDependencies;
  readonly #steps: readonly FaultStep[];
  readonly #first: FaultStep;
  readonly #trigger: Trigger;
  /** Null until the trigger's phase begins. */
  #opening: Promise<TargetSession> | null = null;
  /** Resolves with whether every trigger's request has arrived. */
  #playing = Promise.resolve(false);
  #deadlineMs = Infinity;
  #closingPrevious: Promise<void> | null = null;
  #delaysClosing = false;

  constructor(dependencies: OverlapDependencies, steps: readonly FaultStep[]) {
    this.#dependencies = dependencies;
    this.#steps = steps;
    this.#first = must(steps[0], "an overlap has a step");
    this.#trigger = must(this.#first.trigger, "an overlapping step has a trigger");
  }

  /** The `StepContext.beforePhase` of the previous step. Resolves when the requests are held, if this is their phase. */
  readonly beforePhase = async (phase: Phase, instance?: string): Promise<void> => {
    const { operation, during } = this.#trigger;
    // The process that was shutting down has exited.
    if (phase === "startup" && during === "shutdown") this.#deadlineMs = -Infinity;
    if (phase !== during) return;
    if (this.#opening === null) {
      this.#opening = this.#dependencies.target.open({
        scenario: null,
        apis: [operation],
        overlaps: true,
      });
      this.#playing = this.#opening.then((session) => this.#play(session, instance));
      this.#playing.catch(this.#dependencies.onFailure);
    }
    await this.#opening;
  };

  /**
   * Closes the session of the previous step, which has ended, and lets these steps finish. Resolves with whether
   * every trigger's request has arrived. Call `close` afterwards, even if it rejects.
   */
  async finishAfter(previous: TargetSession): Promise<boolean> {
    try {
      try {
        await previous.releaseAll(null);
        if (this.#delaysClosing) await this.#playing.catch(ignore);
      } finally {
        await (this.#closingPrevious = previous.close());
      }
    } catch (error) {
      this.#dependencies.onFailure();
      await this.#playing.catch(ignore);
      throw error;
    }
    const timeoutMs = this.#trigger.timeoutMs ?? TRIGGER_TIMEOUT_MS;
    this.#deadlineMs = Math.min(this.#deadlineMs, clock.nowMs() + timeoutMs);
    return this.#playing;
  }

  async close(): Promise<void> {
    await (await this.#opening)?.close();
  }

  async #play(session: TargetSession, instance: string | undefined): Promise<boolean> {
    const { application, log } = this.#dependencies;
    try {
      const request = await waitForTrigger(this.#first, {
        next: (query) => this.#next(session, query, instance),
        release: (each) => session.release(each),
      });
      if (request === null) return false;
      if (!this.#steps.every(({ fault }) => isRequestFault(fault))) {
        this.#delaysClosing = true;
        await this.#closingPrevious;
      }
      return await playFaultSteps(this.#steps, { session, application, log }, request);
    } finally {
      // The previous step may be waiting for a request that this session holds.
      await session.releaseAll(null);
    }
  }

  async #next(
    session: TargetSession,
    query: RequestQuery,
    instance: string | undefined,
  ): Promise<HeldRequest | null> {
    while (clock.nowMs() < this.#deadlineMs && !(await session.isCancelled())) {
      const request = await session.next({ ...query, timeoutMs: POLL_MS });
      if (request === null) continue;
      if (await this.#isFrom(instance, request)) return request;
      await session.release(request);
    }
    return null;
  }

  /** Whether the process that stops or starts has sent a request. During a recovery, any sender will do. */
  async #isFrom(instance: string | undefined, { clientPort }: HeldCall): Promise<boolean> {
    if (instance === undefined) return true;
    const sender = await this.#dependencies.application?.instanceAt(clientPort);
    // An instance no longer counts as running once it has got its signal.
    const name = sender?.name ?? (this.#trigger.during === "shutdown" ? instance : null);
    return name === instance && this.#deadlineMs !== -Infinity;
  }
}

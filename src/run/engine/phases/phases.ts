import { SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { errorBodyOf } from "../../../client/errors.ts";
import type { RunPhase } from "../../../audit/report/model/reporter.ts";
import { formatSeconds } from "../../../audit/report/text/values.ts";
import { isCancellation } from "../../../faults/cancellation.ts";
import type { RunConfig } from "../config/config.ts";
import type { DeliveryTracker } from "../../application/delivery/tracker.ts";
import type { Application } from "../../application/processes/application.ts";
import type { SetupRun } from "../../application/processes/setup.ts";
import { waitForCheck } from "./check.ts";
import type { FaultPhase } from "./faults.ts";
import { type Lifetime, lifetimeOf } from "./lifetime.ts";
import type { LiveState } from "./monitor.ts";
import type { Recovery } from "./recovery.ts";

const GOAL_WORDS = {
  recovery: "the application to work again",
  input: "the application to get past that input",
  failover: "a request to the new leader",
  "catch-up": "all input so far",
  idle: "the last input before a silence",
  check: "--check to pass",
};

const clock = new SystemClock();

export interface PhaseDependencies {
  readonly application: Application;
  readonly tracker: DeliveryTracker;
  readonly state: LiveState;
  readonly faults: FaultPhase;
  readonly recovery: Recovery;
  /** Runs the option `setup`, and resolves with whether it has succeeded. */
  readonly setUp: (run: SetupRun) => Promise<boolean>;
  readonly enter: (phase: RunPhase) => void;
  readonly notify: (sentence: string) => void;
}

/** Takes an application through the baseline, the faults and the recovery. It leaves the application running. */
export class Phases {
  /** The words after "waiting for" in the progress line while the application starts. Null once the baseline is over. */
  #subject: string | null = "the application to start";
  readonly #dependencies: PhaseDependencies;
  readonly #config: RunConfig;
  readonly #lifetime: Lifetime;

  constructor(dependencies: PhaseDependencies, config: RunConfig) {
    this.#dependencies = dependencies;
    this.#config = config;
    this.#lifetime = lifetimeOf(dependencies, config);
  }

  /** The words after "waiting for" in the progress line, such as "all input so far (12 s left)". Null if the run is not waiting. */
  get waitingFor(): string | null {
    const { recovery, state } = this.#dependencies;
    const { wait, goalName, cutOffMs } = recovery.liveness;
    if (wait === null) return this.#subject;
    const subject = goalName === "end" ? this.#lifetime.end : GOAL_WORDS[goalName];
    const leftMs = Math.min(wait.deadlineMs, cutOffMs) - state.nowMs;
    return `${subject} (${formatSeconds(Math.max(0, leftMs))} left)`;
  }

  /** Runs all phases. Resolves when they are over, or soon after `interrupted` aborts. All faults have been undone by then. */
  async run(interrupted: AbortSignal): Promise<void> {
    const { application, tracker, state, faults, recovery, enter } = this.#dependencies;
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, interrupted]);
    void application.exited.then(() => ended.abort());
    // Stop the feed together with the faults: a scenario that is waiting for an input or its output returns only when the
    // feed stops.
    const stop = () => Promise.all([faults.stop(), tracker.stopFeed()]);
    signal.addEventListener("abort", () => void stop().catch(ignore));
    // Without a time limit, a signal is the regular end. The run can then pass, so its last step must be whole.
    if (this.#config.durationMs !== Infinity)
      interrupted.addEventListener("abort", () => void faults.abort().catch(ignore));
    enter("baseline");
    try {
      try {
        if (!(await this.#start(signal).finally(() => (this.#subject = null)))) return;
        do await this.#injectFaults(signal);
        while (!signal.aborted && (await this.#waitForEnd(signal)));
        if (recovery.liveness.hasRecovered || recovery.hasGivenUp) await this.#waitForCheck(signal);
      } finally {
        await faults.stop();
      }
    } catch (error) {
      if (!interrupted.aborted || !isCancellation(error))
        state.append({ kind: "engine-error", error: errorBodyOf(error).message });
    } finally {
      // Abort any wait that is still in progress, so that its timer does not keep the process alive.
      ended.abort();
      const cause = interrupted.aborted ? "interruption" : this.#config.bails ? "bail" : "other";
      state.append({ kind: "plan-end", upcoming: faults.upcoming, cause });
    }
  }

  /** Starts the application, and resolves with whether the faults can begin. */
  async #start(signal: AbortSignal): Promise<boolean> {
    const { application, state, faults, setUp } = this.#dependencies;
    const config = this.#config;
    await this.#lifetime.prepare();
    const onWait = (subject: string): void => void (this.#subject = subject);
    let deadlineMs = clock.wallMs() + config.startTimeoutMs;
    // The callback below assigns this variable. The cast keeps the compiler from narrowing its type to `true`.
    let isSetUp = true as boolean;
    const problem = await application.start(config.startTimeoutMs, signal, async () => {
      const readyMs = clock.wallMs();
      isSetUp = await setUp({ signal, onWait, isUnderFaults: faults.isArmed });
      // The setup does not count against the start timeout. An application may have no work until then, like a Connect
      // worker without a connector.
      deadlineMs += clock.wallMs() - readyMs;
      return isSetUp;
    });
    if (!isSetUp) return false;
    if (problem !== null) {
      state.append({ kind: "not-ready", problem });
      return false;
    }
    const works = await this.#lifetime.waitForWork({ deadlineMs, signal, onWait });
    return works && (await this.#waitForCheck(signal));
  }

  async #waitForCheck(signal: AbortSignal): Promise<boolean> {
    return signal.aborted || (await waitForCheck(this.#dependencies, signal));
  }

  async #injectFaults(signal: AbortSignal): Promise<void> {
    const { application, faults, recovery, enter } = this.#dependencies;
    enter("faults");
    application.isUnderFaults = true;
    try {
      await faults.play(signal);
    } finally {
      // After an invalid or unusual input, the application may keep crashing until the run stops it. Go on treating its
      // exits as the effect of a fault, so that the last wait can report it as blocked.
      application.isUnderFaults = recovery.liveness.deliveries.irregular.all.length > 0;
    }
  }

  /**
   * Stops the input, and waits for the application to finish its work. Resolves with true if the run must return to the
   * faults, because the application has meanwhile sent requests for which further steps were planned.
   */
  async #waitForEnd(signal: AbortSignal): Promise<boolean> {
    const { application, tracker, faults, recovery, enter } = this.#dependencies;
    const isCalledOff = (): boolean => this.#lifetime.canResumeFaults && faults.hasMore;
    enter("recovery");
    application.stopRepeating();
    await Promise.all([tracker.stopFeed(), application.stopDrivers()]);
    const warning = this.#lifetime.warnOfLateEnd?.();
    await recovery.waitFor("end", signal, { isCalledOff }).finally(() => warning?.cancel());
    return isCalledOff() && !signal.aborted;
  }
}

import { SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { errorBodyOf } from "../../../client/errors.ts";
import type { RunPhase } from "../../report/reporter.ts";
import { formatSeconds } from "../../report/text.ts";
import type { RunConfig } from "../config.ts";
import type { DeliveryTracker } from "../../application/delivery/tracker.ts";
import type { Application } from "../../application/processes/application.ts";
import type { SetupRun } from "../../application/processes/setup.ts";
import { waitForCheck } from "./check.ts";
import type { FaultPhase } from "./faults.ts";
import { type Lifetime, lifetimeOf } from "./lifetime.ts";
import type { LiveState } from "./monitor.ts";
import type { Recovery } from "./recovery.ts";

const clock = new SystemClock();

export interface PhaseDependencies {
  readonly application: Application;
  readonly tracker: DeliveryTracker;
  readonly state: LiveState;
  readonly faults: FaultPhase;
  readonly recovery: Recovery;
  /** Runs the option `setup`, and resolves with whether it has succeeded. */
  readonly setUp: (run: SetupRun) => Promise<boolean>;
  /** Resolves with the reasons why the cluster is not healthy. */
  readonly clusterProblems: () => Promise<readonly string[]>;
  readonly enter: (phase: RunPhase) => void;
  readonly notify: (sentence: string) => void;
}

/** Takes an application through the baseline, the faults and the recovery. It leaves the application running. */
export class Phases {
  #subject = "the application to start";
  readonly #dependencies: PhaseDependencies;
  readonly #config: RunConfig;
  readonly #lifetime: Lifetime;

  constructor(dependencies: PhaseDependencies, config: RunConfig) {
    this.#dependencies = dependencies;
    this.#config = config;
    this.#lifetime = lifetimeOf(dependencies, config);
  }

  /** The event for which the baseline or the recovery is waiting, or last waited. */
  get waitingFor(): string {
    const { leftMs } = this.#dependencies.recovery;
    return this.#subject + (leftMs === undefined ? "" : ` (${formatSeconds(leftMs)} left)`);
  }

  /** Resolves with a healthy cluster, at the end of the phases or soon after `interrupted` aborts. */
  async run(interrupted: AbortSignal): Promise<void> {
    const { application, tracker, state, faults, recovery, enter } = this.#dependencies;
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, interrupted]);
    void application.exited.then(() => ended.abort());
    // A scenario that waits for its input or for the output ends with the feed.
    const stop = () => Promise.all([faults.stop(), tracker.stopFeed()]);
    signal.addEventListener("abort", () => void stop().catch(ignore));
    enter("baseline");
    try {
      try {
        if (!(await this.#start(signal))) return;
        do await this.#injectFaults(signal);
        while (!signal.aborted && (await this.#waitForEnd(signal)));
        if (recovery.hasRecovered || recovery.hasGivenUp) await this.#waitForCheck(signal);
      } finally {
        await faults.stop();
      }
    } catch (error) {
      state.append({ kind: "engine-error", error: errorBodyOf(error).message });
    } finally {
      // This ends the waits that are left, and with them their timers.
      ended.abort();
    }
  }

  /** Starts the application, and resolves with whether the faults can begin. */
  async #start(signal: AbortSignal): Promise<boolean> {
    const { application, state, faults, setUp } = this.#dependencies;
    const config = this.#config;
    await this.#lifetime.prepare();
    const onWait = (subject: string): void => void (this.#subject = subject);
    let [deadlineMs, isSetUp] = [clock.wallMs() + config.startTimeoutMs, true];
    const problem = await application.start(config.startTimeoutMs, signal, async () => {
      const readyMs = clock.wallMs();
      isSetUp = await setUp({ signal, onWait, isUnderFaults: faults.isArmed });
      // An application may have no work before it is set up, as a Connect worker without a connector.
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
    if (signal.aborted) return true;
    if (this.#dependencies.tracker.check !== undefined) this.#subject = "--check to pass";
    return await waitForCheck(this.#dependencies, signal);
  }

  async #injectFaults(signal: AbortSignal): Promise<void> {
    const { application, faults, recovery, enter } = this.#dependencies;
    enter("faults");
    application.isUnderFaults = true;
    try {
      await faults.play(signal);
    } finally {
      // Rule `blocked` decides about the exits at an invalid input, which may go on until the application is stopped.
      application.isUnderFaults = recovery.mayBeBlocked;
    }
  }

  /**
   * Stops the input, and lets the application finish. Resolves with whether the faults go on: after a stall that has
   * ended meanwhile (rule `slow-is-not-stalled`), or if new traffic calls for more.
   */
  async #waitForEnd(signal: AbortSignal): Promise<boolean> {
    const { application, tracker, state, faults, recovery, enter } = this.#dependencies;
    const wasStalled = recovery.isStalled;
    const hasMore = (): boolean => (wasStalled ? recovery.hasRecovered : faults.hasMore);
    this.#subject = this.#lifetime.end;
    enter("recovery");
    application.stopRepeating();
    // Further faults would need the input again, and neither a feed nor a driver can start twice.
    if (wasStalled) tracker.pauseFeed(true);
    else await Promise.all([tracker.stopFeed(), application.stopDrivers()]);
    const warning = this.#lifetime.warnOfLateEnd?.();
    const hasRunOut = await recovery.waitForEnd(hasMore, signal).finally(() => warning?.cancel());
    if (hasMore()) {
      tracker.pauseFeed(false);
      return !signal.aborted;
    }
    // The application is not to blame for a lack of progress if a node has failed by itself.
    if (hasRunOut)
      state.append({
        kind: "cluster-health",
        problems: await this.#dependencies.clusterProblems(),
      });
    return false;
  }
}

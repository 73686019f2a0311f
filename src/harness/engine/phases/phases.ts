import type { Observations, Stall } from "../../timeline/observations.ts";
import type { Doubt } from "../../checks/types.ts";
import { SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { errorBodyOf } from "../../../client/errors.ts";
import type { RunPhase } from "../../report/reporter.ts";
import { formatSeconds } from "../../report/text.ts";
import type { RunConfig } from "../config.ts";
import type { DeliveryTracker } from "../../application/delivery/tracker.ts";
import type { Application } from "../../application/processes/application.ts";
import { waitForBaseline } from "./baseline.ts";
import type { FaultPhase } from "./faults.ts";
import type { LiveState } from "./monitor.ts";
import type { Recovery, Setback } from "./recovery.ts";

/** How long a command may run on after the last fault before a notice says why the run is waiting. */
const NOTICE_DELAY_MS = 5_000;

const clock = new SystemClock();

export interface PhaseDependencies {
  readonly application: Application;
  readonly tracker: DeliveryTracker;
  readonly state: LiveState;
  readonly faults: FaultPhase;
  readonly recovery: Recovery;
  /** Resolves with the reasons why the cluster is not healthy. */
  readonly clusterProblems: () => Promise<readonly string[]>;
  readonly enter: (phase: RunPhase) => void;
  readonly notify: (sentence: string) => void;
}

/** Takes an application through the baseline, the faults and the recovery. It leaves the application running. */
export class Phases implements Pick<Observations, "stalls" | "doubts" | "hasRecoveryEnded"> {
  readonly stalls: Stall[] = [];
  readonly doubts: Doubt[] = [];
  /** The reasons why the run broke. */
  readonly failures: string[] = [];
  hasRecoveryEnded = false;
  /** Whether the faults ran their course, so that one that has not hit was not merely left out. */
  hasTriedAllFaults = false;
  /** The event for which the baseline or the recovery is waiting, or last waited. */
  waitingFor = "the application to start";
  readonly #dependencies: PhaseDependencies;
  readonly #config: RunConfig;

  constructor(dependencies: PhaseDependencies, config: RunConfig) {
    this.#dependencies = dependencies;
    this.#config = config;
  }

  /** Resolves with a healthy cluster, at the end of the phases or soon after `interrupted` aborts. */
  async run(interrupted: AbortSignal): Promise<void> {
    const { application, faults, enter } = this.#dependencies;
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, interrupted]);
    void application.exited.then(() => ended.abort());
    signal.addEventListener("abort", () => void faults.stop().catch(ignore));
    enter("baseline");
    try {
      try {
        await (this.#config.isService ? this.#runService(signal) : this.#runCommand(signal));
      } finally {
        await faults.stop();
      }
      // A command that has ended by itself has had all the time that it wanted.
      if (!this.#config.isService)
        this.hasRecoveryEnded = ended.signal.aborted && !interrupted.aborted;
    } catch (error) {
      this.failures.push(`The faults could not be completed. ${errorBodyOf(error).message}`);
    } finally {
      // This ends the waits that are left, and with them their timers.
      ended.abort();
    }
  }

  async #runService(signal: AbortSignal): Promise<void> {
    const { application, tracker, state, faults } = this.#dependencies;
    const config = this.#config;
    await faults.arm();
    const deadlineMs = clock.wallMs() + config.startTimeoutMs;
    const problem = await application.start(config.startTimeoutMs, signal);
    if (problem !== null) return void this.failures.push(problem);
    // A fault at the first start may delay a consumer's position. Input must not begin before it has one.
    const faultMs = await faults.waitForArmedSteps();
    const onWait = (subject: string): void => void (this.waitingFor = subject);
    const doubt = await waitForBaseline({
      state,
      tracker,
      config,
      deadlineMs: deadlineMs + faultMs,
      signal,
      onWait,
    });
    if (doubt !== null) return void this.doubts.push(doubt);
    if (!state.traffic.isActive) return;
    const setback = await this.#injectFaults(signal);
    this.hasTriedAllFaults = setback === null && !signal.aborted;
    if (!signal.aborted) await this.#recover(signal, setback);
  }

  /** `earlier` is the setback that has ended the faults, if any. */
  async #recover(signal: AbortSignal, earlier: Setback | null): Promise<void> {
    const { application, tracker, recovery, enter } = this.#dependencies;
    this.waitingFor = `the last records, until ${formatSeconds(recovery.timeoutMs)} pass without progress`;
    enter("recovery");
    await Promise.all([tracker.stopFeed(), application.stopDrivers()]);
    const setback = await recovery.waitUntilDrained(signal, earlier);
    if (setback !== null && !(await this.#isClusterHealthy())) return;
    this.stalls.push(...(setback?.stalls ?? []));
    this.doubts.push(...(setback?.doubts ?? []));
    this.hasRecoveryEnded = setback?.isSinkUnreadable !== true && !signal.aborted;
  }

  /** The application is not to blame for a lack of progress if a node has failed by itself. */
  async #isClusterHealthy(): Promise<boolean> {
    const problems = await this.#dependencies.clusterProblems();
    if (problems.length === 0) return true;
    this.doubts.push({
      reason: `The application did not recover, but the cluster was not healthy either. ${problems.join(" ")}`,
      remedy: "Run it again. If that recurs, keep the nodes' logs with --data-dir.",
    });
    return false;
  }

  async #runCommand(signal: AbortSignal): Promise<void> {
    const { application, faults } = this.#dependencies;
    const { startTimeoutMs } = this.#config;
    await faults.arm();
    await application.start(startTimeoutMs, signal);
    this.waitingFor = "the command to produce or fetch";
    await faults.waitForFirstRequest(clock.wallMs() + startTimeoutMs, signal);
    this.hasTriedAllFaults = true;
    do await this.#injectFaults(signal);
    while (await this.#waitForCommand(signal));
  }

  /** Lets a command run on after the faults. Resolves with true if its new traffic calls for more of them. */
  async #waitForCommand(signal: AbortSignal): Promise<boolean> {
    const { application, faults, state, enter, notify } = this.#dependencies;
    const { commandTimeoutMs } = this.#config;
    const [limit, startMs] = [formatSeconds(commandTimeoutMs), clock.wallMs()];
    const isStillRunningAfter = async (durationMs: number): Promise<boolean> =>
      (await state.until((nowMs) => faults.hasMore || nowMs > startMs + durationMs, signal)) &&
      !faults.hasMore;
    this.waitingFor = "the command to exit";
    if (!signal.aborted) enter("recovery");
    application.stopRepeating();
    const isRepeated = this.#config.options.repeat === true;
    if (!isRepeated && (await isStillRunningAfter(Math.min(NOTICE_DELAY_MS, commandTimeoutMs)))) {
      notify(
        `The faults are over, and the command may run on for ${limit} (--timeout). If it never ends by itself, pass --service.`,
      );
    }
    if (await isStillRunningAfter(commandTimeoutMs)) {
      this.doubts.push({
        reason: `The command was cut off: it had not ended ${limit} after the last fault.`,
        remedy:
          "Pass --service if it runs until it is stopped, or raise --timeout to let it finish.",
      });
    }
    return faults.hasMore && !signal.aborted;
  }

  async #injectFaults(signal: AbortSignal): Promise<Setback | null> {
    const { application, faults, enter } = this.#dependencies;
    enter("faults");
    application.isUnderFaults = true;
    try {
      return await faults.play(signal);
    } finally {
      application.isUnderFaults = false;
    }
  }
}

// The start and the end of a trial. Between them, the phases treat a service and a command alike.
import { SystemClock, type Timer } from "../../../base/clock.ts";
import { TIMES } from "../../../audit/checks/common/times.ts";
import { isFaultStep } from "../../../faults/model/plan.ts";
import type { TargetSession } from "../../../faults/model/fault-target.ts";
import { countOf } from "../../../audit/report/text/grammar.ts";
import { formatSeconds } from "../../../audit/report/text/values.ts";
import type { RunConfig } from "../config/config.ts";
import type { Point } from "../strategies/strategy.ts";
import { type BaselineDependencies, waitForBaseline } from "./baseline.ts";
import type { FaultPhase } from "./faults.ts";
import type { LiveState } from "./monitor.ts";

const FIRST_WRITE_POLL_MS = 200;
/** How long a command may run on after the last fault before a warning says why the run is waiting. */
const WARNING_DELAY_MS = 5_000;

const clock = new SystemClock();

export interface Lifetime {
  /** Runs before the application starts. */
  prepare(): Promise<void>;
  /** Runs when the application is ready, and resolves with whether the faults can begin. */
  waitForWork(
    wait: Pick<BaselineDependencies, "deadlineMs" | "signal" | "onWait">,
  ): Promise<boolean>;
  /** The words that complete "waiting for" after the last fault. */
  readonly end: string;
  /** Whether new traffic during that wait gets faults too. The input of a service cannot start twice. */
  readonly canResumeFaults: boolean;
  /** Schedules a warning for the case that the end takes long. */
  warnOfLateEnd?(): Timer | undefined;
}

interface LifetimeDependencies extends Pick<BaselineDependencies, "tracker"> {
  readonly state: LiveState;
  readonly faults: FaultPhase;
  readonly notify: (sentence: string) => void;
}

export function lifetimeOf(dependencies: LifetimeDependencies, config: RunConfig): Lifetime {
  return config.situation.isService ? service(dependencies) : command(dependencies, config);
}

/** A service runs until it is stopped, so it first shows in a baseline that it works without faults. */
function service({ state, tracker, faults, notify }: LifetimeDependencies): Lifetime {
  const onSlowFlush = (flushMs: number): void => {
    const stepCount = faults.upcoming.length;
    if (stepCount > 0) notify(describeSlowFlush(flushMs, stepCount));
  };
  return {
    prepare: () => faults.arm(isAtStartup),
    async waitForWork(wait) {
      // The time that a fault at the first start takes is not the application's.
      const leftMs = wait.deadlineMs - state.nowMs;
      await faults.waitForArmedSteps();
      const deadlineMs = state.nowMs + leftMs;
      return await waitForBaseline({ ...wait, state, tracker, deadlineMs, onSlowFlush });
    },
    end: "the last records",
    canResumeFaults: false,
  };
}

/** A command may end at any time, so it gets no baseline: its first write meets a fault. */
function command(
  { state, faults, notify }: LifetimeDependencies,
  { commandTimeoutMs, application }: RunConfig,
): Lifetime {
  let writes: Pick<TargetSession, "next"> | undefined;
  const isConsumer = (): boolean =>
    state.nowMs > Math.min(...state.traffic.firstFetchesMs.values()) + TIMES.minSampleMs;
  return {
    async prepare() {
      await faults.arm(() => true);
      // The strategy may have to see a write before it has a point for it.
      if (!faults.isArmed && faults.names.length > 0) writes = await faults.holdWrites();
    },
    async waitForWork({ deadlineMs, signal, onWait }) {
      onWait("the command to produce or fetch");
      if (writes === undefined) return true;
      while (!signal.aborted && !isConsumer() && state.nowMs < deadlineMs) {
        const write = await writes.next({ apis: ["Produce"], timeoutMs: FIRST_WRITE_POLL_MS });
        if (write === null) continue;
        state.append({ kind: "write-held", topic: write.topic, isAcksAll: write.isAcksAll });
        break;
      }
      return true;
    },
    end: "the command to exit",
    canResumeFaults: true,
    // A service that is not described as one looks like a run that hangs.
    warnOfLateEnd() {
      if (application.repeats) return undefined;
      const sentence = `The faults are over, and the command may run on for ${formatSeconds(commandTimeoutMs)} (--timeout). If it never ends by itself, pass --service.`;
      return clock.after(Math.min(WARNING_DELAY_MS, commandTimeoutMs), () => notify(sentence));
    },
  };
}

/** A step waits for one flush to aim at, and for another that shows the recovery. */
function describeSlowFlush(flushMs: number, stepCount: number): string {
  const minutes = Math.ceil((stepCount * 2 * flushMs) / 60_000);
  return (
    `The application held its output for ${formatSeconds(flushMs)}, as if it wrote in batches. ` +
    `Each step waits for up to two batches, so expect about ${minutes} min for ${countOf(stepCount, "step")}. ` +
    "To finish sooner, configure a flush interval of a second or less for this test."
  );
}

function isAtStartup({ steps: [first] }: Point): boolean {
  return first !== undefined && isFaultStep(first) && first.trigger?.during === "startup";
}

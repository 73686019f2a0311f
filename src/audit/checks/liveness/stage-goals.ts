// The goals of the waits for all work so far, as at the end of a stage (a group of steps) or of the run.
import { type CheckResult, hasAnswered } from "../inputs/aggregate.ts";
import { TIMES } from "../common/times.ts";
import { Backlog } from "./backlog.ts";
import { labelInputs, labelStoppedGroups, noProgress } from "./labels.ts";
import type { Goal } from "./wait.ts";
import type { Work } from "./work.ts";

/** The max number of changes in the `--check` command's output that count as progress. Output with a timestamp changes forever. */
const MAX_CHANGE_COUNT = 200;

/** The status of a timeout that reports nothing itself, because the final result of the `--check` command decides. */
const LEFT_TO_CHECK = { state: "overdue", stalls: [] } as const;

/**
 * The goal that all required input from before the wait has arrived. `hasHadTime` exempts input that has already timed out.
 * `isDueAtStop` selects the input that the application may hold until it is stopped. Once only such input is left, the wait
 * lasts only while output keeps arriving.
 */
export function allInput(
  work: Work,
  beginMs: number,
  hasHadTime: (input: number) => boolean,
  isDueAtStop?: (input: number) => boolean,
): Goal {
  const backlog = new Backlog(work, beginMs);
  const awaited = (): number[] =>
    work.deliveries
      .pendingInputs()
      .filter((input) => input < backlog.firstNewInput && !hasHadTime(input));
  return {
    awaited,
    get timeoutMs() {
      const gapMs = Math.max(TIMES.maxOutputGapMs, 2 * work.baselineLatencyMs);
      return isDueAtStop && awaited().every(isDueAtStop)
        ? Math.min(gapMs, work.timeoutMs)
        : undefined;
    },
    get isMet() {
      return awaited().length === 0;
    },
    read: (event) => backlog.read(event),
    label: (silence) =>
      labelInputs(work, silence, {
        inputs: awaited(),
        groups: backlog.laggingGroups,
        isStuck: false,
      }),
  };
}

/** The goal that the groups have committed all records from before the wait. A run without a sink cannot wait for arrivals. */
export function allCommits(work: Work, beginMs: number): Goal {
  const backlog = new Backlog(work, beginMs);
  return {
    get isMet() {
      return backlog.laggingGroups.length === 0;
    },
    read: (event) => backlog.read(event),
    label: (silence) =>
      labelStoppedGroups(work, silence, backlog.laggingGroups) ??
      (work.aggregate.isChecked ? LEFT_TO_CHECK : noProgress(work, silence)),
  };
}

/** The goal that the `--check` command exits with 0. Output that the command has not printed before counts as progress. */
export function passingCheck(work: Work, beginMs: number): Goal {
  const { aggregate, run } = work;
  const backlog = new Backlog(work, beginMs);
  let last: CheckResult | null = null;
  return {
    // Until the check has passed once, the application may still be starting, so allow at least the start timeout.
    timeoutMs: aggregate.hasPassed ? undefined : Math.max(run.startTimeoutMs, work.timeoutMs),
    get isMet() {
      return last?.code === 0;
    },
    /**
     * The start of the command's last execution, which cannot have seen later output. If the command has never passed and
     * could not even be executed, this is Infinity, which ends the wait at once.
     */
    get observedMs() {
      if (last === null) return beginMs;
      return aggregate.hasPassed || hasAnswered(last) ? last.startMs : Infinity;
    },
    read(event) {
      if (event.kind !== "check-result") return backlog.read(event);
      last = event;
      return aggregate.hasChanged && aggregate.changeCount <= MAX_CHANGE_COUNT;
    },
    label: () => LEFT_TO_CHECK,
  };
}

/** The goal that an application that is a command (not a service) exits. No event restarts this timeout. */
export function commandExit({ run }: Work, hasExited: () => boolean): Goal {
  const timeoutMs = run.commandTimeoutMs;
  return {
    timeoutMs,
    get isMet() {
      return hasExited();
    },
    read: () => false,
    label: () => ({ state: "unknown", doubt: { code: "command-cut-off", timeoutMs } }),
  };
}

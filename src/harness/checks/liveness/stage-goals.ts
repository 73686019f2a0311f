// The goals at the end of a stage.
import { type CheckResult, hasAnswered } from "../aggregate.ts";
import { Backlog } from "./backlog.ts";
import { labelInputs, labelStoppedGroups, noProgress } from "./labels.ts";
import type { Goal } from "./wait.ts";
import type { Work } from "./work.ts";

/** The changes of a check's lines that are progress. Lines with a timestamp would change for ever. */
const MAX_CHANGE_COUNT = 200;

/** The output is incomplete, and the option `check` decides what that means. */
const LEFT_TO_CHECK = { state: "overdue", stalls: [] } as const;

/** All required input so far has arrived, except that which `hasHadTime` in an earlier wait. */
export function allInput(
  work: Work,
  beginMs: number,
  hasHadTime: (input: number) => boolean,
): Goal {
  const backlog = new Backlog(work, beginMs);
  const awaited = (): number[] =>
    work.deliveries
      .pendingInputs()
      .filter((input) => input < backlog.firstNewInput && !hasHadTime(input));
  return {
    awaited,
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

/** The groups have committed all records so far. Without a sink, that stands in for their arrival. */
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

/** The command of the option `check` passes. Lines that it has not printed before are progress. */
export function passingCheck(work: Work, beginMs: number): Goal {
  const { aggregate, run } = work;
  const backlog = new Backlog(work, beginMs);
  let last: CheckResult | null = null;
  return {
    // The first output belongs to the application's start.
    timeoutMs: aggregate.hasPassed ? undefined : Math.max(run.startTimeoutMs, work.timeoutMs),
    get isMet() {
      return last?.code === 0;
    },
    /** The command has seen only what was there when it began. If it cannot even run in the baseline, it never will. */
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

/** An application that is a command has exited. Nothing else is progress. */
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

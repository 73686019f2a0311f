import type { CheckResultEvent, RunEvent } from "../../../timeline/run-events.ts";
import type { Coded } from "../results/cause.ts";
import { withoutNodeWarnings } from "../processes/node-warnings.ts";

/** The lowest exit code with which a shell reports that it could not start a program, or that a signal killed it. */
const FIRST_SHELL_CODE = 126;

/** A result of the command, with the time at which it ended. */
export type CheckResult = CheckResultEvent & { readonly timeMs: number };

/** The doubt that the `--check` command is unusable: it could not run, it has never passed, or its output keeps changing. */
export type AggregateDoubt = Coded<{
  "check-unusable": Pick<CheckResult, "status" | "lines"> & {
    problem: "no-answer" | "never-passed" | "unsettled";
  };
}>;

const ENDED_EARLY = { code: "ended-early", pendingCount: 0 } as const;

/** An output that passed the check at `lastPassMs`, and still failed it when the final wait timed out. */
export interface WrongOutput {
  readonly lastPassMs: number;
  readonly result: CheckResult;
}

/** Whether the `--check` command has run and exited by itself, so that its exit code is a statement about the output. */
export function hasAnswered({ code }: CheckResult): boolean {
  return code !== null && code < FIRST_SHELL_CODE;
}

/**
 * Decides from the results of the user's command (the option `check`) whether an output
 * without ids is right. It must pass in the baseline, and again after the recovery.
 */
export class Aggregate {
  /** Whether the run has a `--check` command. */
  isChecked = false;
  /** The last result before the application was stopped. */
  last: CheckResult | null = null;
  /** Whether `last` differs, in its exit code or its output, from every earlier result of the same wait. */
  hasChanged = false;
  /** The number of different results in the current wait. */
  changeCount = 0;
  /** The longest wait for a pass in the baseline. */
  maxLatencyMs = 0;
  #phase = "starting";
  #waitBeginMs = 0;
  readonly #seen = new Set<string>();
  #lastPassMs: number | null = null;
  /** Whether `last` is from the run's final phase, after all faults and all input. */
  #isFinal = false;
  /** Whether the command has passed after the last input. */
  isRight = false;

  /** Whether the command has ever passed. If not, its failure cannot be blamed on a fault. */
  get hasPassed(): boolean {
    return this.#lastPassMs !== null;
  }

  read(event: RunEvent): void {
    if (event.kind === "description") this.isChecked = event.hasCheck === true;
    else if (event.kind === "phase") this.#phase = event.phase;
    else if (event.kind === "input" || event.kind === "step-begin") this.isRight = false;
    else if (event.kind === "check-result") this.#readResult(event);
    else if (event.kind === "wait-begin") {
      this.#waitBeginMs = event.timeMs;
      this.#seen.clear();
    }
  }

  /**
   * Returns the harm or the doubt, if there is one. `hasHadTime` is whether the last wait for a pass has run out, and
   * `hasEndedEarly` whether a stall or another doubt explains whatever the output lacks.
   */
  result({ hasHadTime, hasEndedEarly }: { hasHadTime: boolean; hasEndedEarly: boolean }): {
    readonly wrongOutput?: WrongOutput;
    readonly doubt?: AggregateDoubt | typeof ENDED_EARLY;
  } {
    const result = this.last;
    const lastPassMs = this.#lastPassMs;
    if (this.isRight) return {};
    if (result === null) return hasEndedEarly ? {} : { doubt: ENDED_EARLY };
    const unusable = {
      code: "check-unusable",
      status: result.status,
      lines: result.lines,
    } as const;
    if (lastPassMs !== null && hasEndedEarly) return {};
    if (!hasAnswered(result)) return { doubt: { ...unusable, problem: "no-answer" } };
    if (lastPassMs === null) return { doubt: { ...unusable, problem: "never-passed" } };
    if (!hasHadTime || !this.#isFinal) return { doubt: ENDED_EARLY };
    if (this.hasChanged) return { doubt: { ...unusable, problem: "unsettled" } };
    return { wrongOutput: { lastPassMs, result } };
  }

  #readResult(result: CheckResult): void {
    this.isRight = result.code === 0;
    // The command may query the application, and then fails once that has stopped. From then on, only a pass counts.
    if (this.#phase === "stopping" || this.#phase === "auditing") return;
    // A Node process warning contains the pid, which differs every time.
    const text = `${result.code} ${withoutNodeWarnings(result.lines.join("\n")).trim()}`;
    this.hasChanged = !this.#seen.has(text);
    this.changeCount = this.#seen.add(text).size;
    this.last = result;
    this.#isFinal = this.#phase === "recovery";
    if (!this.isRight) return;
    if (!this.hasPassed) this.maxLatencyMs = result.timeMs - this.#waitBeginMs;
    this.#lastPassMs = result.timeMs;
  }
}

import type { AggregateDoubt, CheckResult } from "../checks/aggregate.ts";
import { printable, type WordsByCode } from "./text.ts";
import type { Doubt } from "./types.ts";

/** The words for the doubts about the option `check`. */
export const AGGREGATE_WORDS: WordsByCode<AggregateDoubt, Doubt> = {
  "check-never-passed": (result) => ({
    reason: `Even without faults, the command of --check never passed. It ${describeCheck(result)}`,
    remedy:
      "Make it exit 0 if the output has every accepted input, with or without the uncertain ones. If the first output takes longer, raise --start-timeout.",
  }),
  "check-broke": (result) => ({
    reason: `The command of --check gave no answer. It ${describeCheck(result)}`,
    remedy:
      "Make it read the output as it is now, and exit with 0 if that is right, or else with 1.",
  }),
  "check-unsettled": (result) => ({
    reason: `The command of --check still printed something new each time when the run stopped waiting. It ${describeCheck(result)}`,
    remedy:
      "If the application was still catching up, lower --rate. Otherwise make the command print nothing that changes by itself, such as the time.",
  }),
  "check-unfinished": () => ({
    reason: "The run ended before the command of --check had its time to pass.",
    remedy: "Let the run finish.",
  }),
};

/** Continues the sentence "The command", as in "exited with code 1: expected 40, found 9". */
export function describeCheck({ status, lines }: Pick<CheckResult, "status" | "lines">): string {
  if (lines.length === 0) return `${status}, and printed nothing.`;
  return `${status}, and printed "${printable(lines.map((line) => line.trim()).join(" | "))}".`;
}

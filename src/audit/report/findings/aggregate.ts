import type { AggregateDoubt, CheckResult } from "../../checks/inputs/aggregate.ts";
import { printable } from "../text/printable.ts";
import type { WordsByCode } from "../text/grammar.ts";
import type { Doubt } from "../model/types.ts";

const PROBLEMS: Readonly<Record<AggregateDoubt["problem"], string>> = {
  "no-answer": "The command of --check gave no answer",
  "never-passed": "Even without faults, the command of --check never passed",
  unsettled:
    "The command of --check still printed something new each time when the run stopped waiting",
};

/** The words for the doubt about the option `check`. */
export const AGGREGATE_WORDS: WordsByCode<AggregateDoubt, Doubt> = {
  "check-unusable": (result) => ({
    reason: `${PROBLEMS[result.problem]}. It ${describeCheck(result)}`,
    remedy:
      "Make it exit 0 if the output has every accepted input, with or without the uncertain ones, and else 1. " +
      "It must print nothing that changes by itself, such as the time. For a slow application, raise --start-timeout or lower --rate.",
  }),
};

/** Continues the sentence "The command", as in "exited with code 1: expected 40, found 9". */
export function describeCheck({ status, lines }: Pick<CheckResult, "status" | "lines">): string {
  if (lines.length === 0) return `${status}, and printed nothing.`;
  return `${status}, and printed "${printable(lines.map((line) => line.trim()).join(" | "))}".`;
}

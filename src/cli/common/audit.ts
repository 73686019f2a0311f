// The options and the output that `holdfast audit` and `holdfast run` share.
import { InvalidArgumentError, Option } from "commander";
import { FINDING_KINDS, GUARANTEES } from "../../harness/checks/types.ts";

/** `--fail-on`, whose value is a `FindingKind[]`. */
export function failOnOption(): Option {
  return new Option(
    "--fail-on <kinds>",
    `Treat these comma-separated kinds of finding as errors: ${FINDING_KINDS.join(", ")}`,
  ).argParser(collectorOf(FINDING_KINDS));
}

/** `--guarantee`, whose value is a `Guarantee[]`. */
export function guaranteeOption(): Option {
  return new Option(
    "--guarantee <list>",
    "What the application promises, comma-separated: at-least-once (default), exactly-once (duplicates fail), ordered (reordering fails)",
  ).argParser(collectorOf(GUARANTEES));
}

/** Whether stdout is a terminal that shows colors. Node takes NO_COLOR and TERM into account. */
export function hasColor(): boolean {
  return process.stdout.isTTY && process.stdout.hasColors();
}

/** Returns the parser of a repeatable option whose value is a comma-separated list of `names`. */
function collectorOf<Name extends string>(names: readonly Name[]) {
  return (text: string, earlier: readonly Name[] = []): Name[] => {
    const added = text.split(",").map((word) => {
      const name = names.find((each) => each === word.trim());
      if (name !== undefined) return name;
      throw new InvalidArgumentError(`Expected one or more of ${names.join(", ")}.`);
    });
    return [...earlier, ...added];
  };
}

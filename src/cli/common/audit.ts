// The options and the output that `holdfast audit` and `holdfast run` share.
import { InvalidArgumentError, Option } from "commander";
import { FINDING_KINDS, type FindingKind } from "../../audit/api/types.ts";

/** `--fail-on`, whose value is a `FindingKind[]`. */
export function failOnOption(): Option {
  return new Option(
    "--fail-on <kinds>",
    `Treat these comma-separated kinds of finding as errors: ${FINDING_KINDS.join(", ")}`,
  ).argParser(collectKinds);
}

/** `--processed`, whose value is a path for `readProcessedFile`. */
export function processedOption(): Option {
  return new Option(
    "--processed <file>",
    'The records that the application has processed, one per line: "TOPIC PARTITION OFFSET [GROUP]", or a JSON object with these fields',
  );
}

/** Whether stdout is a terminal that shows colors. Node takes NO_COLOR and TERM into account. */
export function hasColor(): boolean {
  return process.stdout.isTTY && process.stdout.hasColors();
}

function collectKinds(text: string, kinds: readonly FindingKind[] = []): FindingKind[] {
  const added = text.split(",").map((name) => {
    const kind = FINDING_KINDS.find((each) => each === name.trim());
    if (kind !== undefined) return kind;
    throw new InvalidArgumentError(`Expected one or more of ${FINDING_KINDS.join(", ")}.`);
  });
  return [...kinds, ...added];
}

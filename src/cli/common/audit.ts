// The options and the output that `holdfast audit` and `holdfast run` share.
import { readFile } from "node:fs/promises";
import { InvalidArgumentError, Option } from "commander";
import { ClusterError } from "../../client/errors.ts";
import { FINDING_KINDS, type FindingKind, type ProcessedOffset } from "../../audit/api/types.ts";
import { printable } from "../../report/text.ts";

const MAX_QUOTED_CHARACTERS = 100;

/** `--fail-on`, whose value is a `FindingKind[]`. */
export function failOnOption(): Option {
  return new Option(
    "--fail-on <kinds>",
    `Treat these comma-separated kinds of finding as errors: ${FINDING_KINDS.join(", ")}`,
  ).argParser(collectKinds);
}

/** `--processed`, whose value is a path for {@link readProcessedFile}. */
export function processedOption(): Option {
  return new Option(
    "--processed <file>",
    'The records that the application has processed, one per line: "TOPIC PARTITION OFFSET [GROUP]", or a JSON object with these fields',
  );
}

/** Reads the file of `--processed`. Rejects with INVALID_ARGUMENT if it is unreadable or malformed. */
export async function readProcessedFile(path: string): Promise<ProcessedOffset[]> {
  const text = await readFile(path, "utf8").catch((cause: unknown) => {
    const message = `Cannot read the processed offsets from ${path} (${String(cause)}).`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause });
  });
  return text.split("\n").flatMap((rawLine, index) => {
    const line = rawLine.trim();
    if (line === "") return [];
    const processed = parseProcessedLine(line);
    if (processed !== null) return processed;
    // Skipping the line would report its record as unprocessed.
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `${path}:${index + 1}: Expected "TOPIC PARTITION OFFSET [GROUP]" or a JSON object with topic, ` +
        `partition and offset, but found: ${printable(line.slice(0, MAX_QUOTED_CHARACTERS))}`,
    );
  });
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

function parseProcessedLine(line: string): ProcessedOffset | null {
  const { topic, partition, offset, group } = fieldsOf(line);
  if (typeof topic !== "string" || !isIndex(partition) || !isIndex(offset)) return null;
  const position = { topic, partition: Number(partition), offset: Number(offset) };
  if (group === undefined || group === null) return position;
  return typeof group === "string" ? { group, ...position } : null;
}

function fieldsOf(line: string): Readonly<Record<string, unknown>> {
  if (!line.startsWith("{")) {
    const pattern = /^(?<topic>\S+)\s+(?<partition>\S+)\s+(?<offset>\S+)(\s+(?<group>.+))?$/;
    return pattern.exec(line)?.groups ?? {};
  }
  try {
    // Valid JSON that starts with a brace is an object.
    return JSON.parse(line) as Record<string, unknown>;
  } catch {
    return {};
  }
}

/** Whether the value is a non-negative safe integer, as a number or as a string of digits. */
function isIndex(value: unknown): boolean {
  return (typeof value === "number" || typeof value === "string") && /^\d{1,15}$/.test(`${value}`);
}

import { readFile } from "node:fs/promises";
import type { ProcessedOffset } from "../checks/types.ts";
import { ClusterError } from "../../client/errors.ts";
import { printable } from "../report/text.ts";

const MAX_QUOTED_CHARACTERS = 100;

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

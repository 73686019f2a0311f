// Helpers shared by the scripts that turn the measurements of run.sh into tables.
import { readFileSync } from "node:fs";

/** Reads a JSON Lines file with one measurement per line. */
export function readRows(path) {
  return readFileSync(path, "utf8")
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line));
}

/** Returns the median. For an even count, returns the lower of the two middle values. */
export function median(values) {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)];
}

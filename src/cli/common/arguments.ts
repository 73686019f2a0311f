// Parsers for the values of arguments and options. They check only the syntax; the cluster checks the rest.
import { integer, pairs, positiveNumber } from "../../run/engine/option-table/values.ts";
import { argumentParser } from "./flags.ts";

export const parseInteger = argumentParser(integer.parse);

export const parseNumber = argumentParser(positiveNumber.parse);

/** Adds a `KEY=VALUE` pair to those that the option already has. */
export const collectPair = argumentParser(pairs.parse);

/** Returns the seeds of a range `FROM-TO`, or 1 to N for a count N. Returns null for any other text. */
export function seedRange(text: string): number[] | null {
  const match = /^(?:(\d+)-)?(\d+)$/.exec(text);
  const from = Number(match?.[1] ?? 1);
  const to = Number(match?.[2] ?? NaN);
  return from <= to ? Array.from({ length: to - from + 1 }, (_, index) => from + index) : null;
}

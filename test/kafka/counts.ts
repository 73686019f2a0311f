import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CLASSES, simpleNameOf } from "./classes.ts";
import { isUnexpectedFailure, outcomeOf, type TestResult } from "./results.ts";

const COUNTS_FILE = join(import.meta.dirname, "counts.json");

/** The results of one class. */
export interface ClassCounts {
  readonly seconds: number;
  /** The number of tests for each key of PASSES, FAILURES, UNRELIABLE and SKIPS that occurred. */
  readonly outcomes: Readonly<Record<string, number>>;
  /** The tests with a failure or a skip that expected.ts does not list. */
  readonly unexpected?: readonly string[];
}

/** Returns the recorded counts, by the simple name of the class. */
export function readCounts(): Record<string, ClassCounts> {
  return JSON.parse(readFileSync(COUNTS_FILE, "utf8")) as Record<string, ClassCounts>;
}

/** Counts the results of one class. */
export function countsOf(seconds: number, results: readonly TestResult[]): ClassCounts {
  const unexpected = results.filter(isUnexpectedFailure).map(({ test }) => test);
  const keys = results.filter((result) => !isUnexpectedFailure(result)).map(outcomeOf);
  const outcomes: Record<string, number> = {};
  for (const key of keys.sort()) outcomes[key] = (outcomes[key] ?? 0) + 1;
  return { seconds, outcomes, ...(unexpected.length > 0 && { unexpected }) };
}

/** Replaces the recorded counts of the given classes, and drops those of classes that are not chosen. */
export function recordCounts(counts: Readonly<Record<string, ClassCounts>>): void {
  const lines = Object.entries({ ...readCounts(), ...counts })
    .filter(([name]) => CLASSES.some((each) => simpleNameOf(each) === name))
    .map(([name, each]) => `  "${name}": ${JSON.stringify(each)}`)
    .sort();
  writeFileSync(COUNTS_FILE, `{\n${lines.join(",\n")}\n}\n`);
}

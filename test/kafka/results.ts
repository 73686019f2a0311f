import { type Selection, simpleNameOf } from "./classes.ts";
import { FAILURES, SKIPS, type Symptom, UNRELIABLE, WORDING_TESTS } from "./expected.ts";

/** The result of one test. Its name is `Class#method`, or `Class#method[2]` for a variant. */
export type TestResult = { readonly test: string } & (
  | { readonly kind: "passed"; readonly hasIgnoredWording: boolean; readonly hasCluster: boolean }
  | { readonly kind: "failed"; readonly message: string }
  | { readonly kind: "skipped"; readonly reason: string }
);

const LISTED_FAILURES = Object.entries(FAILURES).flatMap(([key, { tests }]) =>
  Object.entries(tests).map(([entry, symptom]) => ({ key, entry, symptom })),
);

/** Returns how a result contradicts expected.ts, or null if it does not. */
export function problemOf(result: TestResult): string | null {
  const listed = listedFailureOf(result.test);
  switch (result.kind) {
    case "failed":
      if (listed === undefined) return `${result.test} failed: ${result.message}`;
      return shows(result.message, listed.symptom)
        ? null
        : `${result.test} failed, but not as expected.ts lists it: ${result.message}`;
    case "passed":
      if (listed !== undefined)
        return `${result.test} passed. Remove it from FAILURES in expected.ts.`;
      return !result.hasIgnoredWording && WORDING_TESTS.some((entry) => covers(entry, result.test))
        ? `${result.test} passed with Kafka's wording. Remove it from WORDING_TESTS in expected.ts.`
        : null;
    case "skipped":
      return result.reason in SKIPS || result.reason in UNRELIABLE
        ? null
        : `${result.test} skipped itself: ${result.reason}`;
  }
}

/** Returns the selected or listed tests of a class that did not run, for example after a renaming. */
export function missingTests(selection: Selection, results: readonly TestResult[]): string[] {
  const name = simpleNameOf(selection.className);
  const listed = [...LISTED_FAILURES.map(({ entry }) => entry), ...WORDING_TESTS];
  const wanted =
    selection.methods.length > 0
      ? selection.methods.map((method) => `${name}#${method}`)
      : [name, ...listed.filter((entry) => covers(name, entry))];
  const ran = results.filter(({ kind }) => kind !== "skipped");
  return wanted.filter((entry) => !ran.some(({ test }) => covers(entry, test)));
}

/** Returns whether a class has run to its end, with all its listed tests. A crash, a hang or a failed set-up is reported under the class's name. */
export function isComplete(selection: Selection, results: readonly TestResult[]): boolean {
  const name = simpleNameOf(selection.className);
  return (
    missingTests(selection, results).length === 0 && results.every(({ test }) => test !== name)
  );
}

/** Returns whether a result is a failure or a skip that expected.ts does not list. */
export function isUnexpectedFailure(result: TestResult): boolean {
  return result.kind !== "passed" && problemOf(result) !== null;
}

/** Returns the key in PASSES, FAILURES, UNRELIABLE or SKIPS under which a result is counted, unless it is an unexpected failure. */
export function outcomeOf(result: TestResult): string {
  switch (result.kind) {
    case "failed":
      return listedFailureOf(result.test)!.key;
    case "passed":
      if (!result.hasCluster) return "noCluster";
      return result.hasIgnoredWording ? "wording" : "passed";
    case "skipped":
      return result.reason;
  }
}

/** Returns the figure that the compatibility page publishes. A test that is skipped as unreliable counts as not passed. */
export function figureOf(results: readonly TestResult[]): string {
  const counted = results.filter(
    (result) => isUnexpectedFailure(result) || !(outcomeOf(result) in SKIPS),
  );
  const passed = counted.filter(({ kind }) => kind === "passed");
  const text = (count: number) => count.toLocaleString("en-US");
  return `${text(passed.length)} of ${text(counted.length)} tests pass, and another ${text(results.length - counted.length)} are skipped or start no node.`;
}

function listedFailureOf(test: string) {
  return LISTED_FAILURES.find(({ entry }) => covers(entry, test));
}

function shows(message: string, symptom: Symptom): boolean {
  return typeof symptom === "string" ? message.includes(symptom) : symptom(message);
}

/** Whether `entry` is the test itself, its method or its class. */
function covers(entry: string, test: string): boolean {
  return test === entry || test.startsWith(`${entry}[`) || test.startsWith(`${entry}#`);
}

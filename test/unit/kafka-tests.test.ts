import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { AREAS, CLASSES, select, simpleNameOf } from "../kafka/classes.ts";
import { countsOf, readCounts } from "../kafka/counts.ts";
import { FAILURES, PASSES, SKIPS, UNRELIABLE, WORDING_TESTS } from "../kafka/expected.ts";
import {
  figureOf,
  isComplete,
  missingTests,
  problemOf,
  type TestResult,
} from "../kafka/results.ts";

const LISTED = "ProduceRequestTest#testCorruptLz4ProduceRequest";
const REWORDED = "ProduceRequestTest#testProduceWithTimestampTooOld";
const REORDERED = "ListGroupsRequestTest#testListGroupsWithNewConsumerGroupProtocol";
const UNLISTED = "ProduceRequestTest#testSimpleProduceRequest";

const failed = (name: string, message = "expected: <1> but was: <0>"): TestResult => ({
  kind: "failed",
  test: name,
  message,
});
const skipped = (reason: string): TestResult => ({ kind: "skipped", test: UNLISTED, reason });
const passed = (name: string, hasIgnoredWording = false): TestResult => ({
  kind: "passed",
  test: name,
  hasIgnoredWording,
  hasCluster: true,
});

describe("a run of Kafka's tests", () => {
  test.for([
    ["a pass", passed(UNLISTED)],
    ["a listed failure", failed(LISTED)],
    ["a variant of a listed failure", failed(`${LISTED}[2]`)],
    ["a listed difference in wording", passed(REWORDED, true)],
    ["a listed difference in order", failed(REORDERED, "expected: <[a, b]> but was: <[b, a]>")],
    ["a layout that the adapter skips", skipped("combined")],
    ["an unreliable test that the adapter skips", skipped("foreignAddress")],
  ] as const)("accepts %s", ([, result]) => {
    expect(problemOf(result)).toBeNull();
  });

  test.for([
    ["an unlisted failure", failed(UNLISTED)],
    ["a failure whose name only starts like a listed one", failed(`${LISTED}V2`)],
    ["a crash in a class that has listed failures", failed("ProduceRequestTest")],
    ["a listed failure that passes", passed(LISTED)],
    ["a listed failure with another message", failed(LISTED, "TimeoutException")],
    ["a difference in more than order", failed(REORDERED, "expected: <[a, b]> but was: <[c, a]>")],
    ["a test that skips itself", skipped("TestAbortedException: Assumption failed")],
    ["a listed difference in wording that is gone", passed(REWORDED)],
  ] as const)("rejects %s", ([, result]) => {
    expect(problemOf(result)).toContain(result.test);
  });

  test("reports a listed or selected test that did not run", () => {
    const results = WORDING_TESTS.map((name) => passed(`${name}[1]`, true));
    expect(missingTests(select(["ProduceRequestTest"])[0]!, results)).toEqual([LISTED]);
    expect(missingTests(select([UNLISTED])[0]!, results)).toEqual([UNLISTED]);
  });

  test("selects each class once, and rejects an unknown name", () => {
    expect(select(["logs", UNLISTED])).toEqual(
      AREAS["logs"]!.map((className) => ({ className, methods: [] })),
    );
    expect(() => select(["ProduceTest"])).toThrow("neither a class");
  });

  test("is recorded for each class, with outcomes that the compatibility page explains", () => {
    const counts = readCounts();
    expect(Object.keys(counts).sort()).toEqual(CLASSES.map(simpleNameOf).sort());
    const explained = { ...PASSES, ...FAILURES, ...UNRELIABLE, ...SKIPS };
    const keys = Object.values(counts).flatMap(({ outcomes }) => Object.keys(outcomes));
    expect(keys.filter((key) => !(key in explained))).toEqual([]);
  });

  test("counts neither a test in SKIPS nor a pass without a node in its figure", () => {
    const withoutNode = { ...passed(UNLISTED), hasCluster: false };
    const counted = [passed(UNLISTED), passed(REWORDED, true), failed(LISTED)];
    expect(figureOf([...counted, withoutNode, skipped("combined")])).toBe(
      "2 of 3 tests pass, and another 2 are skipped or start no node.",
    );
  });

  test("counts an unreliable test and an unexpected failure as not passed", () => {
    const results = [passed(UNLISTED), skipped("emptyAssignment"), failed(UNLISTED)];
    expect(figureOf(results)).toMatch(/^1 of 3 tests pass, and another 0 /);
    expect(countsOf(7, results)).toEqual({
      seconds: 7,
      outcomes: { emptyAssignment: 1, passed: 1 },
      unexpected: [UNLISTED],
    });
  });

  test("takes a class for incomplete if it has crashed after some of its tests", () => {
    const [selection] = select([UNLISTED]);
    const crash = failed(simpleNameOf(selection!.className));
    expect(isComplete(selection!, [failed(UNLISTED)])).toBe(true);
    expect(isComplete(selection!, [passed(UNLISTED), crash])).toBe(false);
    expect(isComplete(selection!, [])).toBe(false);
  });

  test("has the same counts in the README as on the compatibility page", () => {
    const page = readFileSync("docs/reference/compatibility.md", "utf8");
    const [, classes, figure] = /(\d+ chosen classes).*\n\*\*(.+) tests pass/.exec(page)!;
    expect(readFileSync("README.md", "utf8")).toContain(`in ${classes}, ${figure} pass`);
  });

  test("lists only tests of the chosen classes", () => {
    const names = CLASSES.map(simpleNameOf);
    const listed = [
      ...Object.values(FAILURES).flatMap(({ tests }) => Object.keys(tests)),
      ...Object.values(UNRELIABLE).flatMap(({ tests }) => tests),
      ...WORDING_TESTS,
    ];
    expect(listed.filter((entry) => !names.includes(entry.split("#")[0]!))).toEqual([]);
  });
});

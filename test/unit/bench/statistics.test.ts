import { describe, expect, test } from "vitest";
import { maxGap, median, percentile } from "../../bench/statistics.ts";

describe("median", () => {
  test.each([
    { values: [7], expected: 7 },
    { values: [100, 9, 20], expected: 20 },
    { values: [4, 1, 30, 2], expected: 3 },
  ])("of $values is $expected", ({ values, expected }) => {
    expect(median(values)).toBe(expected);
  });

  test("rejects an empty list", () => {
    expect(() => median([])).toThrow("at least one value");
  });
});

test.each([
  { count: 200, expected: 198 },
  { count: 20, expected: 20 },
])("the p99 of the numbers up to $count is $expected", ({ count, expected }) => {
  const descending = Array.from({ length: count }, (_, index) => count - index);
  expect(percentile(descending, 99)).toBe(expected);
});

describe("maxGap", () => {
  test.each([
    { values: [10, 900, 901, 905], expected: 890 },
    { values: [10, 10, 11, 500], expected: 489 },
  ])("of $values is $expected", ({ values, expected }) => {
    expect(maxGap(values)).toBe(expected);
  });

  test("rejects a single value", () => {
    expect(() => maxGap([10])).toThrow("at least two values");
  });
});

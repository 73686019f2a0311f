import { describe, expect, test } from "vitest";
import { parseDuration, parseSize } from "../../../src/cli/run/quantities.ts";

describe("the options of holdfast run", () => {
  test.for<[string, number]>([
    ["25", 25_000],
    ["1.5s", 1_500],
    ["200ms", 200],
    ["5m", 300_000],
    ["unlimited", Infinity],
  ])("--duration %s is %d ms", ([text, durationMs]) => {
    expect(parseDuration(text)).toBe(durationMs);
  });

  test("--max-evidence takes bytes or a binary unit", () => {
    expect(["0", "64KiB", "2GiB"].map(parseSize)).toEqual([0, 65_536, 2 ** 31]);
    expect(() => parseSize("1TB")).toThrow("Expected a size");
  });

  test.for(["0", "-1s", "soon", ""])("--duration rejects %j", (text) => {
    expect(() => parseDuration(text)).toThrow("Expected a time");
  });
});

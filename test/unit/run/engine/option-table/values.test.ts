import { describe, expect, test } from "vitest";
import {
  groups,
  duration,
  headers,
  size,
} from "../../../../../src/run/engine/option-table/values.ts";

describe("the options of holdfast run", () => {
  test.for<[string, number]>([
    ["25", 25_000],
    ["1.5s", 1_500],
    ["200ms", 200],
    ["5m", 300_000],
    ["unlimited", Infinity],
  ])("--duration %s is %d ms", ([text, durationMs]) => {
    expect(duration.parse(text)).toBe(durationMs);
  });

  test("--max-evidence takes bytes or a binary unit", () => {
    expect(["0", "64KiB", "2GiB"].map(size.parse)).toEqual([0, 65_536, 2 ** 31]);
    expect(() => size.parse("1TB")).toThrow("Expected a size");
  });

  test.for(["0", "-1s", "soon", ""])("--duration rejects %j", (text) => {
    expect(() => duration.parse(text)).toThrow("Expected a time");
  });
});

test("--header accepts a colon or an equals sign", () => {
  expect(headers.parse("b=x:y", headers.parse("A: k=v", {}))).toEqual({ A: "k=v", b: "x:y" });
  expect(() => headers.parse("name", {})).toThrow("Expected NAME=VALUE");
});

test("--group collects the configs of each group, whose names and values may have colons", () => {
  const first = groups.parse!("app:workers:share.auto.offset.reset=by_duration:PT1H");
  expect(groups.parse!("app:workers:share.delivery.count.limit=3", first)).toEqual({
    "app:workers": {
      config: { "share.auto.offset.reset": "by_duration:PT1H", "share.delivery.count.limit": "3" },
    },
  });
  for (const argument of ["workers", "workers:key", "key=value", ":key=value"])
    expect(() => groups.parse!(argument)).toThrow("Expected NAME:KEY=VALUE.");
});

import { Command } from "commander";
import { describe, expect, test } from "vitest";
import { failOnOption } from "../../../src/cli/common/audit.ts";

describe("--fail-on", () => {
  const parse = (...args: string[]) =>
    new Command()
      .exitOverride()
      .configureOutput({ outputError: () => undefined })
      .addOption(failOnOption())
      .parse(args, { from: "user" })
      .opts();

  test("collects lists and repetitions", () => {
    expect(parse("--fail-on", "duplicated, skipped", "--fail-on", "reordered")).toEqual({
      failOn: ["duplicated", "skipped", "reordered"],
    });
  });

  test("lists the kinds if one is unknown", () => {
    expect(() => parse("--fail-on", "duplicates")).toThrow("one or more of missing, stalled");
  });
});

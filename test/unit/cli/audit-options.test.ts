import { Command } from "commander";
import { describe, expect, test } from "vitest";
import { addFlags } from "../../../src/cli/common/flags.ts";
import { RUN_OPTIONS } from "../../../src/run/engine/option-table/run.ts";

describe("--fail-on", () => {
  const parse = (...args: string[]) =>
    addFlags(new Command(), { failOn: RUN_OPTIONS.failOn })
      .exitOverride()
      .configureOutput({ outputError: () => undefined })
      .parse(args, { from: "user" })
      .opts();

  test("collects lists and repetitions", () => {
    expect(parse("--fail-on", "duplicated, skipped", "--fail-on", "reordered")).toEqual({
      failOn: ["duplicated", "skipped", "reordered"],
    });
  });

  test("lists the kinds if one is unknown", () => {
    expect(() => parse("--fail-on", "duplicates")).toThrow("the choices are missing, ");
  });
});

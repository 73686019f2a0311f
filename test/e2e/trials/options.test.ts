import { expect, test } from "vitest";
import { parseOptions } from "./options.ts";

test.each([
  [[], "nothing to run"],
  [["--kill", "5x"], "--kill 5x: expected a number"],
  [["--kill", "5", "--partitions", "0"], "--partitions 0: expected at least 1"],
])("rejects %j, which would test nothing", (args, mentioned) => {
  expect(() => parseOptions(args)).toThrow(mentioned);
});

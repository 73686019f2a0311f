import { expect, test } from "vitest";
import { cellName } from "../../../src/sim/workloads/matrix/grid.ts";
import { parseOptions } from "./options.ts";

test("selects cells by row, by fault, or by both", () => {
  const { cells } = parseOptions(["--cells", "A8/power-all,B4"]);
  const names = cells!.cells.map(cellName);
  expect(names).toContain("A8/power-all");
  expect(names).toContain("B4/kill-leader");
  expect(names).not.toContain("A8/kill-leader");
});

test.each([
  [[], "nothing to run"],
  [["--cells", "A8/disk-full"], "--cells A8/disk-full: no such cell"],
  [["--cells", "all,A88"], "--cells A88: no such cell"],
  [["--kill", "5x"], "--kill 5x: expected a number"],
])("rejects %j, which would test nothing", (args, mentioned) => {
  expect(() => parseOptions(args)).toThrow(mentioned);
});

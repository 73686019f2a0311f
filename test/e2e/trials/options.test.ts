import { expect, test } from "vitest";
import { cellName } from "../../../src/sim/workloads/matrix/grid.ts";
import { parseOptions } from "./options.ts";

test("cells are asked for by row, by fault, or by both", () => {
  const { cells } = parseOptions(["--cells", "A8/power-all,B4"]);
  const names = cells!.cells.map(cellName);
  expect(names).toContain("A8/power-all");
  expect(names).toContain("B4/kill-leader");
  expect(names).not.toContain("A8/kill-leader");
});

test.each([
  [[], "what shall run?"],
  [["--cells", "A8/disk-full"], "--cells A8/disk-full: there is none on real processes"],
  [["--cells", "all,A88"], "--cells A88: there is none"],
  [["--kill", "5x"], "--kill 5x: must be a number"],
])("%j, which would test nothing, is refused", (args, mentioned) => {
  expect(() => parseOptions(args)).toThrow(mentioned);
});

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { cellName } from "../../../src/sim/workloads/matrix/grid.ts";
import { parseOptions } from "./options.ts";

test("selects cells by row, by fault, or by both", () => {
  const { cells } = parseOptions([
    ...["--cells", "acks=all,min-isr=2,flush=never/power-loss-all"],
    ...["--cells", "min-isr=1,flush=never,isr=1,unclean=on"],
    ...["--cells", "pause-leader"],
  ]);
  const names = cells!.cells.map(cellName);
  expect(names).toContain("acks=all,min-isr=2,flush=never/power-loss-all");
  expect(names).toContain("min-isr=1,flush=never,isr=1,unclean=on/kill-leader");
  expect(names).toContain("acks=1,flush=1/pause-leader");
  expect(names).not.toContain("acks=all,min-isr=2,flush=never/kill-leader");
});

test("selects with `all` exactly the cells of the published results", () => {
  const { entries } = JSON.parse(readFileSync("docs/results/cells.json", "utf8")) as {
    entries: { cell: string }[];
  };
  const names = parseOptions(["--cells", "all"]).cells!.cells.map(cellName);
  expect(new Set(names)).toEqual(new Set(entries.map(({ cell }) => cell)));
});

test.each([
  [[], "nothing to run"],
  [["--cells", "acks=1,flush=1/disk-full"], "--cells acks=1,flush=1/disk-full: no such cell"],
  [["--cells", "all", "--cells", "acks=2"], "--cells acks=2: no such cell"],
  [["--kill", "5x"], "--kill 5x: expected a number"],
])("rejects %j, which would test nothing", (args, mentioned) => {
  expect(() => parseOptions(args)).toThrow(mentioned);
});

import { describe, expect, test } from "vitest";
import { cellName, selectCells } from "../../../../src/lab/matrix/grid.ts";

describe("selectCells", () => {
  test("selects one cell by CONFIG/FAULT", () => {
    const name = "acks=all,min-isr=2,flush=never/power-loss-all";
    expect(selectCells([name]).map(cellName)).toEqual([name]);
  });

  test.each([
    [["acks=all,min-isr=2,flush.messages=1"], 12],
    [["power-loss-all"], 26],
    [["power-loss-all", "acks=0"], 37],
    [[], 312],
  ])("selects every cell that matches %j", (names, count) => {
    expect(selectCells(names)).toHaveLength(count);
  });

  test.each([
    ["acks=2/crash-all", /^Unknown configuration "acks=2".*acks=1,flush=never/s],
    ["acks=1,flush.messages=1/flood", /^Unknown fault "flood".*leader-crash/s],
    ["flood", /^Unknown configuration or fault "flood".*acks=1,flush=never.*leader-crash/s],
  ])("rejects %s and lists the valid choices", (name, message) => {
    expect(() => selectCells(["crash-all", name])).toThrow(message);
  });
});

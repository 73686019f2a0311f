import { beforeAll, expect, test } from "vitest";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { columnsOf, selectCells, eventsOf } from "../../../src/sim/workloads/matrix/grid.ts";
import { type ColumnRun, runColumn } from "../../../src/sim/workloads/matrix/run.ts";

const TIMEOUT = { timeout: 120_000 };

let offload: InlineOffload;
beforeAll(async () => {
  offload = await InlineOffload.open();
});

/** Runs the columns that contain a cell, and asserts that they have no violations. */
async function run(cell: string, seed: number): Promise<readonly ColumnRun[]> {
  const runs: ColumnRun[] = [];
  for (const column of columnsOf(selectCells(cell))) {
    runs.push(await runColumn(column, seed, offload));
  }
  expect(runs.flatMap(({ findings }) => findings)).toEqual([]);
  const violations = runs.flatMap(({ cells }) => cells.flatMap((each) => each.violations));
  expect(violations).toEqual([]);
  return runs;
}

/** Returns the names of the rows that lost records. */
function losing(runs: readonly ColumnRun[]): readonly string[] {
  return runs.flatMap(({ cells }) =>
    cells.filter(({ lost }) => lost.length > 0).map(({ row }) => row.id),
  );
}

test("only flush.messages=1 keeps every record when all nodes lose power", TIMEOUT, async () => {
  // With this seed all nodes return. If the leader stayed down, acks=1 could lose records despite
  // the fsync.
  const runs = await run("A10/power-all", 4);
  const lost = losing(runs);
  expect(lost).toContain("A8");
  // No row that fsyncs before every ack has lost a record.
  expect(lost.filter((id) => ["A4", "A7", "A10", "A13"].includes(id))).toEqual([]);
  const [again] = await run("A10/power-all", 4);
  expect(again?.hash).toBe(runs[0]?.hash);
  // The event log includes only the selected row's topic.
  const story = eventsOf(again!, selectCells("A10/power-all")).join("\n");
  expect(story).toMatch(/ A10: .* power-all, .* A10: /s);
  expect(story).not.toContain(" A1: ");
});

test(
  "eligible leader replicas keep the records when the last in-sync replica loses power",
  TIMEOUT,
  async () => {
    const lost = losing([
      ...(await run("B6/power-leader", 1)),
      ...(await run("B7/power-leader", 1)),
    ]);
    expect(lost).toContain("B7");
    expect(lost).not.toContain("B6");
  },
);

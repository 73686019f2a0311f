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
    cells.filter(({ lost }) => lost.length > 0).map(({ row }) => row.name),
  );
}

test("only flush.messages=1 keeps every record when all nodes lose power", TIMEOUT, async () => {
  // With this seed all nodes return. If the leader stayed down, acks=1 could lose records despite
  // the fsync.
  const runs = await run("acks=all,min-isr=2,flush=1/power-loss-all", 13);
  const lost = losing(runs);
  expect(lost).toContain("acks=all,min-isr=2,flush=never");
  // No row that fsyncs before every ack has lost a record.
  expect(lost.filter((name) => name.endsWith("flush=1"))).toEqual([]);
  const [again] = await run("acks=all,min-isr=2,flush=1/power-loss-all", 13);
  expect(again?.hash).toBe(runs[0]?.hash);
  // The event log includes only the selected row's topic.
  const events = eventsOf(again!, selectCells("acks=all,min-isr=2,flush=1/power-loss-all")).join(
    "\n",
  );
  expect(events).toMatch(
    / acks-all_min-isr-2_flush-1: .* injected power-loss-all .* acks-all_min-isr-2_flush-1: /s,
  );
  expect(events).not.toContain(" acks-0: ");
});

test(
  "eligible leader replicas keep the records when the last in-sync replica loses power",
  TIMEOUT,
  async () => {
    const lost = losing([
      ...(await run("acks=all,min-isr=2,flush=never,isr=1/power-loss-leader", 1)),
      ...(await run("acks=all,min-isr=2,flush=never,isr=1,elr=off/power-loss-leader", 1)),
    ]);
    expect(lost).toContain("acks=all,min-isr=2,flush=never,isr=1,elr=off");
    expect(lost).not.toContain("acks=all,min-isr=2,flush=never,isr=1");
  },
);

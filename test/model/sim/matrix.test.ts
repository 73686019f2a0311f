import { beforeAll, expect, test } from "vitest";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { columnsOf, selectCells, eventsOf } from "../../../src/sim/workloads/matrix/grid.ts";
import { type ColumnRun, runColumn } from "../../../src/sim/workloads/matrix/run.ts";

const TIMEOUT = { timeout: 240_000 };
const MAX_SEEDS = 10;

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

/**
 * Runs seeds until the row loses records, and returns all runs so far. A power loss may spare the
 * unsynced data, so a single seed need not show a loss.
 */
async function runUntilLoss(row: string, fault: string): Promise<readonly ColumnRun[]> {
  const runs: ColumnRun[] = [];
  for (let seed = 1; seed <= MAX_SEEDS && !losing(runs).includes(row); seed += 1) {
    runs.push(...(await run(`${row}/${fault}`, seed)));
  }
  expect(losing(runs)).toContain(row);
  return runs;
}

test(
  "flush.messages=1 keeps the records that a power loss of all nodes loses",
  TIMEOUT,
  async () => {
    const runs = await runUntilLoss("acks=all,min-isr=2,flush=never", "power-loss-all");
    // The rows of a column share one cluster, so this one went through the same power losses.
    const durable = "acks=all,min-isr=2,flush=1";
    expect(runs.flatMap(({ cells }) => cells.map(({ row }) => row.name))).toContain(durable);
    expect(losing(runs)).not.toContain(durable);
  },
);

test(
  "a follower keeps the committed records when the last in-sync replica loses power",
  TIMEOUT,
  async () => {
    const row = "acks=all,min-isr=2,flush=never,isr=1";
    for (const each of [row, `${row},elr=off`]) {
      expect(losing(await run(`${each}/power-loss-leader`, 1))).not.toContain(each);
    }
  },
);

test("repeats a run exactly, and lists only the selected row's events", TIMEOUT, async () => {
  const cell = "acks=all,min-isr=2,flush=1/power-loss-all";
  const [[first], [again]] = [await run(cell, 1), await run(cell, 1)];
  expect(again!.hash).toBe(first!.hash);
  const events = eventsOf(again!, selectCells(cell)).join("\n");
  expect(events).toMatch(
    / acks-all_min-isr-2_flush-1: .* injected power-loss-all .* acks-all_min-isr-2_flush-1: /s,
  );
  expect(events).not.toContain(" acks-0: ");
});

import { expect, test } from "vitest";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { groupsOf, selectCells } from "../../../src/lab/matrix/grid.ts";
import { hasLoss } from "../../../src/lab/matrix/results.ts";
import type { Profile } from "../../../src/server/config/profiles.ts";
import { type SimulatedRun, simulateGroup } from "../../../src/sim/workloads/matrix/run.ts";

const TIMEOUT = { timeout: 240_000 };
const MAX_SEEDS = 10;

const offload = new InlineOffload();

/** Runs the groups that contain a cell, and asserts that they have no violations. */
async function run(
  cell: string,
  seed: number,
  profile: Profile = "durable",
): Promise<readonly SimulatedRun[]> {
  const runs: SimulatedRun[] = [];
  for (const group of groupsOf(selectCells([cell]))) {
    runs.push(await simulateGroup({ group, seed, profile }, offload));
  }
  const violations = runs.flatMap(({ cells }) => cells.flatMap((each) => each.violations));
  expect(violations).toEqual([]);
  return runs;
}

function rowOf(cell: string): string {
  return cell.slice(0, cell.indexOf("/"));
}

/** Returns the names of the rows that lost records. */
function losing(runs: readonly SimulatedRun[]): readonly string[] {
  return runs.flatMap(({ cells }) => cells.filter(hasLoss).map(({ cell }) => rowOf(cell)));
}

/**
 * Runs seeds until the row loses records, and returns all runs so far. A power loss may spare the
 * unsynced data, so a single seed need not show a loss.
 */
async function runUntilLoss(
  row: string,
  fault: string,
  profile?: Profile,
): Promise<readonly SimulatedRun[]> {
  const runs: SimulatedRun[] = [];
  for (let seed = 1; seed <= MAX_SEEDS && !losing(runs).includes(row); seed += 1) {
    runs.push(...(await run(`${row}/${fault}`, seed, profile)));
  }
  expect(losing(runs)).toContain(row);
  return runs;
}

test(
  "flush.messages=1 keeps the records that a power loss of all nodes loses",
  TIMEOUT,
  async () => {
    const runs = await runUntilLoss("acks=all,min-isr=2,flush=never", "power-loss-all");
    // The rows of a group share one cluster, so this one went through the same power losses.
    const durable = "acks=all,min-isr=2,flush.messages=1";
    expect(runs.flatMap(({ cells }) => cells.map(({ cell }) => rowOf(cell)))).toContain(durable);
    expect(losing(runs)).not.toContain(durable);
  },
);

test(
  "a follower keeps the committed records when the last in-sync replica loses power",
  TIMEOUT,
  async () => {
    const row = "acks=all,min-isr=2,flush=never,only-leader-in-sync";
    for (const each of [row, `${row},no-eligible-leader-replicas`]) {
      expect(losing(await run(`${each}/leader-power-loss`, 1))).not.toContain(each);
    }
  },
);

test(
  "with the kafka profile, the last in-sync replica takes the followers' records with it",
  TIMEOUT,
  async () => {
    const row = "acks=all,min-isr=2,flush=never,only-leader-in-sync,no-eligible-leader-replicas";
    await runUntilLoss(row, "leader-power-loss", "kafka");
  },
);

test.each(["leader-move", "leader-shutdown"])(
  "a planned handover (%s) loses records with acks=1 despite fsync, and none with acks=all",
  TIMEOUT,
  async (fault) => {
    const runs = await runUntilLoss("acks=1,flush.messages=1", fault);
    const rows = runs.flatMap(({ cells }) => cells.map(({ cell }) => rowOf(cell)));
    expect(rows).toContain("acks=all,min-isr=1,flush=never");
    expect(losing(runs).filter((row) => row.startsWith("acks=all"))).toEqual([]);
  },
);

test("repeats a run exactly", TIMEOUT, async () => {
  const cell = "acks=all,min-isr=2,flush.messages=1/power-loss-all";
  const [first] = await run(cell, 1);
  const [again] = await run(cell, 1);
  expect(again!.hash).toBe(first!.hash);
});

test(
  "a leader below min ISR hands over when other partitions find its disk full",
  TIMEOUT,
  async () => {
    const runs = await run("acks=all,min-isr=2,flush=never,only-leader-in-sync/full-disk", 1);
    expect(losing(runs)).toEqual([]);
  },
);

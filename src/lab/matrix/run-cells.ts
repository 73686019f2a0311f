// Decides which seeds run, and summarizes the runs of each cell.
import { must } from "../../base/assert.ts";
import { holdfastCommand } from "../../audit/report/text/command.ts";
import type { Profile } from "../../server/config/profiles.ts";
import { cellText, guaranteeOf, observedText } from "./cell-text.ts";
import { VARIANTS } from "./cells.ts";
import { expect } from "./expectation.ts";
import { type Cell, type CellGroup, cellName, faultOf, groupsOf, topicsOf } from "./grid.ts";
import { type CellReport, type CellRun, hasLoss, type LabReport } from "./results.ts";
import { allowedAnomalies } from "./transactions.ts";

/** The max number of runs of each variant of a fault, while a possible loss has not occurred. */
const MAX_ATTEMPTS = 4;

/** The cells and seeds of a lab run. */
export interface LabPlan extends Pick<LabReport, "profile"> {
  readonly cells: readonly Cell[];
  /** The seeds of every cell. Null: one for each variant, and more until a possible loss has occurred. */
  readonly seeds: readonly number[] | null;
}

/** Runs a group of cells in a new cluster. It is called concurrently, and may queue the calls. */
export type GroupRunner = (group: CellGroup, seed: number) => Promise<readonly CellRun[]>;

/** Runs the plan, and returns a report for each of its cells. */
export async function runCells(plan: LabPlan, run: GroupRunner): Promise<readonly CellReport[]> {
  const { cells, seeds } = plan;
  const runsByGroup = await Promise.all(
    groupsOf(cells).map(async (group) =>
      seeds === null
        ? runUntilLoss(group, plan, run)
        : (await Promise.all(seeds.map((seed) => run(group, seed)))).flat(),
    ),
  );
  const runs = runsByGroup.flat();
  return cells.map((cell) => {
    const own = runs.filter((each) => each.cell === cellName(cell));
    return reportOf(cell, own, plan);
  });
}

/** Runs each variant of the fault, and then each seed that may show the first loss of a selected cell. */
async function runUntilLoss(
  group: CellGroup,
  { cells, profile }: LabPlan,
  run: GroupRunner,
): Promise<readonly CellRun[]> {
  const selected = new Set(cells.map(cellName));
  const variantCount = VARIANTS[group.kind].length;
  // A group for transactions tests only one cell, so its variants are not worth their time.
  const firstCount = group.type === "records" ? variantCount : 1;
  const firstRuns = Array.from({ length: firstCount }, (_, index) => run(group, index + 1));
  const runs = (await Promise.all(firstRuns)).flat();
  const awaitsLoss = (cell: string): boolean =>
    selected.has(cell) &&
    !runs.some((each) => each.cell === cell && (hasLoss(each) || each.violations.length > 0));
  for (let seed = firstCount + 1; seed <= MAX_ATTEMPTS * variantCount; seed += 1) {
    if (cellsThatMayLose(group, seed, profile).some(awaitsLoss))
      runs.push(...(await run(group, seed)));
  }
  return runs;
}

function cellsThatMayLose(group: CellGroup, seed: number, profile: Profile): readonly string[] {
  const { kind } = group;
  if (group.type === "transactions") {
    const [row] = group.rows;
    return allowedAnomalies(row, kind).length > 0 ? [cellName({ row, kind })] : [];
  }
  const fault = faultOf(kind, seed);
  return topicsOf(group, seed)
    .filter(({ config }) => expect(config, group.startIsr, fault, profile).allowed.length > 0)
    .map(({ cell }) => cell);
}

function reportOf(cell: Cell, runs: readonly CellRun[], { profile }: LabPlan): CellReport {
  const violating = runs.find(({ violations }) => violations.length > 0);
  const losing = runs.find(hasLoss);
  const isMissed = losing === undefined && runs.some(({ allowed }) => allowed.length > 0);
  const { seed } = must(violating ?? losing ?? runs[0], "every cell must have run");
  const options = [
    ...(profile === "durable" ? [] : [`--profile ${profile}`]),
    `--cell ${cellName(cell)} --replay ${seed}`,
  ];
  return {
    cell: cellName(cell),
    configuration: cell.row.name,
    fault: cell.kind,
    guarantee: guaranteeOf(cell, profile),
    expected: cellText(cell, profile),
    observed: observedText(runs),
    result:
      violating !== undefined ? "violation" : isMissed ? "loss not reproduced" : "as expected",
    seed,
    replay: `${holdfastCommand()} lab ${options.join(" ")}`,
    runs,
  };
}

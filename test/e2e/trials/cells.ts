import { must } from "../../../src/base/assert.ts";
import {
  VARIANTS,
  type DurabilityConfig,
  type Fault,
  type Row,
} from "../../../src/lab/matrix/cells.ts";
import { expect, type Loss } from "../../../src/lab/matrix/expectation.ts";
import { type Cell, cellName, columnsOf } from "../../../src/sim/workloads/matrix/grid.ts";
import type { Column } from "../../../src/sim/workloads/matrix/run.ts";
import { type Kind, KINDS } from "./cell-faults.ts";
import { type Outcome, runFault } from "./cell-run.ts";
import { withKeptFolder } from "./kept-folder.ts";
import type { Results } from "./results.ts";

/** Max runs of each variant of a fault while an allowed loss has not been observed yet. */
const MAX_ATTEMPTS = 3;
/**
 * A group of matrix rows that one run can test together, under a fault that works on real
 * processes.
 */
type RealColumn = Column & { readonly kind: Kind };

/** The result of one run of one matrix cell. */
export interface CellTrial extends Outcome {
  readonly cell: string;
  readonly isElrEnabled: boolean;
  readonly variant: string;
  readonly config: DurabilityConfig;
  readonly allowed: readonly Loss[];
  readonly folder?: string;
}

export interface CellSummary {
  readonly cells: number;
  readonly trials: number;
  readonly acked: number;
  readonly violations: number;
  /** Cells that allow a loss but have not shown one yet. */
  readonly notSeen: readonly string[];
}

export function summaryOfCells(trials: readonly CellTrial[]): CellSummary {
  const names = [...new Set(trials.map(({ cell }) => cell))];
  const some = (name: string, predicate: (trial: CellTrial) => boolean): boolean =>
    trials.some((trial) => trial.cell === name && predicate(trial));
  return {
    cells: names.length,
    trials: trials.length,
    acked: trials.reduce((sum, { acked }) => sum + acked, 0),
    violations: trials.reduce((sum, { violations }) => sum + violations.length, 0),
    notSeen: names.filter(
      (name) => some(name, ({ allowed }) => allowed.length > 0) && !some(name, hasLost),
    ),
  };
}

function hasLost({ lost }: CellTrial): boolean {
  return Object.keys(lost).length > 0;
}

/** Runs the selected cells that the results do not cover yet. */
export async function runCells(
  results: Results<CellTrial, CellSummary>,
  { cells, stop }: { readonly cells: readonly Cell[]; readonly stop: AbortSignal },
): Promise<void> {
  const columns = columnsOf(cells).flatMap(({ kind: name, rows, ...column }): RealColumn[] => {
    const kind = KINDS.find((each) => each === name);
    const selected = rows.filter((row) =>
      cells.some((each) => each.row === row && each.kind === kind),
    );
    return kind === undefined ? [] : [{ ...column, kind, rows: selected }];
  });
  // Go round-robin over the columns, so that an interrupted run has covered as many as possible.
  for (let attempt = 0; attempt < 3 * MAX_ATTEMPTS; attempt += 1) {
    for (const column of columns) {
      if (stop.aborted) return;
      if (!isWanted(column, attempt, results)) continue;
      const trials = await runColumn(column, attempt);
      results.add(...trials);
      for (const trial of trials) console.log(textOf(trial));
    }
  }
}

function isWanted(
  { kind, rows, isElrEnabled }: Column,
  attempt: number,
  { entries, summary }: Results<CellTrial, CellSummary>,
): boolean {
  const names = rows.map((row) => cellName({ row, kind }));
  const done = entries.filter(
    (entry) => entry.cell === names[0] && entry.isElrEnabled === isElrEnabled,
  ).length;
  const variantCount = VARIANTS[kind].length;
  if (done > attempt) return false;
  const isUnseen = names.some((name) => summary.notSeen.includes(name));
  return attempt < variantCount || (attempt < MAX_ATTEMPTS * variantCount && isUnseen);
}

async function runColumn(column: RealColumn, attempt: number): Promise<readonly CellTrial[]> {
  const { kind, startIsr, isElrEnabled, rows } = column;
  const variants = VARIANTS[kind];
  const fault = {
    kind,
    variant: must(variants[attempt % variants.length], "a fault must have a variant"),
  };
  const plans = rows.map((row) => ({ row, config: configFor(column, row, fault, attempt) }));
  const { trials, folder } = await withKeptFolder(async (own) => {
    const outcomes = await runFault(own, { startIsr, isElrEnabled, fault, plans }).catch(
      // A failure of the run itself counts against every cell in it.
      (error: unknown) => plans.map(() => ({ ...NOTHING, violations: [String(error)] })),
    );
    const found = plans.map(({ row, config }, index) => ({
      ...{ cell: cellName({ row, kind }), isElrEnabled, variant: fault.variant, config },
      allowed: expect(config, startIsr, fault).allowed,
      ...must(outcomes[index], "each plan must have an outcome"),
    }));
    return { trials: found, violations: found.flatMap(({ violations }) => violations) };
  });
  return folder === undefined ? trials : trials.map((trial) => ({ ...trial, folder }));
}

const NOTHING: Outcome = { acked: 0, lost: {}, gapMs: 0, violations: [] };

/** Picks one of a row's configurations, preferring those that allow a loss under this fault. */
function configFor(
  { startIsr, isElrEnabled }: Column,
  { configs }: Row,
  fault: Fault,
  attempt: number,
): DurabilityConfig {
  const possible = configs.filter((each) => each.isElrEnabled === isElrEnabled);
  const losing = possible.filter((each) => expect(each, startIsr, fault).allowed.length > 0);
  const among = losing.length > 0 ? losing : possible;
  return must(among[attempt % among.length], "a row must have a configuration");
}

function textOf({
  cell,
  variant,
  allowed,
  acked,
  lost,
  gapMs,
  violations,
  folder,
}: CellTrial): string {
  const losses = Object.entries(lost).map(([loss, count]) => `${count} ${loss}`);
  const may = allowed.length === 0 ? "nothing" : allowed.join(" + ");
  const wrong = violations.map((each) => `\n  VIOLATION: ${each}`).join("");
  const left = folder === undefined ? "" : `\n  node data and logs: ${folder}`;
  return (
    `${cell}, ${variant}: ${acked} acked, lost ${losses.join(", ") || "nothing"} (may lose ${may}), ` +
    `${gapMs} ms without an ack${wrong}${left}`
  );
}

import { cellText } from "../../../lab/matrix/cell-text.ts";
import {
  FAULT_KINDS,
  type FaultKind,
  type Replica,
  REPLICAS,
  type Row,
  ROWS,
} from "../../../lab/matrix/cells.ts";
import type { Loss } from "../../../lab/matrix/expectation.ts";
import type { CellRun, Column, ColumnRun } from "./run.ts";

/** A row under a fault, as `A8/power-all`. */
export interface Cell {
  readonly row: Row;
  readonly kind: FaultKind;
}

export type CellVerdict =
  | "as predicted"
  /** What was lost, or the end of writes, is not within what is promised. */
  | "VIOLATION"
  /** Loss is allowed, and no run has lost anything: the fault does not come where it hurts, or the page is wrong. */
  | "not seen";

/** What all runs of a cell came to. */
export interface CellReport extends Cell {
  readonly expected: string;
  /** How many runs lost something in this way. */
  readonly observed: ReadonlyMap<Loss, number>;
  readonly verdict: CellVerdict;
  /** The first seed that shows the violation, or else the loss. */
  readonly witnessSeed: number | null;
  readonly runs: readonly SeedRun[];
}

export interface SeedRun {
  readonly column: ColumnRun;
  readonly cell: CellRun;
}

export function cellName({ row, kind }: Cell): string {
  return `${row.id}/${kind}`;
}

/** The cells of `A8/power-all`, `A8` or `power-all`; all without a name. Empty: there is none. */
export function selectCells(name: string | undefined): readonly Cell[] {
  const all = FAULT_KINDS.flatMap((kind) => ROWS.map((row) => ({ row, kind })));
  return all.filter(
    (cell) => name === undefined || [cellName(cell), cell.row.id, cell.kind].includes(name),
  );
}

/**
 * Rows that one run can show together. All of a start state are in it, whichever are asked for, so that a seed is the same run
 * whatever is asked.
 */
export function columnsOf(cells: readonly Cell[]): readonly Column[] {
  return FAULT_KINDS.flatMap((kind) =>
    ([3, 1] as const).flatMap((startIsr) =>
      [true, false].flatMap((isElrEnabled): Column[] => {
        // While all are in the ISR the ELR is empty: once is enough.
        if (startIsr === 3 && !isElrEnabled) return [];
        const rows = ROWS.filter(
          (row) =>
            row.startIsr === startIsr &&
            row.settings.some((each) => each.isElrEnabled === isElrEnabled),
        );
        const isAsked = cells.some((cell) => cell.kind === kind && rows.includes(cell.row));
        return isAsked ? [{ kind, startIsr, isElrEnabled, rows }] : [];
      }),
    ),
  );
}

export function reportOf(cell: Cell, columns: readonly ColumnRun[]): CellReport {
  const runs = columns
    .filter(({ column }) => column.kind === cell.kind)
    .flatMap((column) =>
      column.cells.filter(({ row }) => row === cell.row).map((one) => ({ column, cell: one })),
    );
  const observed = new Map<Loss, number>();
  for (const { cell: one } of runs) {
    for (const loss of new Set(one.lost.map((each) => each.loss))) {
      observed.set(loss, (observed.get(loss) ?? 0) + 1);
    }
  }
  const violating = runs.find(({ cell: one }) => one.violations.length > 0);
  const losing = runs.find(({ cell: one }) => one.lost.length > 0);
  const mayLose = runs.some(({ cell: one }) => one.expectation.allowed.length > 0);
  const verdict =
    violating !== undefined
      ? "VIOLATION"
      : mayLose && losing === undefined
        ? "not seen"
        : "as predicted";
  return {
    ...cell,
    expected: cellText(cell.row, cell.kind),
    observed,
    verdict,
    witnessSeed: (violating ?? losing)?.column.seed ?? null,
    runs,
  };
}

/** What happened in a run, but for the topics of rows that are not among these cells. */
export function storyOf({ column, story }: ColumnRun, cells: readonly Cell[]): readonly string[] {
  const others = column.rows.filter((row) => !cells.some((cell) => cell.row === row));
  return story.filter((event) => !others.some(({ id }) => event.includes(` ${id}: `)));
}

export interface Exposure {
  readonly records: number;
  readonly bytes: number;
}

/** What was acked and not yet synced when the fault came, by replica. */
export function exposureOf({ outcome }: CellRun): Readonly<Record<Replica, Exposure>> {
  const { acked, faultMs, syncedEndOffsets } = outcome;
  const before = acked.filter(({ ackedMs }) => ackedMs <= faultMs);
  const exposed = (end: number): Exposure => {
    const records = before.filter(({ offset }) => offset >= end);
    return {
      records: records.length,
      bytes: records.reduce((sum, { valueBytes }) => sum + valueBytes, 0),
    };
  };
  return Object.fromEntries(
    REPLICAS.map((replica) => [replica, exposed(syncedEndOffsets?.[replica] ?? 0)]),
  ) as Record<Replica, Exposure>;
}

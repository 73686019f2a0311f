// Selects cells of the durability matrix, and groups them into the runs that test them.
import { must } from "../../base/assert.ts";
import type { Profile } from "../../server/config/profiles.ts";
import {
  type DurabilityConfig,
  type CellFault,
  FAULT_KINDS,
  type CellFaultKind,
  type Row,
  ROWS,
  type StartIsr,
  topicOf,
  type Variant,
  VARIANTS,
} from "./cells.ts";
import { TRANSACTION_ROWS, type TransactionRow } from "./transactions.ts";

/** One cell of the durability matrix: a row (configuration) under a fault. */
export interface Cell {
  readonly row: Row | TransactionRow;
  readonly kind: CellFaultKind;
}

/** Rows with the same initial state. One cluster tests them together, each with its own topic. */
export interface RecordGroup {
  readonly type: "records";
  readonly kind: CellFaultKind;
  readonly startIsr: StartIsr;
  readonly isElrEnabled: boolean;
  readonly rows: readonly Row[];
}

/** A row for transactions. It needs its own cluster, because it configures `__transaction_state`. */
export interface TransactionGroup {
  readonly type: "transactions";
  readonly kind: CellFaultKind;
  readonly rows: readonly [TransactionRow];
}

/** The cells that one cluster tests under one fault. */
export type CellGroup = RecordGroup | TransactionGroup;

/** One run of a group of cells. In the simulator, equal tasks give equal results. */
export interface GroupTask<Group extends CellGroup = CellGroup> {
  readonly group: Group;
  readonly seed: number;
  readonly profile: Profile;
}

/** The topic that tests one cell in one run. */
export interface CellTopic {
  readonly cell: string;
  readonly name: string;
  readonly config: DurabilityConfig;
}

const ALL_ROWS = [...ROWS, ...TRANSACTION_ROWS];

/** All cells of the matrix, ordered by fault. */
export const CELLS: readonly Cell[] = FAULT_KINDS.flatMap((kind) =>
  ALL_ROWS.map((row) => ({ row, kind })),
);

/** Returns `CONFIG/FAULT`, for example `acks=all,min-isr=2,flush=never/power-loss-all`. */
export function cellName({ row, kind }: Cell): string {
  return `${row.name}/${kind}`;
}

/**
 * Returns the cells that match any of the names, each `CONFIG/FAULT`, `CONFIG` or `FAULT`. Without
 * names, returns all. Throws a TypeError that lists the valid choices if a name matches no cell.
 */
export function selectCells(names: readonly string[], among = CELLS): readonly Cell[] {
  const unknown = names.find((name) => !among.some((cell) => matchesName(cell, name)));
  if (unknown !== undefined) throw new TypeError(unknownNameMessage(unknown, among));
  return among.filter(
    (cell) => names.length === 0 || names.some((name) => matchesName(cell, name)),
  );
}

/**
 * Returns the groups that contain the given cells. A group always has every row with its initial
 * state, so that a seed produces the same run whichever cells are selected.
 */
export function groupsOf(cells: readonly Cell[]): readonly CellGroup[] {
  const all = FAULT_KINDS.flatMap((kind): CellGroup[] => [
    // With a full ISR the ELR is empty, so disabling it would change nothing.
    recordGroup(kind, 3, true),
    recordGroup(kind, 1, true),
    recordGroup(kind, 1, false),
    ...TRANSACTION_ROWS.map((row) => ({ type: "transactions", kind, rows: [row] }) as const),
  ]);
  return all.filter(({ kind, rows }) =>
    cells.some((cell) => cell.kind === kind && rows.some((row) => row === cell.row)),
  );
}

/** Returns the fault that a seed injects. Consecutive seeds rotate through its variants. */
export function faultOf(kind: CellFaultKind, seed: number): CellFault {
  const variants: readonly Variant[] = VARIANTS[kind];
  return { kind, variant: must(variants[(seed - 1) % variants.length], "seeds start at 1") };
}

/** Returns the topics of a run. After each round of variants, the rows take their next configuration. */
export function topicsOf({ kind, isElrEnabled, rows }: RecordGroup, seed: number): CellTopic[] {
  const variantCount = VARIANTS[kind].length;
  return rows.map((row) => {
    const possible = row.configs.filter((each) => each.isElrEnabled === isElrEnabled);
    // The later variants mostly need an unclean election to lose records, so start with the last
    // configuration, which enables it.
    const first = (seed - 1) % variantCount > 0 ? possible.length - 1 : 0;
    const index = (first + Math.floor((seed - 1) / variantCount)) % possible.length;
    const config = must(possible[index], "a row must have a configuration");
    return { cell: cellName({ row, kind }), name: topicOf(row), config };
  });
}

function recordGroup(kind: CellFaultKind, startIsr: StartIsr, isElrEnabled: boolean): RecordGroup {
  const rows = ROWS.filter(
    (row) =>
      row.startIsr === startIsr && row.configs.some((each) => each.isElrEnabled === isElrEnabled),
  );
  return { type: "records", kind, startIsr, isElrEnabled, rows };
}

function matchesName(cell: Cell, name: string): boolean {
  return [cellName(cell), cell.row.name, cell.kind].includes(name);
}

function unknownNameMessage(name: string, among: readonly Cell[]): string {
  const rowNames = new Set(among.map(({ row }) => row.name));
  const configs = ["Valid configurations:", ...rowNames].join("\n  ");
  const faults = ["Valid faults:", ...new Set(among.map(({ kind }) => kind))].join("\n  ");
  const slash = name.indexOf("/");
  if (slash < 0) return `Unknown configuration or fault "${name}".\n${configs}\n${faults}`;
  const config = name.slice(0, slash);
  return rowNames.has(config)
    ? `Unknown fault "${name.slice(slash + 1)}".\n${faults}`
    : `Unknown configuration "${config}".\n${configs}`;
}

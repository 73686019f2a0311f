import { parseArgs } from "node:util";
import { type Cell, selectCells } from "../../../src/sim/workloads/matrix/grid.ts";
import { KINDS } from "./cell-faults.ts";

/** The command-line options of the trials. */
export interface TrialOptions {
  /** Total number of rounds of each kind, including those already in the results. */
  readonly rounds: { readonly kill: number; readonly power: number };
  /** The matrix cells to run, or null for none. */
  readonly cells: { readonly names: string; readonly cells: readonly Cell[] } | null;
  readonly results: string;
}

/**
 * The matrix rows that run on real processes: the most informative ones. The simulator runs all
 * rows.
 */
const ROW_IDS = /^(A([2-9]|10)|B[1-8])$/;

/** Parses the arguments. Throws TypeError if they are invalid or select nothing. */
export function parseOptions(args: readonly string[]): TrialOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      kill: { type: "string", default: "0" },
      power: { type: "string", default: "0" },
      cells: { type: "string" },
      results: { type: "string", default: "docs/results" },
    },
  });
  const rounds = {
    kill: countOf("--kill", values.kill),
    power: countOf("--power", values.power),
  };
  if (rounds.kill + rounds.power === 0 && values.cells === undefined) {
    throw new TypeError("nothing to run; for example: --kill 500 --power 200 --cells all");
  }
  const cells =
    values.cells === undefined ? null : { names: values.cells, cells: cellsOf(values.cells) };
  return { rounds, cells, results: values.results };
}

/**
 * Resolves `all`, or a comma-separated list of the simulator's names for cells, rows and faults.
 */
function cellsOf(names: string): readonly Cell[] {
  return names.split(",").flatMap((name) => {
    const cells = selectCells(name === "all" ? undefined : name).filter(
      ({ row, kind }) => ROW_IDS.test(row.id) && KINDS.some((each) => each === kind),
    );
    if (cells.length > 0) return cells;
    throw new TypeError(
      `--cells ${name}: no such cell runs on real processes; use all, a row such as A8, a fault ` +
        `(${KINDS.join(", ")}), or both: A8/power-all`,
    );
  });
}

function countOf(option: string, text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  throw new TypeError(`${option} ${text}: expected a number of rounds`);
}

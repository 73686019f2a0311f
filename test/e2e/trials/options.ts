import { parseArgs } from "node:util";
import { type Cell, matchesName, selectCells } from "../../../src/sim/workloads/matrix/grid.ts";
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
 * The cells that run on real processes. The least informative rows are left to the simulator:
 * acks=0, min-isr=3, and unclean election with min-isr=2.
 */
const REAL_CELLS = selectCells(undefined).filter(
  ({ row, kind }) =>
    KINDS.some((each) => each === kind) && !/acks=0|min-isr=3|min-isr=2.*unclean=on/.test(row.name),
);

/** Parses the arguments. Throws TypeError if they are invalid or select nothing. */
export function parseOptions(args: readonly string[]): TrialOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      kill: { type: "string", default: "0" },
      power: { type: "string", default: "0" },
      cells: { type: "string", multiple: true },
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
    values.cells === undefined
      ? null
      : { names: values.cells.join(" "), cells: values.cells.flatMap(cellsOf) };
  return { rounds, cells, results: values.results };
}

/** Resolves one `--cells` value: `all`, `CONFIG/FAULT`, `CONFIG` or `FAULT`. */
function cellsOf(name: string): readonly Cell[] {
  const cells = REAL_CELLS.filter((cell) => name === "all" || matchesName(cell, name));
  if (cells.length > 0) return cells;
  const configs = new Set(REAL_CELLS.map(({ row }) => row.name));
  throw new TypeError(
    [
      `--cells ${name}: no such cell runs on real processes. Use all, CONFIG/FAULT, CONFIG or FAULT.`,
      ["Valid configurations:", ...configs].join("\n  "),
      ["Valid faults:", ...KINDS].join("\n  "),
    ].join("\n"),
  );
}

function countOf(option: string, text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  throw new TypeError(`${option} ${text}: expected a number of rounds`);
}

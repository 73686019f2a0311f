// Formats the report of `holdfast lab` for the terminal.
import { countText } from "../../lab/matrix/cell-text.ts";
import { FAULTS } from "../../lab/matrix/cells.ts";
import { type CellReport, hasLoss, type LabReport } from "../../lab/matrix/results.ts";
import { sections, table } from "../common/table.ts";

/** Formats one line per fault, and then the cells with a violation in full. */
export function overviewText({ cells }: LabReport): string {
  const rows = [...new Set(cells.map(({ fault }) => fault))].map((fault) => {
    const own = cells.filter((cell) => cell.fault === fault);
    const losing = own.filter(({ runs }) => runs.some(hasLoss));
    return [fault, FAULTS[fault], `${losing.length} of ${own.length}`, violating(own).length];
  });
  return sections(
    table(["FAULT", "WHAT HAPPENS", "CONFIGURATIONS THAT LOST ACKS", "VIOLATIONS"], rows),
    cellsText(violating(cells)),
  );
}

/** Formats each cell's expected and observed outcomes, and its first violation. */
export function cellsText(cells: readonly CellReport[]): string {
  return sections(
    ...cells.map(({ cell, result, expected, observed, replay, runs }) => {
      const [violation] = runs.flatMap(({ violations }) => violations);
      return [
        `${cell}: ${result === "violation" ? "VIOLATION" : result}`,
        `expected: ${expected}`,
        `observed: ${observed}`,
        ...(violation === undefined ? [] : [`problem:  ${violation}`]),
        `replay:   ${replay}`,
      ].join("\n  ");
    }),
  );
}

/** Formats the totals, and the path of the page if one was written. */
export function summaryText({ cells, profile, seconds }: LabReport, page: string | null): string {
  const missedCount = cells.filter(({ result }) => result === "loss not reproduced").length;
  const counts = [
    countText(violating(cells).length, "violation"),
    ...(missedCount === 0
      ? []
      : [`${countText(missedCount, "cell")} whose loss was not reproduced`]),
  ];
  const totals = `${countText(cells.length, "cell")} with the ${profile} profile in ${seconds.toFixed(1)} s: ${counts.join(", ")}`;
  return page === null ? totals : `${totals}\nReport: ${page}`;
}

function violating(cells: readonly CellReport[]): readonly CellReport[] {
  return cells.filter(({ result }) => result === "violation");
}

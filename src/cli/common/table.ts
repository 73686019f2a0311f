import { printable } from "../../audit/report/text/printable.ts";

/** Aligns the cells in columns below their headings. Returns "" if there are no rows. */
export function table(
  headings: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  if (rows.length === 0) return "";
  const cells = [headings, ...rows.map((row) => row.map((cell) => printable(String(cell))))];
  const widths = headings.map((_, column) =>
    cells.reduce((max, row) => Math.max(max, row[column]?.length ?? 0), 0),
  );
  const lines = cells.map((row) => row.map((cell, column) => cell.padEnd(widths[column] ?? 0)));
  return lines.map((line) => line.join("  ").trimEnd()).join("\n");
}

/** Joins the sections that are not empty, with a blank line between them. */
export function sections(...texts: readonly string[]): string {
  return texts.filter((text) => text !== "").join("\n\n");
}

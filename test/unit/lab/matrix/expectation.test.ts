import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { cellText } from "../../../../src/lab/matrix/cell-text.ts";
import { FAULT_KINDS, ROWS } from "../../../../src/lab/matrix/cells.ts";

/** The cells of a table's line in docs/reliability.md, without what is only there for the eye. */
function documentedCells(id: string): readonly string[] {
  const page = readFileSync("docs/guide/durability.md", "utf8")
    .replaceAll("**", "")
    .replaceAll("\\", "");
  const line = page.split("\n").find((each) => each.startsWith(`| ${id} |`));
  const cells = line!.split("|").slice(1, -1);
  return cells.slice(-FAULT_KINDS.length).map((cell) => cell.trim());
}

describe("what a setting promises", () => {
  test.each(ROWS.filter(({ id }) => id !== "A1"))("$id is what the documents say", (row) => {
    expect(FAULT_KINDS.map((kind) => cellText(row, kind))).toEqual(documentedCells(row.id));
  });

  test("of acks=0 nothing is acked, so nothing acked is lost", () => {
    const [row] = ROWS;
    expect(FAULT_KINDS.map((kind) => cellText(row!, kind))).toEqual(FAULT_KINDS.map(() => "n/a"));
    expect(documentedCells("A1")[0]).toMatch(/^n\/a: nothing is acked/);
  });
});

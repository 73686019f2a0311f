import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { cellText, guaranteeOf } from "../../../../src/lab/matrix/cell-text.ts";
import { FAULT_KINDS, ROWS } from "../../../../src/lab/matrix/cells.ts";
import { selectCells } from "../../../../src/lab/matrix/grid.ts";

const PAGE = readFileSync("docs/broker/durability.md", "utf8");

/** The columns of the page's outcome tables: a row name, and its outcome text by fault. */
const COLUMNS = PAGE.split("\n\n")
  .filter((block) => block.startsWith("| Fault |"))
  .flatMap((table) => {
    const [header, , ...lines] = table.trim().split("\n").map(splitTableLine);
    return header!.slice(1).flatMap((names, index) => {
      const outcomes = lines.flatMap(([faults, ...texts]) =>
        faults!.split(", ").map((fault) => [fault, texts[index]]),
      );
      return names.split(", ").map((name) => ({ name, outcomes }));
    });
  });

/** The table of the cells in which a weaker flush policy differs from `flush.messages=1`. */
const EXCEPTIONS = PAGE.split("\n\n")
  .find((block) => block.startsWith("| Configurations |"))!
  .trim()
  .split("\n")
  .slice(2)
  .map(splitTableLine)
  .map(([names, faults, text]) => ({
    names: names!.split(", "),
    faults: faults!.split(", "),
    text,
  }));

const DOCUMENTED = [
  ...COLUMNS,
  ...Array.from(new Set(EXCEPTIONS.flatMap(({ names }) => names)), (name) => {
    const fsynced = name.replace(/flush(=never|\.ms=1000)/, "flush.messages=1");
    const exceptions = EXCEPTIONS.filter(({ names }) => names.includes(name));
    const outcomes = COLUMNS.find((column) => column.name === fsynced)!.outcomes.map(
      ([fault, text]) => [
        fault,
        exceptions.find(({ faults }) => faults.includes(fault!))?.text ?? text,
      ],
    );
    return { name, outcomes };
  }),
];

function splitTableLine(line: string): string[] {
  const cells = line.replaceAll("`", "").split("|").slice(1, -1);
  return cells.map((cell) => cell.trim());
}

describe("docs/broker/durability.md", () => {
  const ackedRows = ROWS.filter(({ name }) => name !== "acks=0");

  test("describes each row that acknowledges records exactly once", () => {
    expect(DOCUMENTED.map(({ name }) => name).sort()).toEqual(
      ackedRows.map(({ name }) => name).sort(),
    );
  });

  test.each(ackedRows)("shows the predicted outcomes of $name", (row) => {
    const { outcomes } = DOCUMENTED.find(({ name }) => name === row.name)!;
    const predicted = FAULT_KINDS.map((kind) => [kind, cellText({ row, kind }, "durable")]);
    expect(outcomes.map(String).sort()).toEqual(predicted.map(String).sort());
  });

  test("gives no guarantee for acks=0", () => {
    const row = ROWS.find(({ name }) => name === "acks=0")!;
    for (const kind of FAULT_KINDS) expect(cellText({ row, kind }, "durable")).toBe("no guarantee");
    expect(PAGE).toContain("With `acks=0` nothing is acknowledged, so there is no guarantee");
  });
});

test.for(["durable", "kafka"] as const)("each guarantee agrees with its text in %s", (profile) => {
  for (const cell of selectCells([])) {
    const text = cellText(cell, profile);
    const loss = text === "no guarantee" ? "none" : "may-lose";
    const keepsAll = /^(no loss[^;]*|atomic and durable)$/.test(text);
    expect(guaranteeOf(cell, profile), text).toBe(keepsAll ? "keeps-all" : loss);
  }
});

describe("the kafka profile", () => {
  test.each([
    [
      "min-isr=1,flush.messages=1,only-leader-in-sync,unclean-election/crash-all",
      /^no loss/,
      /^loses records dropped by an unclean election$/,
    ],
    ["acks=1,flush=never/zombie-leader", "(until its lease ends)", /deposed leader$/],
    ["acks=all,min-isr=2,flush.ms=1000/power-loss-all", "(up to flush.ms)", /not fsynced$/],
    ["acks=all,min-isr=2,flush=never/slow-disk", /^no loss$/, "no loss, writes stop"],
    [
      "acks=all,min-isr=2,flush=never,only-leader-in-sync,no-eligible-leader-replicas/leader-power-loss",
      "no loss, writes stop",
      "loses records not fsynced",
    ],
    [
      "min-isr=1,flush=never,only-leader-in-sync,unclean-election/full-disk",
      "no loss, writes stop",
      "loses records dropped by an unclean election",
    ],
  ])("has a worse outcome for %s", (name, durable, kafka) => {
    const [cell] = selectCells([name]);
    expect(cellText(cell!, "durable")).toMatch(durable);
    expect(cellText(cell!, "kafka")).toMatch(kafka);
  });
});

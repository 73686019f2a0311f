import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { cellText } from "../../../../src/lab/matrix/cell-text.ts";
import {
  type DurabilitySettings,
  FAULT_KINDS,
  type Fault,
  type Flush,
  ROWS,
  type StartIsr,
} from "../../../../src/lab/matrix/cells.ts";
import { expect as expectedOf } from "../../../../src/lab/matrix/expectation.ts";

/** The cells of a table's line in docs/reliability.md, without what is only there for the eye. */
function documentedCells(id: string): readonly string[] {
  const page = readFileSync("docs/reliability.md", "utf8")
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

/** Columns of `toy-model.txt`, what docs/durability-toy-model.py prints. There, all replicas always return. */
const MODELLED: readonly Fault[] = [
  { kind: "kill-leader", course: "usual" },
  { kind: "kill-all", course: "all return" },
  { kind: "power-leader", course: "usual" },
  { kind: "power-all", course: "all return" },
  { kind: "partition-leader", course: "usual" },
  { kind: "disk-full", course: "usual" },
  { kind: "fsync-error", course: "usual" },
];
const FLUSHES: Readonly<Record<string, Flush>> = { inf: "never", T: "interval", "1": "every" };

interface ModelledState {
  readonly name: string;
  readonly startIsr: StartIsr;
  readonly settings: DurabilitySettings;
  /** Of 1,000 seeds, by fault. */
  readonly losingSeeds: readonly number[];
}

function modelledStates(): readonly ModelledState[] {
  const lines = readFileSync("test/unit/lab/matrix/toy-model.txt", "utf8").split("\n");
  return lines
    .map((line) => line.trim().split(/\s+/))
    .filter(([state]) => /^S[123]$/.test(state!))
    .map((fields) => {
      const [state, acks, min, flush, unclean, elr, ...counts] = fields;
      return {
        name: fields.slice(0, 6).join(" "),
        startIsr: Number(state!.slice(1)) as StartIsr,
        settings: {
          acks: acks === "all" ? "all" : 1,
          minInsyncReplicas: Number(min) as 1 | 2 | 3,
          flush: FLUSHES[flush!]!,
          isUncleanElectionEnabled: unclean === "on",
          isElrEnabled: elr === "on",
        },
        losingSeeds: counts.map(Number),
      };
    });
}

describe("the toy model of the rules comes to the same", () => {
  const states = modelledStates();

  test("it has all settings in all start states", () => {
    expect(states).toHaveLength(84);
  });

  test.each(states)("$name", ({ startIsr, settings, losingSeeds }) => {
    const loses = MODELLED.map((fault) => expectedOf(settings, startIsr, fault).allowed.length > 0);
    expect(loses).toEqual(losingSeeds.map((count) => count > 0));
  });
});

import type { DurabilityConfig, Row } from "../../../lab/matrix/cells.ts";
import { LOSSES } from "../../../lab/matrix/expectation.ts";
import { cellName, type CellReport, type CellResult } from "./grid.ts";

type Paint = (text: string) => string;

export interface Colours {
  readonly bold: Paint;
  readonly good: Paint;
  readonly loss: Paint;
  readonly bad: Paint;
}

const plain: Paint = (text) => text;
export const NO_COLOURS: Colours = { bold: plain, good: plain, loss: plain, bad: plain };

const ansi =
  (code: number): Paint =>
  (text) =>
    `\u001b[${code}m${text}\u001b[0m`;
export const TERMINAL_COLOURS: Colours = {
  bold: ansi(1),
  good: ansi(32),
  loss: ansi(33),
  bad: ansi(31),
};

const WIDTHS = { cell: 21, settings: 25, expected: 34, observed: 38, verdict: 13 };

export function headOf(title: string, { bold }: Colours): string {
  const names = Object.entries(WIDTHS).map(([name, width]) => name.padEnd(width));
  return `\n${bold(title)}\n${[...names, "witness"].join(" ")}`;
}

export function lineOf(report: CellReport, colours: Colours): string {
  const { row, expected, observed, verdict, witnessSeed, runs } = report;
  const seen = [...observed].map(([loss, count]) => `${loss} in ${count}`).join(", ");
  const lostCount = runs.reduce((sum, { cell }) => sum + cell.lost.length, 0);
  const summary = row.settings.every(({ acks }) => acks === 0)
    ? unackedText(runs)
    : seen === ""
      ? `0 of ${runs.length} runs lose`
      : `${seen} of ${runs.length} runs, ${lostCount} records`;
  const paint = verdict === "VIOLATION" ? colours.bad : seen === "" ? colours.good : colours.loss;
  const witness = witnessSeed === null ? "" : `seed ${witnessSeed}`;
  const line = [
    cellName(report).padEnd(WIDTHS.cell),
    settingsText(row).padEnd(WIDTHS.settings),
    expected.padEnd(WIDTHS.expected),
    paint(summary.padEnd(WIDTHS.observed)),
    paintVerdict(verdict, colours)(verdict.padEnd(WIDTHS.verdict)),
    witness,
  ].join(" ");
  const [violation] = runs.flatMap(({ column, cell }) =>
    cell.violations.map((text) => `seed ${column.seed}, ${column.course}: ${text}`),
  );
  const repeat = `npm run sim -- --matrix --cell ${cellName(report)} --replay ${witnessSeed}`;
  if (violation === undefined) return line.trimEnd();
  return `${line}\n    ${colours.bad(violation)}\n    repeat it with: ${repeat}`;
}

/** Returns a one-line definition of each loss class that was observed. */
export function legendOf(reports: readonly CellReport[]): readonly string[] {
  const seen = new Set(reports.flatMap(({ observed }) => [...observed.keys()]));
  return [...seen].map((loss) => `${loss}: ${LOSSES[loss]}`);
}

/** Summarizes acks=0 runs. Nothing is guaranteed, so missing records are only counted. */
function unackedText(runs: CellReport["runs"]): string {
  const sent = runs.reduce((sum, { cell }) => sum + cell.outcome.sentCount, 0);
  const missing = runs.reduce((sum, { cell }) => sum + missingOf(cell.outcome), 0);
  return `${missing} of ${sent} sent are not there`;
}

/**
 * Returns the number of sent records that are not in the log. The log also has the final marker
 * record.
 */
function missingOf({ sentCount, found }: CellReport["runs"][number]["cell"]["outcome"]): number {
  return sentCount + 1 - found.size;
}

function paintVerdict(verdict: CellResult, { good, loss, bad }: Colours): Paint {
  if (verdict === "as predicted") return good;
  return verdict === "VIOLATION" ? bad : loss;
}

const FLUSH_TEXTS = { never: "∞", interval: "T", every: "1" } as const;

/** What the settings of a row have in common, as docs/reliability.md writes it. */
function settingsText({ settings }: Row): string {
  const acks = [...new Set(settings.map((each) => each.acks))];
  const [first] = settings;
  if (first === undefined) return "";
  const common = (of: (each: DurabilityConfig) => boolean, name: string): string => {
    const values = new Set(settings.map(of));
    return values.size > 1 ? "" : ` ${name}${values.has(true) ? "+" : "-"}`;
  };
  const ofAcks = acks.includes("all")
    ? `${acks.join("/")} min${first.minInsyncReplicas}`
    : acks.join();
  return (
    `${ofAcks} ${FLUSH_TEXTS[first.flush]}` +
    common((each) => each.isUncleanElectionEnabled, "unclean") +
    common((each) => each.isElrEnabled, "elr")
  );
}

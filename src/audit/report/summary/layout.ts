// Lays out a summary as text: for a file or a test's failure message, or for a terminal or its log.
import type { Conclusion } from "./verdict.ts";
import { countOf } from "../text/grammar.ts";
import { printable } from "../text/printable.ts";

/** The max width of the text. Only a word or a command that is longer than a line exceeds it. */
export const SCREEN = { columns: 120 } as const;
/** The HTML report has the other warnings. */
const MAX_SHOWN_WARNINGS = 10;

/** The parameters of the ANSI escape sequence for each style of line. */
const STYLES = {
  passed: "1;32",
  failed: "1;31",
  inconclusive: "1;33",
  error: "1;31",
  known: "33",
  warning: "33",
  heading: "1",
  fix: "36",
} as const;

export interface Line {
  readonly text: string;
  readonly style?: keyof typeof STYLES | undefined;
  /** Set for a paragraph, which is wrapped to the width of the output and aligned after this prefix. */
  readonly prefix?: string;
}

/** A finding, a doubt or a warning. */
export type Entry = readonly Line[];

/** A warning in full, and in the short form for a terminal. */
export interface WarningEntry {
  readonly whole: Entry;
  readonly brief: Line;
}

/** The result of an audit, a run or an exploration. */
export interface Summary {
  readonly conclusion: Conclusion;
  /** The reasons for the verdict, the most important first. */
  readonly reasons: readonly Entry[];
  readonly warnings: readonly WarningEntry[];
  /** The coverage and the counts of an audit, as lines of text. */
  readonly details: readonly string[];
  /** The counts, as lines of text. */
  readonly totals: readonly string[];
}

/** A path or a command, after its label. */
export type Pointer = readonly [label: string, value: string];

const BLANK: Line = { text: "" };

/** Formats the verdict, and then every entry in full. The verdict is one line, because it may become a heading. */
export function formatWhole(
  summary: Summary,
  hasColor = false,
  reword = (line: Line) => line,
): string {
  const { conclusion } = summary;
  const verdict = { text: verdictOf(conclusion), style: conclusion.verdict };
  const lines = [
    ...spaced([verdict, ...contextOf(summary, "  ")]),
    ...summary.reasons.flatMap(spaced),
    ...spaced(summary.warnings.flatMap(({ whole }) => whole)),
  ];
  return formatLines(lines.slice(0, -1).map(reword), hasColor);
}

/**
 * Formats every reason in full, then the warnings, the pointers, and the verdict last. If there is a pointer to a
 * report, it shortens the warnings and leaves out the details.
 */
export function formatScreen(
  summary: Summary,
  pointers: readonly Pointer[],
  hasColor = false,
  columns?: number,
): string {
  const { conclusion, reasons, warnings } = summary;
  const lines = [
    ...reasons.flatMap(spaced),
    ...spaced(pointers.length === 0 ? warnings.flatMap(({ whole }) => whole) : inBrief(warnings)),
    ...spaced(pointers.map((pointer) => ({ text: pointer.join(": ") }))),
    ...contextOf(pointers.length === 0 ? summary : { ...summary, details: [] }, ""),
    paragraph("", verdictOf(conclusion), conclusion.verdict),
  ];
  return formatLines(lines, hasColor, columns);
}

function inBrief(warnings: readonly WarningEntry[]): Line[] {
  const shown = warnings.slice(0, MAX_SHOWN_WARNINGS).map(({ brief }) => brief);
  const rest = warnings.length - shown.length;
  return rest === 0
    ? shown
    : [...shown, { text: `The HTML report has ${countOf(rest, "more warning")}.` }];
}

function verdictOf({ label, headline }: Conclusion): string {
  return `${label.toUpperCase()}: ${headline}`;
}

function contextOf({ conclusion, details, totals }: Summary, indent: string): Line[] {
  return [...conclusion.notes, ...details, ...totals].map((text) => paragraph(indent, text));
}

function spaced(lines: readonly Line[]): readonly Line[] {
  return lines.length === 0 ? [] : [...lines, BLANK];
}

/** All text passes through here, so a client's key or id can neither add a line nor send an escape. */
export function formatLines(
  lines: readonly Line[],
  hasColor = false,
  columns: number = SCREEN.columns,
): string {
  const width = Math.min(columns, SCREEN.columns);
  const wrapped = lines.flatMap((line) =>
    line.prefix === undefined ? line : wrap(line.prefix, line.text, line.style, width),
  );
  const texts = wrapped.map(({ text, style }) =>
    hasColor && style !== undefined
      ? `\u001B[${STYLES[style]}m${printable(text)}\u001B[0m`
      : printable(text),
  );
  return texts.join("\n");
}

/** Returns a text that {@link formatLines} wraps. */
export function paragraph(prefix: string, text: string, style?: Line["style"]): Line {
  return { prefix, text, style };
}

/**
 * Breaks a text between words. Its lines are aligned after the prefix, and none but the first starts at the margin.
 * `wrap-ansi` has no such hanging indent, and normalizes Unicode, which would alter a quoted key.
 */
export function wrap(
  prefix: string,
  text: string,
  style?: Line["style"],
  columns: number = SCREEN.columns,
): Line[] {
  const indent = " ".repeat(Math.max(prefix.length, 2));
  const [first, ...words] = printable(text).split(" ");
  const lines: string[] = [];
  let line = `${prefix}${first}`;
  for (const word of words) {
    if (line.length + word.length < columns) line += ` ${word}`;
    else if (word !== "") {
      lines.push(line);
      line = `${indent}${word}`;
    }
  }
  return [...lines, line].map((each) => ({ text: each, style }));
}

/** Like {@link paragraph}, but keeps only the first sentence, and those after it that fit on a line of the max width. */
export function abridge(prefix: string, text: string, style?: Line["style"]): Line {
  const sentences = text.split(/(?<=\.) (?=[A-Z])/);
  const starts = sentences.map((_, index) => sentences.slice(0, index + 1).join(" "));
  const kept = starts.findLast(({ length }) => prefix.length + length <= SCREEN.columns);
  return paragraph(prefix, kept ?? starts[0] ?? "", style);
}

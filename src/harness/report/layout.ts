// Lays out a summary as text: whole for a file or a test's failure message, or on one screen for a terminal.
import type { Conclusion } from "./verdict.ts";
import { countOf, printable } from "./text.ts";

/** The size of the screen. Only a word or a command that is longer than a line exceeds it. */
export const SCREEN = { lines: 40, columns: 120 } as const;
/** An entry gets shorter to leave a line each to at most this many of the errors after it. */
const MAX_RESERVED_LINES = 6;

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
}

/** A cause, a failure, a doubt or a warning, in several lengths. The longest form comes first. */
export type Entry = readonly (readonly Line[])[];

/** The result of an audit, a run or an exploration. */
export interface Summary {
  readonly conclusion: Conclusion;
  /** The reasons for the verdict, the most important first. */
  readonly reasons: readonly Entry[];
  readonly warnings: readonly Entry[];
  /** The counts, as lines of text. */
  readonly totals: readonly string[];
}

/** A path or a command, after its label. */
export type Pointer = readonly [label: string, value: string];

const BLANK: Line = { text: "" };

/** Formats the verdict, and then every entry in full. The verdict is one line, because it may become a heading. */
export function formatWhole(summary: Summary, hasColor = false): string {
  const { conclusion } = summary;
  const verdict = { text: verdictOf(conclusion), style: conclusion.verdict };
  const lines = [...spaced([verdict, ...contextOf(summary, "  ")]), ...inFull(summary)];
  return formatLines(lines.slice(0, -1), hasColor);
}

/**
 * Formats the entries that fit on one screen, then the pointers, and the verdict last. Without a pointer there is no
 * report that has the rest, so every entry is shown in full.
 */
export function formatScreen(
  summary: Summary,
  pointers: readonly Pointer[],
  hasColor = false,
): string {
  const { conclusion } = summary;
  const footer = [
    ...spaced(pointers.map((pointer) => ({ text: pointer.join(": ") }))),
    ...contextOf(summary, ""),
    ...wrap("", verdictOf(conclusion), conclusion.verdict),
  ];
  // A blank line separates the screen from the progress, and another one the entries from the footer.
  const entries =
    pointers.length === 0 ? inFull(summary) : fit(summary, SCREEN.lines - footer.length - 2);
  return formatLines(
    [...(entries.at(-1) === BLANK ? entries : spaced(entries)), ...footer],
    hasColor,
  );
}

function inFull({ reasons, warnings }: Summary): Line[] {
  return [
    ...reasons.flatMap(([whole = []]) => spaced(whole)),
    ...spaced(warnings.flatMap(([whole = []]) => whole)),
  ];
}

/** Takes the longest form of each reason that fits, and the shortest of each warning. Counts the entries that remain. */
function fit({ reasons, warnings }: Summary, lineCount: number): Line[] {
  const lines: Line[] = [];
  const entries = [...reasons, ...warnings.map((forms) => forms.slice(-1))];
  for (const [index, forms] of entries.entries()) {
    const isReason = index < reasons.length;
    const laterCount = Math.max(reasons.length - index - 1, 0);
    const free = lineCount - lines.length - (index < entries.length - 1 ? 1 : 0);
    const blocks = forms.map((form) => (isReason && form.length > 1 ? spaced(form) : form));
    const block =
      blocks.find(({ length }) => length <= free - Math.min(laterCount, MAX_RESERVED_LINES)) ??
      blocks.findLast(({ length }) => length <= free || index === 0);
    if (block === undefined) {
      const rest = [
        ...(isReason ? [countOf(laterCount + 1, "more problem")] : []),
        ...(warnings.length > 0
          ? [countOf(Math.min(warnings.length, entries.length - index), "more warning")]
          : []),
      ];
      return [...lines, { text: `The HTML report has ${rest.join(" and ")}.` }];
    }
    lines.push(...block);
  }
  return lines;
}

function verdictOf({ label, headline }: Conclusion): string {
  return `${label.toUpperCase()}: ${headline}`;
}

function contextOf({ conclusion, totals }: Summary, indent: string): Line[] {
  return [...conclusion.notes, ...totals].flatMap((text) => wrap(indent, text));
}

function spaced(lines: readonly Line[]): readonly Line[] {
  return lines.length === 0 ? [] : [...lines, BLANK];
}

/** All text passes through here, so a client's key or id can neither add a line nor send an escape. */
export function formatLines(lines: readonly Line[], hasColor = false): string {
  const texts = lines.map(({ text, style }) =>
    hasColor && style !== undefined
      ? `\u001B[${STYLES[style]}m${printable(text)}\u001B[0m`
      : printable(text),
  );
  return texts.join("\n");
}

/** Breaks a text between words. Its lines are aligned after the prefix, and none but the first starts at the margin. */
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

/** Like {@link wrap}, but keeps only the first sentence, and those after it that fit on the same line. */
export function abridge(prefix: string, text: string, style?: Line["style"]): Line[] {
  const sentences = text.split(/(?<=\.) (?=[A-Z])/);
  const starts = sentences.map((_, index) =>
    wrap(prefix, sentences.slice(0, index + 1).join(" "), style),
  );
  return starts.findLast(({ length }) => length === 1) ?? starts[0] ?? [];
}

/** Truncates a text to one line. It must have nothing that the user is to copy. */
export function clip(text: string, columns: number = SCREEN.columns): string {
  const shown = printable(text);
  return shown.length <= columns ? shown : `${shown.slice(0, columns - 3).replace(/ \S*$/, "")}...`;
}

// The pieces of text that all sentences and formats share.
import type { FaultEvent, OffsetRange } from "../../checks/results/types.ts";
import type { Finding, Quote, TraceStep } from "../model/types.ts";

/** A table with the words for each code of a union. */
export type WordsByCode<Union extends { readonly code: string }, Words> = {
  readonly [Code in Union["code"]]: (item: Union & { readonly code: Code }) => Words;
};

const MAX_LISTED_ITEMS = 5;

/** Characters that control a terminal, reorder the text around them, or are invalid in XML. */
const UNPRINTABLE = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}\p{Noncharacter_Code_Point}]/gu;

/** Replaces unprintable characters, including line breaks, with escapes such as `\u{1b}`, and a tab with spaces. */
export function printable(text: string): string {
  return text
    .replaceAll("\t", "  ")
    .replace(UNPRINTABLE, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`);
}

/** Like `printable`, but keeps line breaks and tabs. Its escapes are those of JSON, so a line of JSON keeps its meaning. */
export function printableLines(text: string): string {
  const escape = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(UNPRINTABLE, (character) => character.replace(/[^\n\t]/g, escape));
}

/** Makes text safe as the content of an HTML or XML element, or as a quoted attribute value. */
export function escapeMarkup(text: string): string {
  return printable(text).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** For example "12,345". */
export function formatCount(count: number): string {
  return count.toLocaleString("en-US");
}

/** For example "1,200 sent, 7 stored". */
export function formatCounts(counts: Readonly<Record<string, number>>, separator = ", "): string {
  const texts = Object.entries(counts).map(([name, count]) => `${formatCount(count)} ${name}`);
  return texts.join(separator);
}

export function withoutZeros(counts: Readonly<Record<string, number>>): Record<string, number> {
  return Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));
}

/** For example "1 record" or "1,200 records". */
export function countOf(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** For example "4.2 s". */
export function formatSeconds(durationMs: number): string {
  return `${(durationMs / 1000).toFixed(1)} s`;
}

/** The time of a trace's step or of a line of output, such as "4.215 s". */
export function formatStepTime({ timeMs }: Pick<TraceStep, "timeMs">, originMs: number): string {
  return `${((timeMs - originMs) / 1000).toFixed(3)} s`;
}

/** For example "worker: Cannot store the order (12 times)". */
export function formatQuote({ process, text, count }: Quote): string {
  return `${process}: ${text}${count === 1 ? "" : ` (${formatCount(count)} times)`}`;
}

/** Joins the first few items with commas, and counts the rest. */
export function formatList(items: readonly string[], maxItems = MAX_LISTED_ITEMS): string {
  const listed = items.slice(0, maxItems).join(", ");
  const rest = items.length - maxItems;
  return rest > 0 ? `${listed} and ${formatCount(rest)} more` : listed;
}

/** For example "3-7, 12". */
export function formatOffsets(ranges: readonly OffsetRange[], maxRanges?: number): string {
  const texts = ranges.map(({ first, last }) => (first === last ? `${first}` : `${first}-${last}`));
  return formatList(texts, maxRanges);
}

/** Kafka's name for a partition, such as "orders-0". It is empty for a finding without one. */
export function partitionName({ topic, partition }: Pick<Finding, "topic" | "partition">): string {
  return topic === null ? "" : `${topic}-${partition}`;
}

/** For example "Node 2 lost power (at 4.2 s, scenario unreplicated-tail)". */
export function describeFault(fault: FaultEvent, originMs: number): string {
  const scenario = fault.scenario === null ? "" : `, scenario ${fault.scenario}`;
  return `${fault.description} (at ${formatSeconds(fault.startMs - originMs)}${scenario})`;
}

/** Quotes a word for a POSIX shell, if necessary. */
export function shellQuoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

/** Looks up the words for an item's code. */
export function wordsOf<Union extends { readonly code: string }, Words>(
  table: WordsByCode<Union, Words>,
  item: Union,
): Words {
  const code: Union["code"] = item.code;
  return table[code](item);
}

/** Returns "1 record" or "1,200 records", with an optional adjective. */
export function records(count: number, adjective = ""): string {
  const noun = count === 1 ? "record" : "records";
  return [count.toLocaleString("en-US"), adjective, noun].filter((word) => word !== "").join(" ");
}

/** Returns the singular or the plural form, whichever agrees with `count`. */
export function agree(count: number, singular: string, plural: string): string {
  return count === 1 ? singular : plural;
}

/** Returns "a", "a and b" or "a, b and c". */
export function list(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}

/** Quotes a name that a client chose, such as a group id, and escapes its control characters. */
export function quote(name: string): string {
  return JSON.stringify(name);
}

export function acksConfig(acks: number): string {
  return `acks=${acks === -1 ? "all" : acks}`;
}

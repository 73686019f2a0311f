import { stripVTControlCharacters } from "node:util";
import type { OutputLine } from "../../timeline/run-events.ts";

/** An error that the application prints this close to an input or to its exit may be about that. */
export const ERROR_LINE_MS = 5_000;

/** The lines that may name an error, best first. The frames of a stack trace are indented. */
const ERROR_LINES = [
  /^(?!\s).*\w(Error|Exception)\b/,
  /^(?!\s).*(error|fatal|panic|exceeded|expired|out of memory|invalid|fail)/i,
];
const MAX_QUOTE_LENGTH = 300;

/** Returns the line of the application's output that best names an error, for a finding to quote. */
export function errorLineIn(lines: readonly OutputLine[]): string | null {
  const texts = lines.map(({ text }) => stripVTControlCharacters(text));
  const [best] = ERROR_LINES.flatMap((form) => texts.findLast((text) => form.test(text)) ?? []);
  return best?.trim().slice(0, MAX_QUOTE_LENGTH) ?? null;
}

// Messages are written for `holdfast run`. This rewords them for a caller of `run()`, who has no flags and no holdfast.yaml.
import type { Line } from "../../../audit/report/summary/layout.ts";
import type { OptionDefinition } from "./definition.ts";
import { RUN_OPTIONS } from "./run.ts";

/** The options by their keys in holdfast.yaml, which are their flags without the dashes. */
const OPTIONS = new Map(
  Object.entries<OptionDefinition>(RUN_OPTIONS).map(([name, { flag, type }]) => [
    flag?.match(/[a-z][a-z-]*/)?.[0] ?? name.replaceAll(/[A-Z]/g, "-$&").toLowerCase(),
    { name, type },
  ]),
);

const FLAG = String.raw`(?<![^\s(])--(?<flag>[a-z-]+)(?: (?<word>'[^']*'|\w(?:\S*\w)?))?`;
const YAML = String.raw`(?<key>[a-z-]+): (?<value>[^"\n]+)`;
const TERM = String.raw`${FLAG}|holdfast\.yaml|holdfast run\b(?: (?=--))?`;
/** The rest of a sentence that names another command, which has flags of its own. */
const COMMAND = String.raw`(?:holdfast\S* (?:audit|replay)|\.sh) .*?(?:[.)] |$)`;
const HINT = String.raw`\((?:see |add |its )?--[a-z-]+`;
/** The user's own text, which stands in quotes, in parentheses or after an HTTP status. It may have those marks itself. */
const QUOTED = String.raw`".*"|(?!${HINT}\))\(.*(?<!${HINT})\)|(?:HTTP \d+|(?<=--accepted-body)): .*`;
const IN_ADVICE = new RegExp(`${TERM}|"${YAML}"|${COMMAND}`, "g");
const IN_ANY_TEXT = new RegExp(`${TERM}|(?<=\\n +)${YAML}|${COMMAND}|${QUOTED}`, "g");

/** Rewords a message, such as "Pass --skip lost-ack.", and leaves the user's own text in it as it is. */
export function inLibraryTerms(text: string): string {
  return text.replace(IN_ANY_TEXT, reworded);
}

/** Rewords a fix or a remedy, which quotes none of the user's text. */
export function adviceInLibraryTerms(text: string): string {
  return text.replace(IN_ADVICE, reworded);
}

/** Rewords a line of a summary. */
export function lineInLibraryTerms(line: Line): Line {
  const { text, prefix, style } = line;
  // A line that starts with a time is a step of a trace, or the application's output.
  if (/\d.* {2}$/.test(prefix ?? "")) return line;
  // This is an entry for the option `known`.
  if (text.startsWith("  - {")) return { text: `  ${asJavaScript(text.slice(4))},` };
  return { ...line, text: style === "fix" ? adviceInLibraryTerms(text) : inLibraryTerms(text) };
}

function reworded(match: string, ...[flag, word, key, value]: (string | undefined)[]): string {
  if (match === "holdfast.yaml") return "the options of run()";
  if (match.startsWith("holdfast run")) return match.endsWith(" ") ? "run() with " : "run()";
  const option = OPTIONS.get(flag ?? key ?? "");
  return option === undefined ? match : withArgument(option, value ?? word ?? "");
}

function withArgument({ name, type }: { name: string } & OptionDefinition, text: string): string {
  if (/^[[{]/.test(text)) return `\`${name}: ${asJavaScript(text)}\``;
  const argument = text.replace(/^'(.*)'$/, "$1");
  // A plain word continues the sentence, unless it is one of the option's values.
  const isValue = /[^a-z]/.test(text) || (type.choices ?? type.names)?.includes(text) === true;
  try {
    if (isValue && type.isPath !== true)
      return `\`${name}: ${JSON.stringify(type.parse?.(argument) ?? argument)}\``;
  } catch {
    // The message is about an invalid value.
  }
  return `\`${name}\` ${text}`.trimEnd();
}

/** Puts the plain words of a list or a map in YAML's flow style in quotes. */
function asJavaScript(yaml: string): string {
  const words = /"(?:\\.|[^"])*"|[\w./+-]+(?=[,\]]| \})/g;
  return yaml.replace(words, (word) => (word.startsWith('"') ? word : `"${word}"`));
}

import { exceptionIn } from "./messages.ts";
import { ownFrameIn, type StackFrame } from "./stack-frames.ts";

/** A log message as one line, and the application's own frame in its stack trace. */
export interface MessageSummary {
  readonly text: string;
  readonly frame: StackFrame | undefined;
}

/** Matches a JSON field with a string or number, at any depth. `JSON.parse` would reject a line that the timeline has truncated. */
const JSON_FIELD =
  /"([\w@.-]+)": ?(?:"((?:[^"\\\p{Cc}]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*)|(-?[\d.]+))/gu;
const MESSAGE_FIELD = /^(?:msg|message|event)$/;
/** The fields that loggers add to every line. */
const ROUTINE_FIELD =
  /^(?:@?timestamp|time|ts|asctime|@version|v|pid|hostname|thread_name|(?:log\.)?level\w*|severity)$/;
/** A leading timestamp. It is removed, because the report shows each message with the time since the run's start. */
const TIMESTAMP = /^\[?(?:\d{4}[-/]\d\d[-/]\d\d[T ])?\d\d:\d\d:\d\d[\d.,:+Z-]*\]? +/;

/** Reduces the lines of a message, which may be JSON, to the first one and the exception. */
export function summarizeMessage(printed: readonly string[]): MessageSummary {
  const lines = printed.flatMap((line) => (isJson(line) ? linesOfJson(line) : line));
  const first = (lines[0] ?? "").replace(TIMESTAMP, "").trim();
  const detail = (exceptionIn(lines) ?? (first.endsWith(":") ? lines[1] : ""))?.trim() ?? "";
  const parts = [
    first.startsWith("Traceback (") ? "" : first,
    first.includes(detail) ? "" : detail,
  ];
  return { text: parts.filter(Boolean).join(" | ") || first, frame: ownFrameIn(lines) };
}

/** Returns the lines that `summarizeMessage` may quote: the first two, and the one that names the exception. */
export function quotableLinesOf(lines: readonly string[]): string[] {
  return [...lines.slice(0, 2), exceptionIn(lines) ?? ""];
}

/**
 * Removes needless escapes from a line of JSON, such as Gson's `\u003d` and PHP's `\/`. Otherwise the redaction of secrets
 * would miss an escaped one, and the summary would then print it decoded.
 */
export function withPlainJson(line: string): string {
  if (!isJson(line)) return line;
  return line.replaceAll(/\\[\\/]|(?:\\u[\da-fA-F]{4})+/g, (escape) =>
    JSON.stringify(JSON.parse(`"${escape}"`)).slice(1, -1),
  );
}

function isJson(line: string): boolean {
  return line.startsWith('{"');
}

/** Returns a line of JSON as a plain logger would print it: the message and its fields, and then any stack trace. */
function linesOfJson(json: string): string[] {
  const messages = new Set<string>();
  const fields: string[] = [];
  const stacks: string[] = [];
  for (const [, name = "", escaped, number] of json.matchAll(JSON_FIELD)) {
    const lines = (number ?? String(JSON.parse(`"${escaped}"`))).trimEnd().split("\n");
    if (MESSAGE_FIELD.test(name)) messages.add(lines[0] ?? "");
    else if (lines.length === 1 && !ROUTINE_FIELD.test(name)) fields.push(`${name}=${lines[0]}`);
    if (lines.length > 1) stacks.push(...lines);
  }
  return [[...messages, ...fields].join(" ") || json, ...stacks];
}

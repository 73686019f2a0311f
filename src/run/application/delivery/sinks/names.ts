// The short names by which the timeline, the reports and holdfast.yaml refer to sinks.
import { basename } from "node:path";
import { FILE, HTTP, STDOUT } from "../common/endpoint.ts";
import { EXEC_SINK } from "./exec.ts";

const MAX_COMMAND_WORDS = 3;
/** The variables that a command sets before its program, which often have a password. */
const ASSIGNMENTS = /^(?:\s*\w+=(?:"[^"]*"|'[^']*'|[^\s"'])*)*/;
/** The words up to the first option, quote, URL or operator. */
const PLAIN_WORDS = /^(?:\s*[\w./][\w./-]*(?=\s|$))*/;

/** Returns a different name for each value of the options `expect` and `orExpect`, in their order. */
export function sinkNamesOf({
  expect = [],
  orExpect = [],
}: Partial<Record<"expect" | "orExpect", readonly string[] | undefined>>): string[] {
  const names = [...expect, ...orExpect].map(shortNameOf);
  return names.map((name, index) => {
    const number = names.slice(0, index + 1).filter((each) => each === name).length;
    return number === 1 ? name : `${name} (${number})`;
  });
}

function shortNameOf(option: string): string {
  if (EXEC_SINK.prefix.test(option)) return commandNameOf(option.replace(EXEC_SINK.prefix, ""));
  if (FILE.prefix.test(option)) return `file:${basename(option.replace(FILE.prefix, ""))}`;
  if (STDOUT.prefix.test(option)) return "stdout";
  // A URL may also begin with the placeholder of a dependency.
  if (HTTP.prefix.test(option) || option.startsWith("{"))
    return option.replace(/\?.*/s, "").replace(/(?<=\/\/)[^/]*@/, "");
  return option;
}

/** Returns `table:NAME` for an SQL query, and else the first words of the command. */
function commandNameOf(command: string): string {
  // A FROM in parentheses belongs to a function or a subquery.
  const query = command.replaceAll(/\([^()]*\)/g, "()");
  const table = /\bselect\s.*?\sfrom\s+([\w."`\\]+)/is.exec(query)?.[1];
  if (table !== undefined) return `table:${table.replaceAll(/["`\\]/g, "")}`;
  const words = PLAIN_WORDS.exec(command.replace(ASSIGNMENTS, ""))?.[0].match(/\S+/g) ?? [];
  const shown = words.slice(0, MAX_COMMAND_WORDS).map((word) => basename(word));
  return shown.length === 0 ? "exec" : `exec:${shown.join(" ")}`;
}

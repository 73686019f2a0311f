// Replaces placeholders in shell commands. A value such as `1|a$b` reaches the shell in a variable, so it never runs as code.
import { shellQuoted } from "../../../audit/report/text/command.ts";

/** Replaces the placeholders in a plain text. */
type Fill = (text: string) => string;

/** Includes a `$` or `{` before the braces, which may show that they belong to another syntax. */
const CANDIDATE = /[${]?\{[\w.-]+\}/g;
const VARIABLE = "holdfast_value_";
const SHELL_FLAGS = String.raw`( [-+]\w*[oO] \w+| [-+][\w-]+)*`;
/** A shell with `-c` among its flags, as in `bash -euo pipefail -c`. */
const BEFORE_SCRIPT = new RegExp(
  `(^|[ /])(ba|da|a|k|z)?sh${SHELL_FLAGS} -[a-z]*c[a-z]*${SHELL_FLAGS}$`,
);
/** A here-document up to its last line, or else, with the group `open`, to the end of the text. */
const HERE_DOCUMENT = String.raw`(?<!<)<<-?[ \t]*(?<quote>['"\\]?)(?<end>\w+).*(?=\n)[^]*?(?:\n\t*\k<end>\n|(?<open>$))`;
/** The pattern of the next token, and the tokens that open a nested context, by the quote in which they stand. */
const SYNTAX = {
  "'": { token: /./sy, openers: /(?!)/ },
  '"': { token: /\\.|\$\(|./sy, openers: /^(\$\(|`)$/ },
  "": {
    token: new RegExp(String.raw`${HERE_DOCUMENT}|(?<!\S)#.*|\\?[^]`, "y"),
    openers: /^['"`(]$/,
  },
};

/** Fills a program's arguments. That after `sh -c` is a script. */
export function filledArguments(command: readonly string[], fill: Fill): string[] {
  return command.map((argument, index) =>
    BEFORE_SCRIPT.test(command.slice(0, index).join(" "))
      ? filledScript(argument, fill)
      : fill(argument),
  );
}

/** Fills a shell command. The result begins with the assignments of its variables, and can be filled again. */
export function filledScript(script: string, fill: Fill): string {
  const assignments: string[] = [];
  const filled = script.replaceAll(CANDIDATE, (candidate, index: number) => {
    const value = fill(candidate);
    if (value === candidate || value === shellQuoted(value)) return value;
    // Only some placeholders count after a brace, as in `{{token}}`.
    const brace = candidate.slice(0, candidate.lastIndexOf("{"));
    const { quote, literalUntil } = contextAfter(script.slice(0, index));
    if (literalUntil !== undefined && !new RegExp(`^\t*${literalUntil}$`, "m").test(value))
      return value;
    const name = VARIABLE + String(script.split(VARIABLE).length + assignments.length);
    assignments.push(`${name}=${shellQuoted(value.slice(brace.length))}; `);
    return brace + (quote === '"' ? `\${${name}}` : `${quote}"$${name}"${quote}`);
  });
  return assignments.join("") + filled;
}

/** Returns the quote that is open at the end of a script, and the delimiter of a here-document that expands no variable. */
function contextAfter(script: string): { quote: string; literalUntil?: string | undefined } {
  const open: string[] = [];
  for (let index = 0; ;) {
    const inner = open.at(-1) ?? "";
    const quote = inner === "'" || inner === '"' ? inner : "";
    const { token: pattern, openers } = SYNTAX[quote];
    pattern.lastIndex = index;
    const match = pattern.exec(script);
    if (match === null) return { quote };
    const { 0: token, groups = {} } = match;
    if (groups["open"] !== undefined)
      return { quote: '"', literalUntil: groups["quote"] ? groups["end"] : undefined };
    if (token === inner.replace(/\$?\(/, ")")) open.pop();
    else if (openers.test(token)) open.push(token);
    index += token.length;
  }
}

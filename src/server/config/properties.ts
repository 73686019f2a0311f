/**
 * One key and raw value supplied by the user. A later entry for the same key overrides an earlier
 * one.
 */
export interface Setting {
  readonly key: string;
  readonly value: string;
  /** The origin of the entry, for error messages: `server.properties:12` or `--override`. */
  readonly where: string;
}

/** One entry of a properties file. */
export interface Property {
  readonly key: string;
  readonly value: string;
  /** The 1-based number of the line on which the entry starts. */
  readonly line: number;
}

/** A syntax error in a properties file. */
export class PropertiesError extends Error {
  override readonly name = "PropertiesError";
  readonly line: number;

  constructor(line: number, message: string) {
    super(message);
    this.line = line;
  }
}

/**
 * Parses a `.properties` file by the rules of java.util.Properties: `#` and `!` start comments;
 * `=`, `:` or whitespace ends the key; a trailing backslash continues the line; \t, \n, \r, \f and
 * \uXXXX are escapes.
 *
 * Trailing whitespace is trimmed from values. Java keeps it, but Kafka's config parsers then trim
 * it.
 */
export function parseProperties(text: string): readonly Property[] {
  const properties: Property[] = [];
  for (const { content, line } of logicalLines(text)) {
    const { key, rest } = splitKey(content);
    properties.push({
      key: unescape(key, line),
      value: unescape(rest, line).trimEnd(),
      line,
    });
  }
  return properties;
}

interface LogicalLine {
  readonly content: string;
  readonly line: number;
}

function* logicalLines(text: string): Generator<LogicalLine> {
  const lines = text.split(/\r\n|\n|\r/);
  for (let index = 0; index < lines.length; index += 1) {
    const first = index;
    let content = (lines[index] ?? "").replace(/^[ \t\f]+/, "");
    // A comment line is never continued, even if it ends in a backslash.
    if (content === "" || content.startsWith("#") || content.startsWith("!")) continue;
    while (endsInContinuation(content)) {
      content = content.slice(0, -1);
      index += 1;
      if (index >= lines.length) break;
      content += (lines[index] ?? "").replace(/^[ \t\f]+/, "");
    }
    if (content !== "") yield { content, line: first + 1 };
  }
}

function endsInContinuation(content: string): boolean {
  const backslashes = /\\*$/.exec(content)?.[0].length ?? 0;
  return backslashes % 2 === 1;
}

function splitKey(content: string): { readonly key: string; readonly rest: string } {
  const match = /^((?:\\.|[^\\=: \t\f])*)[ \t\f]*[=:]?[ \t\f]*(.*)$/s.exec(content);
  return { key: match?.[1] ?? content, rest: match?.[2] ?? "" };
}

const ESCAPES: Readonly<Record<string, string>> = { t: "\t", n: "\n", r: "\r", f: "\f" };

function unescape(text: string, line: number): string {
  return text.replace(/\\(u[0-9a-fA-F]{4}|.|$)/gs, (_all, code: string) => {
    if (code.length === 5) return String.fromCharCode(parseInt(code.slice(1), 16));
    if (code === "u")
      throw new PropertiesError(line, "\\u must be followed by four hexadecimal digits");
    return ESCAPES[code] ?? code;
  });
}

import { Properties } from "properties-file/parser";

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
 * it. A key or value with U+FFFD, which stands for bytes that did not decode, is an error.
 */
export function parseProperties(text: string): readonly Property[] {
  const properties = tryParse(text);
  if (properties !== null) return properties.map(propertyOf);
  // The library's error has no line number, and quotes the value, which may be a password.
  // Without its \u escapes the text has the same entries, whose own lines can then be parsed one entry at a time.
  const lines = text.split(/\r\n|\n|\r/);
  const malformed = tryParse(text.replaceAll("\\u", "\\U"))?.find(
    ({ startingLineNumber: line, rawLines }) =>
      tryParse(lines.slice(line - 1, line - 1 + rawLines.length).join("\n")) === null,
  );
  throw new PropertiesError(
    malformed?.startingLineNumber ?? 1,
    "\\u must be followed by four hexadecimal digits",
  );
}

type Entry = ReturnType<Properties["getProperties"]>[number];

function propertyOf({ key, value, rawLines, startingLineNumber: line }: Entry): Property {
  if (!rawLines.join("").includes("\uFFFD")) return { key, value: value.trimEnd(), line };
  throw new PropertiesError(
    line,
    "the key or value is not valid UTF-8. Write each character beyond ASCII as \\uXXXX, or save the file as UTF-8",
  );
}

/** Returns null if the text has a malformed \u escape, which is the format's only syntax error. */
function tryParse(text: string): Entry[] | null {
  try {
    return new Properties(text).getProperties();
  } catch {
    return null;
  }
}

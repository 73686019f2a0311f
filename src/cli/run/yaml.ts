// Parses holdfast.yaml so that the application gets each value as it is written.
import {
  type Document,
  isAlias,
  isPair,
  isScalar,
  LineCounter,
  parseDocument,
  Scalar,
  visit,
} from "yaml";

/** Matches the keys above a value that is text, even if it looks like a number or a boolean. */
const TEXT_PATH =
  /^(?!processes\/[^/]*\/(instances|driver)$)(.*\/)?(command|env|header|config)(\/|$)/;
const NEEDS_QUOTES = "unknown tag or alias; put a value that starts with ! or * in quotes";
/** The end of a message of the library that quotes the file. */
const QUOTATION = /\b: .*| \\.*/s;

/** Throws a SyntaxError that names the line, and quotes nothing: the file may hold passwords. */
export function parseYaml(source: string): Document {
  // In YAML, a lone CR is a line break too. The library takes it for part of the line.
  const text = source.replaceAll(/\r\n?/g, "\n");
  const lineCounter = new LineCounter();
  const options = { lineCounter, prettyErrors: false, merge: true, logLevel: "error" } as const;
  const document = parseDocument(text, options);
  const errorAt = (offset: number, problem: string) =>
    new SyntaxError(`line ${lineCounter.linePos(offset).line}: ${problem}`);
  // The library only warns about an unknown tag, and so reads the password `!secret` as an empty text.
  const tag = [...document.errors, ...document.warnings].find(({ code }) => code.startsWith("TAG"));
  if (tag !== undefined) throw errorAt(tag.pos[0], NEEDS_QUOTES);
  const [error] = document.errors;
  if (error !== undefined) throw errorAt(error.pos[0], error.message.replace(QUOTATION, ""));
  visit(document, (_position, node) => {
    if (isAlias(node) && !node.resolve(document)) throw errorAt(node.range?.[0] ?? 0, NEEDS_QUOTES);
  });
  visit(document, (position, node, parents) => {
    const scalar = isAlias(node) ? node.resolve(document) : node;
    if (!isScalar(scalar) || scalar.source === undefined) return undefined;
    const [start = 0, end] = scalar.range ?? [];
    if (text.slice(start, end).includes("\uFFFD"))
      throw errorAt(start, "the text is not valid UTF-8; save the file as UTF-8");
    const path = parents.flatMap((each) => (isPair(each) ? String(each.key) : [])).join("/");
    // As numbers, the version 1.10 and the code 01234 would lose a digit.
    const isChanged =
      /number|boolean/.test(typeof scalar.value) && String(scalar) !== scalar.source;
    if (!isChanged || !(position === "key" || TEXT_PATH.test(path))) return undefined;
    if (isAlias(node)) return new Scalar(scalar.source);
    scalar.value = scalar.source;
    return undefined;
  });
  return document;
}

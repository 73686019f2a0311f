import type { Content } from "../../../../audit/checks/evidence/id-matcher.ts";
import { parseJson } from "../../../../audit/codecs/json.ts";

const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},]/g;
const NESTING: Readonly<Record<string, number>> = { "[": 1, "{": 1, "]": -1, "}": -1 };

/** Returns the distinct inputs whose ids are in some content. */
type Find = (content: Content) => readonly number[];
/** Puts a JSON value back into the arrays and objects around it. */
type Wrap = (json: string) => string;

/** An output, or something else that a sink has. */
export interface Row {
  readonly content: Content;
  readonly inputs: readonly number[];
}

/** Splits the pages of a query's result into rows: the elements of its arrays if each page is JSON, and otherwise its lines. */
export function* rowsOf(pages: readonly string[], find: Find): Generator<Row> {
  const isJson = pages.every((page) => page.trim() === "" || typeof parseJson(page) === "object");
  const found = new Set<number>();
  // A result with only one input stays whole. It may be the first of many JSON lines, whose arrays are parts of one row.
  const values = isJson ? pages : [];
  const all = find(values);
  const split = all.length > 1 ? values.flatMap((each) => elementsOf(each, find)) : values;
  for (const content of split) {
    const inputs = find(content);
    for (const input of inputs) found.add(input);
    yield { content, inputs };
  }
  // An id outside the arrays counts too, unless it only repeats that of an element, as a cursor does.
  const rest = new Set(all.filter((input) => !found.has(input)));
  for (const content of pages.flatMap((page) => page.split("\n"))) {
    const inputs = find(content).filter((input) => !found.has(input));
    for (const input of inputs) rest.delete(input);
    yield { content, inputs };
  }
  // A pointer finds nothing in the lines of an indented object.
  yield { content: values, inputs: [...rest] };
}

/**
 * Returns the elements of the outermost arrays. Each keeps its spelling and its wrapper, as in `{"orders":[ELEMENT]}`, so
 * that the option `idAt` finds in it what it finds in the whole text. An object under an id is one row, so the sizes in
 * `{"ID":{"sizes":[1,1]}}` are no elements.
 */
function elementsOf(json: string, find: Find, wrap: Wrap = (text) => text): string[] {
  const elements: string[][] = [];
  const wrapElement: Wrap = (text) =>
    wrap(keys.reduceRight((inner, key) => `{${key}:${inner}}`, `[${text}]`));
  /** The current key of each object around the array. */
  const keys: string[] = [];
  let depth = 0;
  let start = 0;
  for (const { 0: token, index } of json.matchAll(JSON_TOKEN)) {
    if (depth > 0) {
      depth += NESTING[token] ?? 0;
      if (depth > (token === "," ? 1 : 0)) continue;
      if (keys.slice(0, -1).every((key) => find(key).length === 0))
        elements.push(partsOf(json.slice(start, index).trim(), find, wrapElement));
    } else if (token === "[") depth = 1;
    else if (token === "{") keys.push("");
    else if (token === "}") keys.pop();
    else if (token !== ",") keys[keys.length - 1] = token;
    start = index + 1;
  }
  return elements.flat();
}

/** Returns an element, or its own elements if it only wraps the rows of several inputs, as `{"results":[…]}` does. */
function partsOf(element: string, find: Find, wrap: Wrap): string[] {
  const whole = wrap(element);
  const inputCount = find(whole).length;
  if (inputCount < 2) return [whole];
  const parts = elementsOf(element, find, wrap);
  return new Set(parts.flatMap((part) => find(part))).size === inputCount ? parts : [whole];
}

// Parses the option `idAt`, which says where an output has its id. A match elsewhere may be no output: an error message can
// quote an id, and 17 can be a quantity.
import { pointerSegments } from "@hyperjump/json-pointer";
import { parseJson } from "../../codecs/json.ts";
import type { IdAt } from "../../../timeline/run-events.ts";

/** Returns the texts at one location of an output, which is a text or a decoded value. */
export type IdLocation = (output: unknown) => string[];

/** Returns the locations that a sink's `idAt` lists: none, one, or one for each kind of output. */
export function locationsOf(idAt: IdAt | undefined): string[] {
  return typeof idAt === "string" ? [idAt] : Object.values(idAt ?? {});
}

/** Parses a JSON Pointer, `column:NUMBER` or `pattern:REGEX`. Throws an Error that says what is wrong with the text. */
export function parseIdLocation(text: string): IdLocation {
  if (text.startsWith("/")) {
    const segments = [...pointerSegments(text)];
    return (output) => segments.reduce(membersOf, [output]).map(textOf);
  }
  if (/^column:[1-9]\d*$/.test(text)) {
    const index = Number(text.slice("column:".length)) - 1;
    return (output) =>
      textOf(output)
        .split("\n")
        .flatMap((line) => line.split(/[|,;\t]/)[index]?.trim() ?? []);
  }
  if (text.startsWith("pattern:")) {
    const pattern = parsePattern(text.slice("pattern:".length));
    return (output) =>
      [...(textOf(output) || jsonOf(output)).matchAll(pattern)].flatMap(
        (match) => match.slice(1).find(Boolean) ?? [],
      );
  }
  throw new Error("Use a JSON Pointer such as /order_id, column:NUMBER (from 1) or pattern:REGEX");
}

/** Parses a regular expression whose group captures an id. */
export function parsePattern(source: string): RegExp {
  const pattern = new RegExp(source, "g");
  // With an empty alternative the pattern matches any text, and the match has an element per group.
  if (new RegExp(`${source}|`).exec("")?.length === 1) {
    throw new Error(
      String.raw`The regular expression has no group. Put parentheses around the id, as in done (\S+)`,
    );
  }
  return pattern;
}

/**
 * Applies one segment of a JSON Pointer. `*` selects every member. A string is parsed as JSON first, because outbox records
 * nest their payload that way.
 */
function membersOf(parents: unknown[], segment: string): unknown[] {
  return parents.flatMap((parent) => {
    const value = typeof parent === "string" ? parseJson(parent) : parent;
    const members: [string, unknown][] =
      typeof value === "object" ? Object.entries(value ?? {}) : [];
    return members.filter(([name]) => segment === "*" || name === segment).map(([, each]) => each);
  });
}

function textOf(value: unknown): string {
  return ["string", "number", "bigint"].includes(typeof value) ? String(value) : "";
}

/** Returns a decoded record as JSON text, so that a `pattern:` can match several fields, such as an event type and the id. */
export function jsonOf(value: unknown): string {
  return JSON.stringify(value ?? null, (_, each: unknown) =>
    typeof each === "bigint" ? String(each) : each,
  );
}

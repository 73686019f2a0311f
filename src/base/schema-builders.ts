// Builders of schemas whose errors list the valid choices.
import * as z from "zod";
import { firstFew } from "./first-few.ts";
import { nearestName } from "./nearest-name.ts";
import { unknownName } from "./unknown-name.ts";

/**
 * An input object. A misspelled property is an error that suggests a similar one, or else lists the valid ones.
 * `synonyms` gives the suggestion for a name that is wrong but not misspelled.
 */
export function input<Shape extends z.ZodRawShape>(
  shape: Shape,
  synonyms?: ReadonlyMap<string, string>,
) {
  const names = Object.keys(shape);
  const choices = names.length === 0 ? "there are none" : `the options are ${names.join(", ")}`;
  const describe = (key: string): string => {
    const nearest = synonyms?.get(key) ?? nearestName(key, names);
    const hint = nearest === null ? choices : `did you mean ${JSON.stringify(nearest)}?`;
    return `unknown option ${JSON.stringify(key)}; ${hint}`;
  };
  return z.strictObject(shape, {
    error: (issue) =>
      issue.code === "unrecognized_keys"
        ? firstFew(issue.keys.map(describe)).join(". ")
        : undefined,
  });
}

/** One of a list of names. Any other value is an error that lists them. */
export function oneOf<const Name extends string>(what: string, names: readonly Name[]) {
  return z.enum(names, { error: (issue) => unknownName(what, issue.input, names) });
}

/** Objects that differ by their property `key`. An unknown value of it is an error that lists the valid ones. */
export function variants<const Options extends readonly [z.ZodObject, ...z.ZodObject[]]>(
  key: string,
  names: readonly string[],
  options: Options,
) {
  return z.discriminatedUnion(key, options, {
    error: ({ input: value }) =>
      typeof value === "object" && value !== null
        ? unknownName(key, Reflect.get(value, key), names)
        : undefined,
  });
}

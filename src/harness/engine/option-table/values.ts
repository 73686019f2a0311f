// The types of value that options have, each in its three forms: for the library, as a flag, and in holdfast.yaml.
import { readFileSync } from "node:fs";
import * as z from "zod";
import { input, oneOf, unknownName } from "../../../base/schema-builders.ts";
import { messageOf } from "../../../client/errors.ts";
import { SHELL } from "../../application/execution/process-tree.ts";
import { clusterSpec } from "../../control/api/schemas.ts";
import type { TopicOptions } from "../../control/api/types.ts";

export interface ValueType<T> {
  /** Validates the value that the library takes. */
  readonly schema: z.ZodType<T>;
  /** Validates the value in holdfast.yaml, and converts it to the library's. Default: `schema`. */
  readonly file?: z.ZodType<T>;
  /**
   * Converts the argument of a flag, or throws with what it expects. `earlier` is the value so far of a flag that is
   * repeated. Default: the text as it is.
   */
  parse?(text: string, earlier?: T): T;
  /** Returns a value as it is written in a flag. Default: `String`. */
  format?(value: T): string;
  /** The only arguments that its flag accepts. */
  readonly choices?: readonly string[];
  /** How a flag takes several values. A flag replaces a list of holdfast.yaml, but adds to a map. */
  readonly collects?: "list" | "comma-separated" | "map";
}

type Strings = Readonly<Record<string, string>>;

const DURATION_PATTERN = /^(?:(\d*\.?\d+)(ms|s|m|h)?|unlimited)$/;
const SIZE_PATTERN = /^(\d+)(B|KiB|MiB|GiB)?$/;
const UNITS_MS: Readonly<Record<string, number>> = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1 };
const UNITS_BYTES: Readonly<Record<string, number>> = {
  GiB: 1024 ** 3,
  MiB: 1024 ** 2,
  KiB: 1024,
  B: 1,
};
const MAX_INSTANCE_COUNT = 100;
const DURATION = 'must be a time such as 90s, 5m or 1h, or "unlimited"';
const SIZE = "must be a size such as 4096, 64KiB or 2GiB";
const COMMAND = 'must be a list of a program and its arguments, such as ["node", "app.js"]';

const nonEmpty = z.string().min(1, "must not be empty");
const scalar = z.union([z.string(), z.number(), z.boolean()], "must be a string").transform(String);

export const text = { schema: nonEmpty } satisfies ValueType<string>;

export const boolean = { schema: z.boolean() } satisfies ValueType<boolean>;

export const template: ValueType<string> = {
  schema: z.string(),
  file: z.string("must be a string; put a template that has braces in quotes"),
};

export const texts = {
  schema: z.array(nonEmpty),
  file: listOf(nonEmpty),
  parse: (argument, earlier = []) => [...earlier, argument],
  collects: "list",
} satisfies ValueType<readonly string[]>;

export const names = {
  ...texts,
  parse: (argument, earlier = []) => [
    ...earlier,
    ...argument.split(",").map((each) => each.trim()),
  ],
  collects: "comma-separated",
} satisfies ValueType<readonly string[]>;

/** A list of names from a fixed set. `what` says what one of them is, for an error. */
export function namesOf<const Name extends string>(
  what: string,
  choices: readonly Name[],
): ValueType<readonly Name[]> {
  const checked = (word: string): Name =>
    choices.find((each) => each === word) ?? fail(unknownName(what, word, choices));
  return {
    schema: z.array(oneOf(what, choices)),
    file: listOf(oneOf(what, choices)),
    parse: (argument, earlier = []) => [...earlier, ...names.parse(argument).map(checked)],
    collects: "comma-separated",
  };
}

/** One name from a fixed set. */
export function choiceOf<const Name extends string>(
  what: string,
  choices: readonly Name[],
): ValueType<Name> {
  return { schema: oneOf(what, choices), choices };
}

export const integer = {
  schema: z.int(),
  parse: (argument) => (/^-?\d+$/.test(argument) ? Number(argument) : fail("Expected an integer.")),
} satisfies ValueType<number>;

export const positiveNumber = {
  schema: z.number().positive(),
  parse: (argument) =>
    /^\d*\.?\d+$/.test(argument) ? Number(argument) : fail("Expected a number."),
} satisfies ValueType<number>;

/** Milliseconds for the library. Elsewhere, a number without a unit is in seconds. */
export const duration = {
  schema: z.custom<number>(
    (value) => typeof value === "number" && value >= 0,
    "must be a number of milliseconds, or Infinity",
  ),
  file: converted(
    z.union(
      [z.number().positive(DURATION), z.string().regex(DURATION_PATTERN, DURATION)],
      DURATION,
    ),
    (value) => parseDuration(String(value)),
  ),
  parse: parseDuration,
  format: (durationMs) => withUnit(durationMs, UNITS_MS),
} satisfies ValueType<number>;

/** Bytes. */
export const size = {
  schema: z.int().min(0),
  file: converted(
    z.union([z.int().min(0, SIZE), z.string().regex(SIZE_PATTERN, SIZE)], SIZE),
    (value) => parseSize(String(value)),
  ),
  parse: parseSize,
  format: (sizeBytes) => withUnit(sizeBytes, UNITS_BYTES),
} satisfies ValueType<number>;

/** Values by name, which a flag takes as `KEY=VALUE`. */
export const pairs = {
  schema: z.record(z.string(), z.string()),
  file: z.record(z.string(), scalar),
  parse: (argument, earlier?) => {
    const equals = argument.indexOf("=");
    if (equals <= 0) fail("Expected KEY=VALUE.");
    return { ...earlier, [argument.slice(0, equals).trim()]: argument.slice(equals + 1).trim() };
  },
  collects: "map",
} satisfies ValueType<Strings>;

/** A flag takes `NAME: VALUE`, as curl does, and `NAME=VALUE`, as kcat does. */
export const headers = {
  ...pairs,
  parse(argument, earlier) {
    const [, name, value = ""] = /^([^\s:=]+)\s*[:=]\s*(.*)$/s.exec(argument) ?? [];
    return { ...earlier, [name ?? fail('Expected NAME=VALUE or "NAME: VALUE".')]: value };
  },
} satisfies ValueType<Strings>;

/** A map whose library form `schema` defines, and which a flag takes as `KEY=VALUE`. */
export function mapOf<T extends object>(schema: z.ZodType<T>): ValueType<T> {
  // The run validates the result with `schema`.
  const parse = (argument: string, earlier?: T) => ({ ...earlier, ...pairs.parse(argument) }) as T;
  return { schema, parse, collects: "map" };
}

const topicsByName = clusterSpec.shape.topics.unwrap();

export const topics: ValueType<Readonly<Record<string, TopicOptions>>> = {
  schema: topicsByName,
  file: converted(
    z.union(
      [nonEmpty, z.array(nonEmpty), topicsByName],
      "must be a list of NAME[:PARTITIONS], or a map",
    ),
    (value) =>
      typeof value === "string" || Array.isArray(value)
        ? Object.fromEntries([value].flat().map(parseTopic))
        : value,
  ),
  parse: (argument, earlier) => ({ ...earlier, ...Object.fromEntries([parseTopic(argument)]) }),
  collects: "map",
};

/** An object, which a flag takes as the path of a JSON file, because `ps` would show its passwords. */
export function secretObjectOf<T extends object>(schema: z.ZodType<T>): ValueType<T> {
  // The cluster validates the result with `schema`.
  return { schema, parse: (path) => readJsonObject(path) as T };
}

export const command = {
  schema: z.array(z.string(), COMMAND).refine(([program = ""]) => program !== "", COMMAND),
  file: z
    .union(
      [nonEmpty, z.array(scalar).min(1)],
      'must be a shell command, or a list of a program and its arguments; put "{brokers}" in quotes',
    )
    .transform((value) => (typeof value === "string" ? [...SHELL, value] : value)),
} satisfies ValueType<readonly string[]>;

export const instanceCount = { ...integer, schema: z.int().min(1).max(MAX_INSTANCE_COUNT) };

export const processes = {
  schema: processesSchema(command.schema, pairs.schema),
  file: processesSchema(command.file, pairs.file),
};

/** An object that another module validates, such as a plan. */
export function objectOf<T extends object>(message?: string): z.ZodType<T> {
  return z.custom<T>((value) => typeof value === "object" && value !== null, message);
}

/** Throws the error of a flag's argument. */
export function fail(expectation: string): never {
  throw new SyntaxError(expectation);
}

function processesSchema(commandSchema: z.ZodType<string[]>, variables: z.ZodType<Strings>) {
  const name = z.string().regex(/^[\w.-]+$/, "a name may have only letters, digits and _.-");
  const options = input({
    command: commandSchema.describe("A list of a program and its arguments, or a shell command"),
    env: variables.optional().describe("Variables to add to its environment"),
    instances: instanceCount.schema.optional().describe("Copies, each with HOLDFAST_INSTANCE"),
    ready: nonEmpty
      .optional()
      .describe(
        "How to tell that it is ready: an HTTP URL, tcp:PORT, stdout:REGEX or exec:COMMAND",
      ),
    driver: z.boolean().optional().describe("Whether it only supplies input, and gets no faults"),
  });
  return z
    .record(name, options)
    .refine(
      (all) => Object.values(all).some(({ driver }) => driver !== true),
      "must have a process that is not a driver",
    );
}

function parseDuration(argument: string): number {
  if (argument === "unlimited") return Infinity;
  const [, amount, unit = "s"] = DURATION_PATTERN.exec(argument) ?? [];
  const durationMs = Number(amount) * (UNITS_MS[unit] ?? 0);
  if (durationMs > 0) return durationMs;
  return fail('Expected a time above 0 such as 90s, 5m or 1h, or "unlimited".');
}

function parseSize(argument: string): number {
  const [, amount, unit = "B"] = SIZE_PATTERN.exec(argument) ?? [];
  if (amount !== undefined) return Number(amount) * (UNITS_BYTES[unit] ?? 1);
  return fail("Expected a size such as 4096, 64KiB, 500MiB or 2GiB.");
}

/** Writes an amount in the first of the units that divides it. */
function withUnit(amount: number, units: Readonly<Record<string, number>>): string {
  const [unit, factor] = Object.entries(units).find(([, each]) => amount % each === 0) ?? ["", 1];
  return `${amount / factor}${unit}`;
}

function parseTopic(argument: string): [string, TopicOptions] {
  const [, name, partitions] = /^([^:]+)(?::(\d+))?$/.exec(argument) ?? [];
  if (name === undefined) fail("Expected NAME or NAME:PARTITIONS.");
  return [name, partitions === undefined ? {} : { partitions: Number(partitions) }];
}

function readJsonObject(path: string): object {
  let value: unknown;
  try {
    value = JSON.parse(readFileSync(path, "utf8"));
  } catch (error) {
    // The message of a syntax error quotes the file, which may hold passwords.
    if (!(error instanceof SyntaxError)) fail(`Cannot read it (${String(error)}).`);
  }
  if (typeof value === "object" && value !== null) return value;
  return fail('Expected a file with a JSON object, such as {"tls": true}.');
}

/** A list, or its only element. */
function listOf<Item extends string>(item: z.ZodType<Item, Item>) {
  const error = ({ errors }: { readonly errors?: readonly (readonly z.core.$ZodIssue[])[] }) =>
    errors?.[0]?.[0]?.message;
  return z
    .union([item, z.array(item)], { error })
    .transform((value): Item[] => (typeof value === "string" ? [value] : value));
}

/** Converts a value with the parser of its flag. */
function converted<From, To>(from: z.ZodType<From>, convert: (value: From) => To) {
  return from.transform((value, context) => {
    try {
      return convert(value);
    } catch (error) {
      context.addIssue(messageOf(error));
      return z.NEVER;
    }
  });
}

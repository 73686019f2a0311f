// The types of value that options have, each in its three forms: for the library, as a flag, and in holdfast.yaml.
// The CLI loads this file when it starts, so it must not load zod: each schema is built on demand, from a kit.
import { existsSync, readFileSync } from "node:fs";
import type { core, ZodType } from "zod";
import { unknownName } from "../../../base/unknown-name.ts";
import { messageOf } from "../../../client/errors.ts";
import { SHELL } from "../../application/execution/process-tree.ts";
import type { RequestStep } from "../../application/delivery/common/request-step.ts";
import type { DependencyOptions } from "../../application/addresses/dependency-option.ts";
import type { SetupStep } from "../../application/options.ts";
import type { GroupOptions, TopicOptions } from "../../../kit/control/api/types.ts";
import type { SchemaBuilder, SchemaKit } from "./schema-kit.ts";
import { problemOfEntry } from "../../../audit/checks/results/risk.ts";
import { KNOWN_PRINCIPLES } from "../../../audit/checks/verdict/principle.ts";
import { FAULT_CLASSES, type KnownEntry } from "../../../timeline/known-entry.ts";

export interface ValueType<T> {
  /** Validates the value that the library takes. */
  readonly schema: SchemaBuilder<T>;
  /** Validates the value in holdfast.yaml, and converts it to the library's. Default: `schema`. */
  readonly file?: SchemaBuilder<T>;
  /**
   * Converts the argument of a flag, or throws with what it expects. `earlier` is the value so far of a flag that is
   * repeated. Default: the text as it is.
   */
  parse?(text: string, earlier?: T): T;
  /** Whether `parse` reads a file. */
  readonly isPath?: true;
  /** Returns a value as it is written in a flag. Default: `String`. */
  format?(value: T): string;
  /** The only arguments that its flag accepts. */
  readonly choices?: readonly string[];
  /** The words that its flag accepts, if it has no `choices`. They tell a value from the next word of a message. */
  readonly names?: readonly string[];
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
const DEPENDENCY =
  "must be VARIABLE, NAME=ADDRESS, or a map with name, and optionally address and listen (a port)";
const SETUP_STEP =
  "must be a map with the string command, or with url and optionally method, header and body (a string). Either may have save";
const COMMAND = 'must be a list of a program and its arguments, such as ["node", "app.js"]';

const nonEmpty = ({ z }: SchemaKit) => z.string().min(1, "must not be empty");
const scalar = ({ z }: SchemaKit) =>
  z.union([z.string(), z.number(), z.boolean()], "must be a string").transform(String);

export const text = { schema: nonEmpty } satisfies ValueType<string>;

export const directory: ValueType<string> = {
  schema: (kit) =>
    nonEmpty(kit).refine((path) => existsSync(`${path}/`), {
      error: ({ input }) => `there is no directory ${JSON.stringify(input)}`,
    }),
};

export const boolean = { schema: ({ z }) => z.boolean() } satisfies ValueType<boolean>;

export const template: ValueType<string> = {
  schema: ({ z }) => z.string(),
  file: ({ z }) => z.string("must be a string; put a template that has braces in quotes"),
};

export const texts = {
  schema: (kit) => kit.z.array(nonEmpty(kit)),
  file: (kit) => listOf(kit, nonEmpty(kit)),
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
    schema: ({ z, oneOf }) => z.array(oneOf(what, choices)),
    file: (kit) => listOf(kit, kit.oneOf(what, choices)),
    parse: (argument, earlier = []) => [...earlier, ...names.parse(argument).map(checked)],
    names: choices,
    collects: "comma-separated",
  };
}

/** The entries of the option `allow`. */
export const allowEntries: ValueType<readonly string[]> = {
  schema: ({ z, allowEntry }) => z.array(allowEntry),
  file: (kit) => listOf(kit, kit.allowEntry),
  parse(argument, earlier = []) {
    const entries = names.parse(argument);
    const problem = entries.map(problemOfEntry).find(Boolean);
    return problem === undefined ? [...earlier, ...entries] : fail(problem);
  },
  collects: "comma-separated",
};

/** One name from a fixed set. */
export function choiceOf<const Name extends string>(
  what: string,
  choices: readonly Name[],
): ValueType<Name> {
  return { schema: ({ oneOf }) => oneOf(what, choices), choices };
}

export const integer = {
  schema: ({ z }) => z.int(),
  parse: (argument) => (/^-?\d+$/.test(argument) ? Number(argument) : fail("Expected an integer.")),
} satisfies ValueType<number>;

const OUTPUT_COUNT = 'must be a number from 1, or "varies"';
const outputCount = ({ z }: SchemaKit) =>
  z.union([z.int().min(1, OUTPUT_COUNT), z.literal("varies")], OUTPUT_COUNT);

export const outputCounts: ValueType<readonly (number | "varies")[]> = {
  schema: (kit) => kit.z.array(outputCount(kit)),
  file: (kit) =>
    kit.z
      .union([outputCount(kit), kit.z.array(outputCount(kit))], OUTPUT_COUNT)
      .transform((value) => [value].flat()),
  parse: (argument, earlier = []) => [
    ...earlier,
    argument === "varies" ? argument : integer.parse(argument),
  ],
  names: ["varies"],
  collects: "list",
};

const ID_AT = "must be a location such as /order_id, or a map with one for each kind of output";
const idLocation = (kit: SchemaKit) =>
  kit.z.union([nonEmpty(kit), kit.z.record(kit.z.string(), nonEmpty(kit))], ID_AT);

export const idLocations: ValueType<readonly (string | Strings)[]> = {
  schema: (kit) => kit.z.array(idLocation(kit)),
  file: (kit) =>
    kit.z
      .union([idLocation(kit), kit.z.array(idLocation(kit))], ID_AT)
      .transform((value) => [value].flat()),
  parse: (argument, earlier = []) => [...earlier, argument],
  collects: "list",
};

export const positiveNumber = {
  schema: ({ z }) => z.number().positive(),
  parse: (argument) =>
    /^\d*\.?\d+$/.test(argument) ? Number(argument) : fail("Expected a number."),
} satisfies ValueType<number>;

/** Milliseconds for the library. Elsewhere, a number without a unit is in seconds. */
export const duration = {
  schema: ({ z }) =>
    z.custom<number>(
      (value) => typeof value === "number" && value >= 0,
      "must be a number of milliseconds, or Infinity",
    ),
  file: (kit) =>
    converted(
      kit,
      kit.z.union(
        [kit.z.number().positive(DURATION), kit.z.string().regex(DURATION_PATTERN, DURATION)],
        DURATION,
      ),
      (value) => parseDuration(String(value)),
    ),
  parse: parseDuration,
  format: (durationMs) => withUnit(durationMs, UNITS_MS),
} satisfies ValueType<number>;

/** Bytes. */
export const size = {
  schema: ({ z }) => z.int().min(0),
  file: (kit) =>
    converted(
      kit,
      kit.z.union([kit.z.int().min(0, SIZE), kit.z.string().regex(SIZE_PATTERN, SIZE)], SIZE),
      (value) => parseSize(String(value)),
    ),
  parse: parseSize,
  format: (sizeBytes) => withUnit(sizeBytes, UNITS_BYTES),
} satisfies ValueType<number>;

/** Values by name, which a flag takes as `KEY=VALUE`. */
export const pairs = {
  schema: ({ z }) => z.record(z.string(), z.string()),
  file: (kit) => kit.z.record(kit.z.string(), scalar(kit)),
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
export function mapOf<T extends object>(schema: SchemaBuilder<T>): ValueType<T> {
  // The run validates the result with `schema`.
  const parse = (argument: string, earlier?: T) => ({ ...earlier, ...pairs.parse(argument) }) as T;
  return { schema, parse, collects: "map" };
}

const topicsByName = ({ cluster }: SchemaKit) => cluster.topics.unwrap();

export const topics: ValueType<Readonly<Record<string, TopicOptions>>> = {
  schema: topicsByName,
  file: (kit) =>
    converted(
      kit,
      kit.z.union(
        [nonEmpty(kit), kit.z.array(nonEmpty(kit)), topicsByName(kit)],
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

/** The options of groups, whose configs a flag takes as `NAME:KEY=VALUE`. A name and a value may contain colons. */
export const groups: ValueType<Readonly<Record<string, GroupOptions>>> = {
  schema: ({ cluster }) => cluster.groups.unwrap(),
  parse(argument, earlier) {
    const [, name, pair = ""] = /^(.+?):([^:=]+=.*)$/s.exec(argument) ?? [];
    if (name === undefined) fail("Expected NAME:KEY=VALUE.");
    return { ...earlier, [name]: { config: { ...earlier?.[name]?.config, ...pairs.parse(pair) } } };
  },
  collects: "map",
};

/** An object, which a flag takes as the path of a JSON file, because `ps` would show its passwords. */
export function secretObjectOf<T extends object>(schema: SchemaBuilder<T>): ValueType<T> {
  // The cluster validates the result with `schema`.
  return { schema, parse: (path) => readJsonObject(path) as T, isPath: true };
}

export const command = {
  schema: ({ z }) =>
    z.array(z.string(), COMMAND).refine(([program = ""]) => program !== "", COMMAND),
  file: (kit) =>
    kit.z
      .union(
        [nonEmpty(kit), kit.z.array(scalar(kit)).min(1)],
        'must be a shell command, or a list of a program and its arguments; put "{brokers}" in quotes',
      )
      .transform((value) => (typeof value === "string" ? [...SHELL, value] : value)),
} satisfies ValueType<readonly string[]>;

export const instanceCount = {
  ...integer,
  schema: ({ z }) => z.int().min(1).max(MAX_INSTANCE_COUNT),
} satisfies ValueType<number>;

export const processes = {
  schema: (kit: SchemaKit) => processesSchema(kit, command.schema(kit), pairs.schema(kit)),
  file: (kit: SchemaKit) => processesSchema(kit, command.file(kit), pairs.file(kit)),
};

export const serviceRoles = {
  schema: ({ z, oneOf }: SchemaKit) =>
    z.record(z.string(), oneOf("role", ["application", "dependency", "driver", "off"] as const)),
};

const dependency = (kit: SchemaKit) =>
  kit.z.union(
    [
      nonEmpty(kit),
      kit.input({
        name: nonEmpty(kit).describe("The variable with its address, or the NAME of {NAME}"),
        address: kit.z.string().optional().describe("For {NAME}, a URL or HOST:PORT"),
        listen: kit.z.int().min(1).max(65_535).optional().describe("The port of its relay"),
      }),
    ],
    DEPENDENCY,
  );

export const dependencies: ValueType<readonly (string | DependencyOptions)[]> = {
  schema: (kit) => kit.z.array(dependency(kit)),
  file: (kit) =>
    kit.z
      .union([kit.z.array(dependency(kit)), dependency(kit)], DEPENDENCY)
      .transform((each) => [each].flat()),
  parse: (argument, earlier = []) => [...earlier, argument],
  collects: "list",
};

const pointers = ({ z }: SchemaKit) =>
  z.record(
    z.string().regex(/^[A-Za-z_][\w-]*$/, "a name may have only letters, digits and _-"),
    z
      .string()
      .regex(
        /^(\/([^~]|~[01])*)?$/,
        'must be a JSON Pointer such as /id, or "" for the whole text',
      ),
  );

/** The keys of an HTTP request in `setup` and `feed`: a `RequestStep`. */
const requestShape = (kit: SchemaKit) => ({
  url: nonEmpty(kit).describe("The URL of an HTTP request"),
  method: nonEmpty(kit).optional().describe("Default: POST if there is a body, or else GET"),
  header: pairs.file(kit).optional().describe("Its headers by name"),
  body: kit.z.string("must be a string; put JSON in quotes").optional().describe("Its body"),
  save: pointers(kit)
    .optional()
    .describe('Values for later {NAME}: a JSON Pointer into the response, or "" for all of it'),
});

export const setup: ValueType<readonly SetupStep[]> = {
  schema(kit) {
    const request = requestShape(kit);
    const shell = { command: nonEmpty(kit).describe("A shell command"), save: request.save };
    const step = kit.z.union([kit.input(request), kit.input(shell)], SETUP_STEP);
    return kit.z.array(step, "must be a list of steps");
  },
};

export const feed: ValueType<string | readonly RequestStep[]> = {
  schema: (kit) =>
    kit.z.union(
      [nonEmpty(kit), kit.z.array(kit.input(requestShape(kit)))],
      "must be a source such as topic:orders, or a list of requests with url, and optionally method, header, body and save",
    ),
};

const REASON = 'must say why the finding may stay, such as "TICKET-123"';
const AFTER = `must list the kinds of fault after which the finding may occur, of ${FAULT_CLASSES.join(", ")}`;
const FAULT_CLASS = `(?:${FAULT_CLASSES.join("|")})`;
const AFTER_ITEM = new RegExp(`^${FAULT_CLASS}(?:\\+${FAULT_CLASS})*$`);

export const knownEntries: ValueType<readonly KnownEntry[]> = {
  schema(kit) {
    const { z } = kit;
    const entry = kit.input({
      principle: kit.oneOf("principle", KNOWN_PRINCIPLES),
      process: nonEmpty(kit).optional(),
      sink: z.union([nonEmpty(kit), z.array(nonEmpty(kit))]).optional(),
      after: z.array(z.string(AFTER).regex(AFTER_ITEM, AFTER), AFTER).min(1, AFTER),
      reason: z.string(REASON).regex(/\S/, REASON),
    });
    return z.array(entry, "must be a list of entries, as the summary prints them");
  },
};

/** An object that another module validates, such as a plan. */
export function objectOf<T extends object>({ z }: SchemaKit, message?: string): ZodType<T> {
  return z.custom<T>((value) => typeof value === "object" && value !== null, message);
}

/** Throws the error of a flag's argument. */
export function fail(expectation: string): never {
  throw new SyntaxError(expectation);
}

function processesSchema(
  kit: SchemaKit,
  commandSchema: ZodType<string[]>,
  variables: ZodType<Strings>,
) {
  const { z, input } = kit;
  const name = z.string().regex(/^[\w.-]+$/, "a name may have only letters, digits and _.-");
  const options = input({
    command: commandSchema.describe("A list of a program and its arguments, or a shell command"),
    env: variables.optional().describe("Variables to add to its environment"),
    instances: instanceCount.schema(kit).optional().describe("Copies, each with HOLDFAST_INSTANCE"),
    ready: nonEmpty(kit)
      .optional()
      .describe(
        "How to tell that it is ready: an HTTP URL, tcp:PORT, stdout:REGEX or exec:COMMAND",
      ),
    driver: z.boolean().optional().describe("Whether it only supplies input, and gets no faults"),
  });
  return z.record(name, options);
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
    value = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(readFileSync(path)));
  } catch (error) {
    // The message of a syntax error quotes the file, which may hold passwords.
    if (!(error instanceof SyntaxError)) fail(`Cannot read it (${String(error)}).`);
    fail(`It is not valid JSON${/ \(line \d+ column \d+\)$/.exec(error.message)?.[0] ?? ""}.`);
  }
  if (typeof value === "object" && value !== null) return value;
  return fail('Expected a file with a JSON object, such as {"tls": true}.');
}

/** A list, or its only element. */
function listOf<Item extends string>({ z }: SchemaKit, item: ZodType<Item, Item>) {
  const error = ({ errors }: { readonly errors?: readonly (readonly core.$ZodIssue[])[] }) =>
    errors?.[0]?.[0]?.message;
  return z
    .union([item, z.array(item)], { error })
    .transform((value): Item[] => (typeof value === "string" ? [value] : value));
}

/** Converts a value with the parser of its flag. */
function converted<From, To>({ z }: SchemaKit, from: ZodType<From>, convert: (value: From) => To) {
  return from.transform((value, context) => {
    try {
      return convert(value);
    } catch (error) {
      context.addIssue(messageOf(error));
      return z.NEVER;
    }
  });
}

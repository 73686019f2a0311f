// Turns the fields of an operation's input into arguments and options, and their values back into the input.
import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import type { CommandSpec } from "../../kit/control/api/catalog.ts";
import type { Field, ValueType } from "../../kit/control/api/fields.ts";
import { kebabCase } from "../../kit/control/api/names.ts";
import { collectPair, parseInteger, parseNumber } from "../common/arguments.ts";
import { selectorOf } from "./selectors.ts";

/** The help omits a longer list of choices, such as Kafka's error names. An invalid value's error has it. */
const MAX_CHOICES_IN_HELP = 24;

const PARSERS: Record<ValueType, (text: string) => unknown> = {
  string: (text) => text,
  integer: parseInteger,
  number: parseNumber,
  boolean: parseJson,
  selector: selectorOf,
  pairs: collectPair,
  json: parseJson,
};

/** Declares the arguments and options. Returns the function that builds the input once they are parsed. */
export function declareInput(
  command: Command,
  spec: Pick<CommandSpec, "arguments" | "options" | "defaults">,
): () => object {
  for (const field of spec.arguments)
    command.addArgument(argumentOf(field, spec.defaults[field.name]));
  for (const field of spec.options) command.addOption(optionOf(field, spec.defaults[field.name]));
  return () => {
    const input = {};
    for (const [index, field] of spec.arguments.entries()) {
      const value: unknown = command.processedArgs[index];
      // Commander supplies an empty list for a variadic argument that was omitted.
      if (!Array.isArray(value) || value.length > 0) assign(input, field, value);
    }
    for (const field of spec.options) assign(input, field, command.getOptionValue(field.name));
    return input;
  };
}

/** A list is a variadic argument. In a list of lists, commas separate the inner elements. */
function argumentOf(field: Field, defaultValue: unknown): Argument {
  const { type, listDepth, isRequired } = field;
  const name = `${kebabCase(field.name)}${listDepth > 0 || type === "pairs" ? "..." : ""}`;
  const usage = isRequired && defaultValue === undefined ? `<${name}>` : `[${name}]`;
  const argument = new Argument(usage, helpOf(field, listDepth > 1)).default(defaultValue);
  if (type === "pairs") return argument.argParser(collectPair);
  if (listDepth === 0) return argument.argParser(parserOf(type, 0));
  const parse = parserOf(type, listDepth - 1);
  return argument.argParser((text, previous: unknown[] | undefined) => [
    ...(previous ?? []),
    parse(text),
  ]);
}

/** A boolean is a flag, and commas separate the elements of a list. */
function optionOf(field: Field, defaultValue: unknown): Option {
  const { type, listDepth, description } = field;
  const name = kebabCase(field.name);
  if (field.isOnByDefault) {
    return new Option(
      `--no-${name}`,
      `Do not ${description.replace(/^./, (letter) => letter.toLowerCase())}`,
    );
  }
  if (type === "boolean" && listDepth === 0) return new Option(`--${name}`, description);
  const option = new Option(`--${name} <${placeholderOf(field)}>`, helpOf(field, listDepth > 0))
    .default(defaultValue)
    .makeOptionMandatory(field.isRequired);
  if (type === "pairs") return option.argParser(collectPair);
  // Commas cannot separate both levels of a list of lists.
  return option.argParser(listDepth > 1 ? parseJson : parserOf(type, listDepth));
}

function parserOf(type: ValueType, listDepth: number): (text: string) => unknown {
  const parse = PARSERS[type];
  return (text) => (listDepth === 0 ? parse(text) : text.split(",").map((each) => parse(each)));
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new InvalidArgumentError("Expected JSON.");
  }
}

function placeholderOf({ name, type, listDepth }: Field): string {
  if (listDepth > 0) return listDepth > 1 ? "json" : "list";
  if (type === "pairs") return "key=value";
  if (type === "selector") return "node";
  if (type === "string") return "name";
  return /(^m|M)s$/.test(name) ? "ms" : type;
}

function helpOf({ description, type, choices }: Field, hasCommas: boolean): string {
  const showsChoices = choices.length > 0 && choices.length <= MAX_CHOICES_IN_HELP;
  return [
    description,
    ...(type === "pairs" ? ["(KEY=VALUE; may be repeated)"] : []),
    ...(hasCommas ? ["(join the items of a list with commas)"] : []),
    ...(showsChoices ? [`(choices: ${choices.join(", ")})`] : []),
  ].join(" ");
}

function assign(input: Record<string, unknown>, { parents, name }: Field, value: unknown): void {
  if (value === undefined) return;
  let owner = input;
  // Only this function sets the properties in `parents`, and always to objects.
  for (const parent of parents) owner = (owner[parent] ??= {}) as Record<string, unknown>;
  owner[name] = value;
}

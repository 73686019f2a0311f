// Derives flags from the definitions of options, and reads their values.
import { type Command, InvalidArgumentError, Option } from "commander";
import { messageOf } from "../../client/errors.ts";
import type { OptionDefinition, OptionTable } from "../../run/engine/option-table/definition.ts";

const REPETITION_HINTS = {
  list: "; may be repeated",
  map: "; may be repeated",
  "comma-separated": "; separate several with commas",
};

/** Adds the flag of each option that has one. */
export function addFlags(command: Command, table: OptionTable): Command {
  for (const definition of Object.values(table))
    if (definition.flag !== undefined) command.addOption(flagOf(definition));
  return command;
}

/** Returns the values of the flags that the user has given, by the names of their options. */
export function givenFlags(command: Command, table: OptionTable): object {
  return Object.fromEntries(
    Object.entries(table).flatMap(([name, { flag }]) => {
      const attribute = command.options.find(({ flags }) => flags === flag)?.attributeName();
      if (attribute === undefined || command.getOptionValueSource(attribute) !== "cli") return [];
      return [[name, command.getOptionValue(attribute)]];
    }),
  );
}

/** Turns the parser of a type of value into one whose errors commander reports as those of the usage. */
export function argumentParser<Inputs extends readonly unknown[], T>(
  parse: (...inputs: Inputs) => T,
): (...inputs: Inputs) => T {
  return (...inputs) => {
    try {
      return parse(...inputs);
    } catch (error) {
      throw new InvalidArgumentError(messageOf(error));
    }
  };
}

export function flagOf({
  type,
  flag = "",
  help,
  default: value,
  defaultHelp,
}: OptionDefinition): Option {
  const hint = type.collects === undefined ? "" : REPETITION_HINTS[type.collects];
  const suffix = defaultHelp === undefined ? "" : ` (default: ${defaultHelp})`;
  const option = new Option(flag, `${help}${hint}${suffix}`);
  if (value !== undefined) option.default(value, type.format?.(value));
  if (type.choices !== undefined) return option.choices(type.choices);
  if (type.parse === undefined) return option;
  return option.argParser(argumentParser(type.parse.bind(type)));
}

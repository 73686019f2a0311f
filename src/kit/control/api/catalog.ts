// The table of operations as plain data. scripts/bundle.mjs evaluates this file and bundles only the values,
// so that neither the library nor the CLI has to load zod. Every exported value must therefore be JSON.
import { type Field, fieldsOf } from "./fields.ts";
import { type Operation, OPERATION_NAMES, type OperationName, OPERATIONS } from "./operations.ts";

/** The data from which the CLI builds an operation's command. */
export interface CommandSpec extends Pick<Operation, "group" | "summary"> {
  readonly name: OperationName;
  readonly arguments: readonly Field[];
  readonly options: readonly Field[];
  readonly defaults: NonNullable<Operation["commandDefaults"]>;
}

export const QUERIES = OPERATION_NAMES.filter((name) => OPERATIONS[name].kind === "query");

export const WAITING_MUTATIONS = OPERATION_NAMES.filter(
  (name) => OPERATIONS[name].kind === "waiting-mutation",
);

export const COMMANDS: readonly CommandSpec[] = OPERATION_NAMES.map((name) =>
  commandSpecOf(name, OPERATIONS[name]),
);

function commandSpecOf(name: OperationName, operation: Operation): CommandSpec {
  const { group, summary, input, arguments: positional = [], commandDefaults = {} } = operation;
  const fields = fieldsOf(input);
  const fieldNamed = (wanted: string): Field => {
    const field = fields.find((each) => each.name === wanted);
    if (field !== undefined) return field;
    throw new Error(
      `The operation ${name} names "${wanted}", which is not a property of its input`,
    );
  };
  for (const key of Object.keys(commandDefaults)) fieldNamed(key);
  return {
    name,
    group,
    summary,
    arguments: positional.map(fieldNamed),
    options: fields.filter((field) => !positional.includes(field.name)),
    defaults: commandDefaults,
  };
}

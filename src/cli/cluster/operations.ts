import type { Command } from "commander";
import { COMMANDS, type CommandSpec } from "../../kit/control/api/catalog.ts";
import { kebabCase } from "../../kit/control/api/names.ts";
import type { InputOf, OperationName } from "../../kit/control/api/operations.ts";
import type { Connection } from "../../kit/control/client/connection.ts";
import { printResult, type Result, withProgress } from "../common/output.ts";
import { declareClientConfig } from "./client-config.ts";
import { removeUrlFile } from "./discovery.ts";
import { textOf } from "./formatters.ts";
import { declareInput } from "./input.ts";
import { actionsTable } from "./tables.ts";

/** Declares a command's arguments and options, and returns the function that runs it once they are parsed. */
type Declare = (command: Command, spec: CommandSpec) => (cluster: Connection) => Promise<Result>;

/** The commands that need more than follows from the table of operations. */
const OWN_COMMANDS: Partial<Record<OperationName, Declare>> = {
  clientConfig: declareClientConfig,
  close: declareClose,
  injectRequestFault: (command, spec) =>
    declareCall(command.addHelpText("after", `\n${actionsTable()}`), spec),
};

/** Adds a command for each operation, to `holdfast cluster` or to its prompt. */
export function addOperationCommands(parent: Command, connect: () => Promise<Connection>): void {
  // The command of `audit` is `holdfast audit`, which also writes reports and has exit codes of its own.
  for (const spec of COMMANDS.filter(({ name }) => name !== "audit")) {
    const command = parent
      .command(kebabCase(spec.name))
      .description(spec.summary)
      .helpGroup(`${spec.group}:`);
    const run = (OWN_COMMANDS[spec.name] ?? declareCall)(command, spec);
    command.action(async () => {
      const activity = `Waiting for "${command.name()}" to finish`;
      const result = await withProgress(activity, connect().then(run));
      printResult(result, parent.getOptionValue("json") === true);
    });
  }
}

function declareCall(command: Command, spec: CommandSpec): ReturnType<Declare> {
  const readInput = declareInput(command, spec);
  return async (cluster) => {
    // The cluster validates the input, and its errors list the valid choices.
    const input = readInput() as InputOf<OperationName>;
    const json = await cluster.call(spec.name, input);
    return { json, text: textOf(spec.name, json, input) };
  };
}

function declareClose(command: Command, spec: CommandSpec): ReturnType<Declare> {
  // The counterpart of `cluster up`.
  const close = declareCall(command.alias("down"), spec);
  return async (cluster) => {
    const result = await close(cluster);
    removeUrlFile(cluster.info);
    return result;
  };
}

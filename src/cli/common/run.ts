import { type Command, CommanderError, Help } from "commander";
import { ignore } from "../../base/ignore.ts";
import { ClusterError, type ClusterErrorBody, errorBodyOf } from "../../client/errors.ts";
import { printableLines } from "../../audit/report/text/printable.ts";
import { EXIT_CODES, exitCodeOf } from "./exit-codes.ts";
import { printDiagnostic, printResult } from "./output.ts";

/**
 * Parses the arguments and runs the command that they select. If it fails, prints the error and
 * sets `process.exitCode`. Never exits the process, so the cluster's prompt can use it for each line.
 */
export async function runCommandLine(program: Command, args: readonly string[]): Promise<void> {
  // The arguments after "--" belong to the application of `holdfast run`.
  const isJson = args.find((each) => each === "--json" || each === "--") === "--json";
  configure(program);
  try {
    await program.parseAsync(args, { from: "user" });
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return;
    // Commander has printed the help in place of an error.
    if (error instanceof CommanderError && error.code === "commander.help" && !isJson)
      process.exitCode = EXIT_CODES.usage;
    else
      reportError(
        await bodyOf(error instanceof CommanderError ? usageErrorOf(error) : error),
        isJson,
      );
  }
}

/** Only a usage error can quote a secret. The redactor is loaded only then, because a test runs `cluster` again and again. */
async function bodyOf(error: unknown): Promise<ClusterErrorBody> {
  const body = errorBodyOf(error);
  if (body.code !== "INVALID_ARGUMENT") return body;
  const { withoutSecrets } = await import("../../run/engine/secrets/secrets.ts");
  return errorBodyOf(withoutSecrets(error));
}

/** Converts commander's error, without the words that it has not understood, because one may be a password or a token. */
function usageErrorOf({ message }: CommanderError): ClusterError {
  const shortened = message
    .replace(/^(error: unknown option '(?:--[\w-]*|-.)).*'/su, "$1'")
    .replace(/^(error: unknown command) '.*'/s, "$1")
    .replace(/^(error: too many arguments.*? but got \d+): .*\./s, "$1.")
    .replace(
      /^error: command-argument value '.*' is (invalid for argument)/s,
      "error: a value is $1",
    );
  return new ClusterError("INVALID_ARGUMENT", shortened.replace(/^error: /, ""));
}

function reportError(error: ClusterErrorBody, isJson: boolean): void {
  if (isJson) printResult({ json: { error }, text: "" }, isJson);
  else printDiagnostic(`error: ${printableLines(error.message)}`);
  process.exitCode = exitCodeOf(error.code);
}

/** Configures a command and all its subcommands, which inherit nothing through `addCommand`. */
function configure(command: Command): void {
  command.exitOverride().helpOption("-h, --help", "Show this help");
  command.configureHelp({
    ...command.configureHelp(),
    // The list of commands is easier to scan without "[options]" after most names.
    subcommandTerm: (subcommand) => new Help().subcommandTerm(subcommand).replace(" [options]", ""),
  });
  command.configureOutput({ outputError: ignore });
  if (command.commands.length > 0) command.helpCommand("help [command]", "Show a command's help");
  for (const subcommand of command.commands) configure(subcommand);
}

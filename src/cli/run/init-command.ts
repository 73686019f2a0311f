import { Command } from "commander";
import { RUN_OPTIONS } from "../../run/engine/option-table/run.ts";
import { addFlags, givenFlags } from "../common/flags.ts";

/** The options that `init` most often cannot guess. It takes all others from holdfast.yaml. */
const FLAGS = [
  "feed",
  "value",
  "key",
  "headers",
  "schema",
  "expect",
  "dependencies",
  "topics",
  "compose",
  "basePort",
  "startTimeoutMs",
] as const;

/** Builds `holdfast init`. */
export function initCommand(): Command {
  const table = Object.fromEntries(FLAGS.map((name) => [name, RUN_OPTIONS[name]]));
  const command = new Command("init")
    .summary("Watch an application, and write a holdfast.yaml that describes it")
    .description(
      "Run a command, or else the Compose file of this directory, a few times without faults, and write a " +
        "holdfast.yaml from what it does. It gets test input, so give it a test database. " +
        "If the file exists, init continues from it, and keeps your keys and comments. " +
        "If it cannot complete the file, it says what to add, and exits with 1.",
    )
    .usage("[options] [-- <command...>]")
    .argument("[command...]", "The application's program and its arguments; {brokers} is replaced");
  return addFlags(command, table).action(async (words: readonly string[]) => {
    const { initInTerminal } = await import("./init.ts");
    await initInTerminal({
      ...givenFlags(command, table),
      ...(words.length > 0 && { command: words }),
    });
  });
}

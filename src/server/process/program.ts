import { allDirectoriesOf } from "../config/directories.ts";
import { readCommandLine } from "./command-line.ts";
import { main } from "./main.ts";

/**
 * The entry point of bin/broker. The launcher loads it with `require` rather than `import`, because `import` uses
 * libuv's thread pool, whose size is fixed on first use and must be set from the configuration first.
 */
export async function run(commandLine: readonly string[]): Promise<void> {
  const command = readCommandLine(commandLine);
  if (command.kind === "exit") {
    (command.code === 0 ? process.stdout : process.stderr).write(`${command.text}\n`);
    process.exitCode = command.code;
    return;
  }
  const directoryCount = allDirectoriesOf(command.loaded.config).length;
  process.env["UV_THREADPOOL_SIZE"] ??= String(8 * directoryCount + 8);
  await main(command);
}

import { readCommandLine } from "./command-line.ts";
import { main } from "./main.ts";

/**
 * All of bin/broker, which loads this file with `require`: libuv fixes the size of its thread pool when the pool is first
 * used, and `import` uses it.
 */
export async function run(commandLine: readonly string[]): Promise<void> {
  const command = readCommandLine(commandLine);
  if (command.kind === "exit") {
    (command.code === 0 ? process.stdout : process.stderr).write(`${command.text}\n`);
    process.exitCode = command.code;
    return;
  }
  const directoryCount = command.loaded.config["log.dirs"].length;
  process.env["UV_THREADPOOL_SIZE"] ??= String(8 * directoryCount + 8);
  await main(command);
}

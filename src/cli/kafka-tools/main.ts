// The entry point of bin/kafka-tool.
import { runTool } from "./run-tool.ts";

const [name = "", ...args] = process.argv.slice(2);
// The console ignores a pipe that `head` or `grep -q` has closed.
void runTool(name, args, console).then((exitCode) => (process.exitCode = exitCode));

// The entry point of bin/holdfast.
import { ignoreClosedOutput } from "./common/output.ts";
import { runCommandLine } from "./common/run.ts";
import { holdfastProgram } from "./program.ts";

ignoreClosedOutput();
await runCommandLine(holdfastProgram(), process.argv.slice(2));

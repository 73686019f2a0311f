// The entry point of bin/holdfast.
import { whyPlatformIsUnsupported } from "../base/platform.ts";
import { ignoreClosedOutput } from "./common/output.ts";
import { runCommandLine } from "./common/run.ts";
import { holdfastProgram } from "./program.ts";

ignoreClosedOutput();
const unsupported = whyPlatformIsUnsupported();
if (unsupported === null) {
  await runCommandLine(holdfastProgram(), process.argv.slice(2));
} else {
  process.stderr.write(`${unsupported}\n`);
  process.exitCode = 1;
}

// The entry point of bin/holdfast.
import type { Command } from "commander";
import { disableFastApiCalls } from "../base/fast-api-calls.ts";
import { auditCommand } from "./cluster/audit.ts";
import { clusterCommand } from "./cluster/command.ts";
import { ignoreClosedOutput } from "./common/output.ts";
import { runCommandLine } from "./common/run.ts";
import { rootCommand } from "./root-command.ts";

ignoreClosedOutput();
const program = await programFor(process.argv[2]);
disableFastApiCalls();
await runCommandLine(program, process.argv.slice(2));

/** A test runs `cluster` and `audit` again and again, so these two do not wait for the other commands to load. */
async function programFor(name: string | undefined): Promise<Command> {
  if (name === "cluster") return rootCommand().addCommand(clusterCommand());
  if (name === "audit") return rootCommand().addCommand(auditCommand());
  return (await import("./program.ts")).holdfastProgram();
}

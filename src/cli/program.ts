import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { auditCommand } from "./cluster/audit.ts";
import { clusterCommand } from "./cluster/command.ts";
import { consoleCommand } from "./console/command.ts";
import { doctorCommand } from "./doctor/command.ts";
import { replayCommand, runCommand } from "./run/command.ts";
import { exploreCommand, mergeCommand } from "./run/explore-command.ts";
import { initCommand } from "./run/init-command.ts";
import { explainCommand } from "./explain/command.ts";
import { labCommand } from "./lab/command.ts";
import { PACKAGE_URL, rootCommand } from "./root-command.ts";

const EXIT_CODES_HELP = `
Exit codes:
  0   Success
  1   Failure
  2   Invalid command line
  3   A run, an audit or the lab found lost data or a broken guarantee
  4   Inconclusive: data loss is neither shown nor ruled out
  78  Invalid broker configuration`;

/** Builds the `holdfast` command with all its subcommands. */
export function holdfastProgram(): Command {
  return rootCommand()
    .commandsGroup("Test an application:")
    .addCommand(runCommand())
    .addCommand(initCommand())
    .addCommand(replayCommand())
    .addCommand(exploreCommand())
    .addCommand(mergeCommand())
    .commandsGroup("Run and study a cluster:")
    .addCommand(clusterCommand())
    .addCommand(auditCommand())
    // bin/holdfast runs the broker before it gets here. This entry serves the help.
    .command("broker", "Run one node from a server.properties file", {
      executableFile: fileURLToPath(new URL("bin/broker", PACKAGE_URL)),
    })
    .addCommand(doctorCommand())
    .addCommand(labCommand(PACKAGE_URL))
    .addCommand(explainCommand())
    .addCommand(consoleCommand())
    .commandsGroup("Help:")
    .addHelpText("after", EXIT_CODES_HELP);
}

import { Command } from "commander";
import { addOperationCommands } from "./operations.ts";
import { addLocationOptions, connect } from "./discovery.ts";
import { NODES_HELP } from "./selectors.ts";
import { upCommand } from "./up.ts";

/** Builds `holdfast cluster` with all its subcommands. */
export function clusterCommand(): Command {
  const command = new Command("cluster")
    .summary("Run a local cluster, and inject faults into it")
    .description(
      "Run a cluster on this machine, one process per node, and inject faults into it. " +
        "The token of its control API is HOLDFAST_CONTROL_TOKEN, or else random.",
    );
  addLocationOptions(command)
    .option("--json", "Print results and errors as JSON, one object per line")
    .configureHelp({ showGlobalOptions: true })
    .addHelpText("after", NODES_HELP);
  command.addCommand(upCommand().copyInheritedSettings(command).helpGroup("Cluster:"));
  addOperationCommands(command, () => connect(command.opts()));
  return command;
}

import type { Command } from "commander";
import type { Connection } from "../../cluster/client/connection.ts";
import { definer } from "./define.ts";
import { defineFaultCommands } from "./faults.ts";
import { defineNetworkCommands } from "./network.ts";
import { defineNodeCommands } from "./nodes.ts";
import { defineScenarioCommands } from "./scenarios.ts";
import { defineSecurityCommands } from "./security.ts";
import { defineStatusCommands } from "./status.ts";
import { defineTopicCommands } from "./topics.ts";
import { removeUrlFile } from "./discovery.ts";

/** Adds the commands that act on a running cluster, to `holdfast cluster` or to its prompt. */
export function addOperationCommands(parent: Command, connect: () => Promise<Connection>): void {
  const define = definer(parent, "Cluster:", connect);
  define("down", "Shut down all nodes; their data is kept", async (cluster) => {
    const json = await cluster.call("close", {});
    removeUrlFile(cluster.info);
    return { json, text: "The cluster has stopped" };
  });
  defineStatusCommands(define);
  defineNodeCommands(definer(parent, "Nodes:", connect));
  defineNetworkCommands(definer(parent, "Network between nodes:", connect));
  defineFaultCommands(definer(parent, "Request and disk faults:", connect));
  defineScenarioCommands(definer(parent, "Scenarios:", connect));
  defineTopicCommands(definer(parent, "Topics and groups:", connect));
  defineSecurityCommands(definer(parent, "Security:", connect));
}

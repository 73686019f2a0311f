import { Command, Option } from "commander";
import { parseInteger } from "../common/arguments.ts";
import { parseAddress } from "../doctor/command.ts";
import { commandConfigOption } from "../doctor/connection-options.ts";
import type { ExplainOptions } from "./explain.ts";

/** Builds `holdfast explain`. */
export function explainCommand(): Command {
  return new Command("explain")
    .summary("Show which faults an acknowledged record of a topic survives")
    .description(
      "Read a topic's live configuration, and show for each fault whether acknowledged records " +
        "survive and which change prevents a loss. It works with any Kafka cluster, and changes nothing.",
    )
    .argument("<topic>", "The topic to explain")
    .requiredOption(
      "--bootstrap-server <addresses>",
      "HOST:PORT of one or more brokers, separated by commas",
      (text) => text.split(",").map(parseAddress),
    )
    .addOption(
      new Option("--acks <acks>", "The producer's acks").choices(["all", "1", "0"]).default("all"),
    )
    .option("--tls", "Connect with TLS. NODE_EXTRA_CA_CERTS adds a trusted CA.")
    .addOption(commandConfigOption())
    .option("--timeout-ms <ms>", "Time limit of each request", parseInteger, 5_000)
    .option("--json", "Print the result as JSON")
    .action(async (topic: string, options: ExplainOptions) => {
      const { explainTopic } = await import("./explain.ts");
      await explainTopic(topic, options);
    });
}

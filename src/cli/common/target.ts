// The options that choose the brokers of a cluster.
import type { Command } from "commander";

/** Adds `--target` and the options of each target. `defaultTarget` is only shown in the help. */
export function addTargetOptions(command: Command, defaultTarget = "holdfast"): Command {
  return command
    .option(
      "--target <target>",
      `The brokers: holdfast, kafka (three Apache Kafka nodes; needs Java), or the HOST:PORT of a running cluster (default: ${defaultTarget})`,
    )
    .option(
      "--kafka-home <directory>",
      "For --target kafka, an Apache Kafka installation (default: download it from Maven)",
    )
    .option(
      "--kafka-version <version>",
      "For --target kafka, the version to download: 4.3.1 (default) or 3.9.1. For another, use --kafka-home",
    )
    .option(
      "--command-config <file>",
      "For --target HOST:PORT, a Java client's properties file with the TLS and SASL configs",
    );
}

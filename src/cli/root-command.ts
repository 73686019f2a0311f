import { createRequire } from "node:module";
import { Command } from "commander";

/** The package's root. This file and the bundle in dist/bin are both two levels below it. */
export const PACKAGE_URL = new URL("../../", import.meta.url);

/** Builds the `holdfast` command without its subcommands. */
export function rootCommand(): Command {
  // The package's own manifest always has a version.
  const { version } = createRequire(PACKAGE_URL)("./package.json") as { version: string };
  return new Command("holdfast")
    .description(
      "Test whether a Kafka application loses data under faults, and run the Kafka-compatible broker on which it is tested",
    )
    .version(version, "-v, --version", "Show the version");
}

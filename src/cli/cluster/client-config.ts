import { Argument, type Command } from "commander";
import { environmentOf, propertiesText } from "../../kit/control/api/client-config.ts";
import type { Connection } from "../../kit/control/client/connection.ts";
import { withFilePaths } from "../../kit/targets/security/files.ts";
import { shellQuoted } from "../../audit/report/text/command.ts";
import type { Result } from "../common/output.ts";

const FORMATS = ["java", "librdkafka", "env"] as const;

/** Declares `cluster client-config`. Unlike its operation, it names certificate files and has the format `env`. */
export function declareClientConfig(command: Command): (cluster: Connection) => Promise<Result> {
  command
    .addArgument(new Argument("<format>", "A properties file, or shell exports").choices(FORMATS))
    .option("--user <name>", "The user (default: the first)");
  // Commander has checked the format.
  return (cluster) =>
    clientConfig(cluster, command.args[0] as (typeof FORMATS)[number], command.opts());
}

async function clientConfig(
  cluster: Connection,
  format: (typeof FORMATS)[number],
  { user = cluster.info.security.users[0] }: { readonly user?: string },
): Promise<Result> {
  const config = await cluster.call("clientConfig", {
    client: format === "java" ? "java" : "librdkafka",
    user,
  });
  if (format === "java") return { json: config, text: propertiesText(config) };
  const withPaths = withFilePaths(config, cluster.info.dataDir, user);
  if (format === "librdkafka") {
    return {
      json: config,
      text: Object.entries(withPaths)
        .map((entry) => entry.join("="))
        .join("\n"),
    };
  }
  const json = environmentOf(withPaths);
  const lines = Object.entries(json).map(([name, value]) => `export ${name}=${shellQuoted(value)}`);
  return { json, text: lines.join("\n") };
}

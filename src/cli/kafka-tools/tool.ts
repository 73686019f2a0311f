import { parseArgs, type ParseArgsConfig } from "node:util";
import { parseAddress } from "../../base/address.ts";
import { ClusterClient } from "../../client/cluster-client.ts";

/** Prints lines: `log` on stdout, and `error` on stderr. */
export interface Output {
  log(line: string): void;
  error(line: string): void;
}

/** A stand-in for one of Kafka's scripts. It resolves with its exit code, or rejects with a message for stderr. */
export type Tool = (args: string[], output: Output) => Promise<number>;

export const USE_KAFKA_IMAGE =
  "Run this command from Kafka's own image (apache/kafka), with --bootstrap-server set to this broker.";

/** Parses a tool's flags, and throws for any other flag. Like Kafka's tools, it ignores positional arguments. */
export function parseFlags<Options extends NonNullable<ParseArgsConfig["options"]>>(
  args: string[],
  options: Options,
) {
  for (const token of parseArgs({ args, strict: false, tokens: true }).tokens) {
    if (token.kind !== "option" || Object.hasOwn(options, token.name)) continue;
    const supported = Object.keys(options)
      .map((name) => `--${name}`)
      .join(", ");
    throw new Error(
      `Holdfast's version of this tool does not support ${args[token.index]}, only ${supported}. ${USE_KAFKA_IMAGE}`,
    );
  }
  return parseArgs({ args, options, allowPositionals: true }).values;
}

/** Creates a client for the value of `--bootstrap-server`. Throws if the value is missing or malformed. */
export function clientFor(servers: string | undefined, timeoutMs: number): ClusterClient {
  const urls = servers?.split(",").filter((url) => url.trim() !== "") ?? [];
  if (urls.length === 0) throw new Error("--bootstrap-server must be specified");
  const bootstrapServers = urls.map((url) => {
    const address = parseAddress(url);
    if (address === null)
      throw new Error(`Invalid url in --bootstrap-server: ${url}. Use HOST:PORT.`);
    return address;
  });
  return new ClusterClient({ bootstrapServers, timeoutMs, clientId: "holdfast-kafka-tool" });
}

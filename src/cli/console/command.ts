import { Command } from "commander";
import { tokenToRequire } from "../../kit/control/client/control-token.ts";
import { parseInteger } from "../common/arguments.ts";
import { printResult } from "../common/output.ts";
import { parseAddress } from "../doctor/command.ts";
import {
  commandConfigOption,
  type ConnectionFlags,
  connectionSecurityOf,
} from "../doctor/connection-options.ts";
import type { Address } from "../../base/address.ts";

interface ConsoleOptions extends ConnectionFlags {
  readonly bootstrapServer: readonly Address[];
  readonly host: string;
  readonly port: number;
  readonly json?: boolean;
}

/** Builds `holdfast console`. */
export function consoleCommand(): Command {
  return new Command("console")
    .summary("Serve the web console for any Kafka cluster")
    .description(
      "Serve the web console until Ctrl-C. It works with any Kafka cluster, and has no fault " +
        'controls; "cluster up" serves a console that has them. The printed address ends with ' +
        "a token: HOLDFAST_CONTROL_TOKEN, or else a random one.",
    )
    .requiredOption(
      "--bootstrap-server <addresses>",
      "HOST:PORT of one or more brokers, separated by commas",
      (text) => text.split(",").map(parseAddress),
    )
    .option("--tls", "Connect to the brokers with TLS. NODE_EXTRA_CA_CERTS adds a trusted CA.")
    .addOption(commandConfigOption())
    .option("--host <host>", "The console's address", "127.0.0.1")
    .option("--port <port>", "The console's port. Use 0 for a free one.", parseInteger, 8080)
    .option("--json", "Print the address as JSON")
    .action(serveConsole);
}

async function serveConsole(options: ConsoleOptions): Promise<void> {
  const { bootstrapServer, host, port, json } = options;
  const { startConsoleServer } = await import("../../console/server/server.ts");
  const cluster = {
    bootstrapServers: bootstrapServer,
    security: await connectionSecurityOf(options),
  };
  const server = await startConsoleServer(cluster, { host, port, token: tokenToRequire() });
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void server.close());
  const url = `${server.url}/`;
  printResult(
    { json: { event: "ready", url }, text: `Console: ${url}\nCtrl-C stops the console.` },
    json === true,
  );
}

import { Command, InvalidArgumentError } from "commander";
import { type Address, addressText, parseAddress as addressOf } from "../../base/address.ts";
import { parseInteger } from "../common/arguments.ts";
import { EXIT_CODES } from "../common/exit-codes.ts";
import { printResult, withProgress } from "../common/output.ts";
import { sections, table } from "../common/table.ts";
import {
  commandConfigOption,
  type ConnectionFlags,
  connectionSecurityOf,
} from "./connection-options.ts";
import { type Check, checkAdvertised, checkBootstrap } from "./diagnosis.ts";
import { type AdvertisedBroker, probe, type ProbeOptions, type ProbeResult } from "./probe.ts";
import { checkUnprotectedPort, isSameListener, unprotectedPortsOf } from "./unprotected-ports.ts";

interface DoctorOptions extends ConnectionFlags {
  readonly bootstrapServer: readonly Address[];
  readonly timeoutMs: number;
  readonly json?: boolean;
}

/** Builds `holdfast doctor`. */
export function doctorCommand(): Command {
  return new Command("doctor")
    .summary("Find out why a client cannot connect")
    .description(
      "Check that the bootstrap servers and each broker's advertised address resolve, accept " +
        "connections, speak Kafka, and reach the right broker. Warn about other ports of the " +
        "cluster that accept connections without credentials. Run it where the client runs. " +
        "It works with any Kafka cluster.",
    )
    .requiredOption(
      "--bootstrap-server <addresses>",
      "The client's bootstrap.servers: HOST:PORT, separated by commas",
      (text) => text.split(",").map(parseAddress),
    )
    .option("--tls", "Connect with TLS. NODE_EXTRA_CA_CERTS adds a trusted CA.")
    .addOption(commandConfigOption())
    .option("--timeout-ms <ms>", "Time limit of each step", parseInteger, 5_000)
    .option("--json", "Print the result as JSON")
    .action(async ({ bootstrapServer, timeoutMs, json, ...flags }: DoctorOptions) => {
      const security = await connectionSecurityOf(flags);
      const work = runChecks(bootstrapServer, { security, timeoutMs });
      const checks = await withProgress("Checking addresses", work);
      const ok = checks.every(({ status }) => status !== "failed");
      printResult({ json: { ok, checks }, text: reportText(checks) }, json === true);
      if (!ok) process.exitCode = EXIT_CODES.failure;
    });
}

/** Follows a client's path: first the bootstrap servers, then the addresses in their metadata. */
async function runChecks(servers: readonly Address[], options: ProbeOptions): Promise<Check[]> {
  const probed = await Promise.all(
    servers.map(async (address) => ({ address, result: await probe(address, options) })),
  );
  const [first] = probed.flatMap(({ address, result }) =>
    result.kind === "broker" ? [{ ...address, ...result }] : [],
  );
  const checks = probed.map(({ address, result }) => checkBootstrap(address, result, first));
  if (first === undefined) return checks;
  const advertised = first.brokers
    .toSorted((a, b) => a.nodeId - b.nodeId)
    .map(async (broker) => ({ broker, result: await probe(broker, options) }));
  const brokers = await Promise.all(advertised);
  return [
    ...checks,
    ...brokers.map(({ broker, result }) => checkAdvertised(broker, result, first)),
    ...(await checkOtherPorts(brokers, options)),
  ];
}

/** Tries, without credentials, the ports that the brokers' configs leave unprotected. */
async function checkOtherPorts(
  brokers: readonly { readonly broker: AdvertisedBroker; readonly result: ProbeResult }[],
  { security, timeoutMs }: ProbeOptions,
): Promise<Check[]> {
  const isSecured = security.tls !== undefined || security.sasl !== undefined;
  const ports = brokers.flatMap(({ broker, result }) =>
    result.kind === "broker" && result.nodeId === broker.nodeId
      ? unprotectedPortsOf(broker, result.configs, isSecured)
      : [],
  );
  // Of the entries for one listener, prefer the node's own, and then one that names the node.
  const ranked = ports.toSorted(
    (a, b) => +b.isBound - +a.isBound || +(a.nodeId === null) - +(b.nodeId === null),
  );
  const checks = [...Map.groupBy(ranked, addressText).values()]
    .flatMap((same) => same.slice(0, 1))
    .map(async (port) => {
      const result = await probe(port, { security: {}, timeoutMs });
      const check = checkUnprotectedPort(port, result, isSecured);
      return check === null ? [] : [{ port, check }];
    });
  const reached = (await Promise.all(checks)).flat();
  return reached
    .filter((each) => each === reached.find(({ port }) => isSameListener(port, each.port)))
    .map(({ check }) => check);
}

function reportText(checks: readonly Check[]): string {
  const rows = checks.map(({ status, broker, address, message }) => [
    status,
    broker === null ? "bootstrap" : `broker ${broker}`,
    address,
    message,
  ]);
  const remedies = checks.flatMap(({ address, remedy }) =>
    remedy === null ? [] : [`${address}: ${remedy}`],
  );
  return sections(
    table(["STATUS", "SOURCE", "ADDRESS", "FINDING"], rows),
    remedies.join("\n") || "A client on this machine can reach every broker.",
  );
}

/** Parses the value of `--bootstrap-server`. */
export function parseAddress(text: string): Address {
  const address = addressOf(text);
  if (address !== null) return address;
  throw new InvalidArgumentError("Expected HOST:PORT, such as localhost:9092.");
}

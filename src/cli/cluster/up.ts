import { resolve } from "node:path";
import { Command, Option } from "commander";
import { ClusterError } from "../../client/errors.ts";
import type { ClusterProfile, ClusterSpec, TopicOptions } from "../../kit/control/api/types.ts";
import { holdfastCommand } from "../../audit/report/text/command.ts";
import { holdsCluster } from "../../kit/targets/nodes/data-files.ts";
import { readPropertiesFile } from "../../server/config/config.ts";
import { overridesFromEnvironment } from "../../server/config/environment.ts";
import { CLUSTER_OPTIONS, TARGET_OPTIONS } from "../../run/engine/option-table/run.ts";
import { parseInteger } from "../common/arguments.ts";
import { addFlags } from "../common/flags.ts";
import { SECURITY_FLAGS, type SecurityFlags, securityOf } from "../common/security.ts";
import { type ClusterLocation, clusterIn, DEFAULT_DATA_DIR } from "./discovery.ts";
import { ClusterOwner } from "./owner.ts";

type TargetFlags = Pick<ClusterSpec, "target" | "kafkaHome" | "kafkaVersion">;

interface UpOptions extends ClusterLocation, SecurityFlags, TargetFlags {
  readonly nodes?: number;
  readonly profile?: ClusterProfile;
  readonly config?: ClusterSpec["config"];
  readonly topic?: Readonly<Record<string, TopicOptions>>;
  readonly group?: ClusterSpec["groups"];
  readonly basePort: number;
  readonly host?: string;
  readonly advertise?: Readonly<Record<string, string>>;
  readonly controlHost?: string;
  readonly controlPort?: number;
  readonly schemaRegistryPort?: number;
  readonly ledger: boolean;
  readonly timeoutMs: number;
  readonly detach?: boolean;
  readonly temporary?: boolean;
  readonly json?: boolean;
}

/** Builds `holdfast cluster up`. */
export function upCommand(): Command {
  const command = new Command("up")
    .summary("Start a cluster")
    .description(
      "Start a cluster, or resume the one in the data directory. It runs until Ctrl-C or " +
        '"down", and takes the other cluster commands on stdin.',
    )
    .argument("[file]", "A .properties file with broker configs for all nodes")
    .option("-d, --detach", "Exit when the cluster is healthy, and leave it running")
    .addOption(
      new Option(
        "--temporary",
        "For a test in any language: use a temporary directory and free ports, and stop when stdin ends",
      )
        .conflicts("detach")
        .implies({ basePort: 0 }),
    )
    .option("--nodes <count>", "Number of nodes (default: 3, or as many as before)", parseInteger)
    .option(
      "--base-port <port>",
      "Client port of the first node; each further node adds 100. Use 0 for free ports.",
      parseInteger,
      9092,
    )
    .option("--control-host <host>", "The control API's address (default: 127.0.0.1)")
    .option("--control-port <port>", "The control API's port (default: a free one)", parseInteger)
    .option("--no-ledger", "Do not record requests for audits, which takes up to 4 GiB per node")
    .option("--timeout-ms <ms>", "Time limit", parseInteger, 60_000);
  const { profile, config, topics, groups, host, advertise, schemaRegistryPort, security } =
    CLUSTER_OPTIONS;
  addFlags(command, {
    profile: {
      ...profile,
      default: undefined,
      defaultHelp: "as before, or else durable; kafka with --temporary",
    },
    config,
    topics,
    groups,
    host,
    advertise,
    schemaRegistryPort,
    ...TARGET_OPTIONS,
  });
  return addFlags(command, { ...SECURITY_FLAGS, security }).action((file?: string) =>
    up(file, command.optsWithGlobals()),
  );
}

async function up(file: string | undefined, options: UpOptions): Promise<void> {
  const { url, basePort, temporary: isTemporary = false } = options;
  const dataDir = options.dataDir ?? (isTemporary ? undefined : DEFAULT_DATA_DIR);
  if (url !== undefined) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      "--url selects a running cluster. For a new one, use --control-host and --control-port.",
    );
  }
  // That module loads zod, which would delay every command.
  const { asClusterError, checkConfig, settingsOf } =
    await import("../../kit/targets/nodes/node-config.ts");
  const settings = [
    ...(file === undefined ? [] : asClusterError(() => readPropertiesFile(file))),
    ...settingsOf({ ...options.config, ...overridesFromEnvironment(process.env) }, "--config"),
  ];
  checkConfig(settings, { target: options.target, caller: "cli" });
  const spec: ClusterSpec = {
    target: options.target,
    kafkaHome: options.kafkaHome,
    kafkaVersion: options.kafkaVersion,
    nodes: options.nodes,
    profile: options.profile ?? defaultProfileOf(options),
    config: Object.fromEntries(settings.map(({ key, value }) => [key, value])),
    topics: options.topic,
    groups: options.group,
    security: securityOf(options),
    dataDir: dataDir === undefined ? undefined : resolve(dataDir),
    basePort: basePort === 0 ? undefined : basePort,
    host: options.host,
    advertise: options.advertise,
    control: { host: options.controlHost, port: options.controlPort },
    schemaRegistryPort: options.schemaRegistryPort,
    ledger: options.ledger,
    timeoutMs: options.timeoutMs,
  };
  if (dataDir !== undefined && (await clusterIn(dataDir)) !== null) {
    throw new ClusterError(
      "INVALID_STATE",
      `A cluster is already running in ${dataDir}. Stop it with "${holdfastCommand()} cluster down", or pass another --data-dir.`,
    );
  }
  const owner = new ClusterOwner(options.json === true);
  await (options.detach === true
    ? owner.runDetached(spec)
    : owner.runInForeground(spec, { stopsWithStdin: isTemporary }));
}

/** A new Holdfast cluster that keeps its data is durable. Any other has the default of `startCluster()`. */
function defaultProfileOf({
  temporary,
  target,
  dataDir = DEFAULT_DATA_DIR,
}: UpOptions): ClusterProfile | undefined {
  return temporary === true || target === "kafka" || holdsCluster(dataDir) ? undefined : "durable";
}

import { join, resolve } from "node:path";
import { addressText } from "../../../base/address.ts";
import { mapAll } from "../../../base/map-all.ts";
import { checkSettings, resolveConfig, type Setting } from "../../../server/config/config.ts";
import { ConfigError } from "../../../server/config/error.ts";
import { allKeys, type BrokerConfig, specOf } from "../../../server/config/keys.ts";
import { isRemovedKey, REMOVED_KEY_ADVICE } from "../../../server/config/removed-keys.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { ClusterSpec, Config } from "../../control/api/types.ts";
import { brokerCountOf, defaultConfigOf } from "./default-config.ts";
import type { ClusterLayout, NodeLayout } from "./layout.ts";
import { LOOPBACK } from "./ports.ts";
import type { NodeSettings } from "./node.ts";

/** The configs that the supervisor sets, each with the options of `startCluster()` that decide it, if any. */
const OWNED_KEYS: readonly { keys: string[]; options?: (keyof ClusterSpec)[] }[] = [
  { keys: ["node.id", "broker.id", "process.roles", "controller.listener.names"] },
  { keys: ["controller.quorum.voters", "controller.quorum.bootstrap.servers"] },
  { keys: ["holdfast.cluster.id", "holdfast.disk.faults", "holdfast.peer.faults"] },
  { keys: ["listeners", "holdfast.admin.address"], options: ["host", "basePort"] },
  { keys: ["holdfast.peer.listener"], options: ["basePort"] },
  { keys: ["listener.security.protocol.map"], options: ["security"] },
  { keys: ["advertised.listeners"], options: ["advertise"] },
  { keys: ["holdfast.profile", "holdfast.failure.handling"], options: ["profile"] },
  { keys: ["log.dir", "log.dirs", "metadata.log.dir"], options: ["dataDir"] },
];

/** A config reaches its node as a command-line argument, which Linux limits to 128 KiB. */
const MAX_VALUE_BYTES = 100_000;

interface CheckOptions extends Pick<ClusterSpec, "target"> {
  /** Whether the configs are those of one Holdfast node, which may choose its directories. Two nodes cannot share one. */
  readonly allowsDirectories?: boolean;
  /** The interface that the user has called, in whose terms a remedy is written. Default: `"api"`. */
  readonly caller?: "api" | "cli";
}

/** Returns configs as entries that errors attribute to `where`. */
export function settingsOf(config: Config = {}, where = "config"): Setting[] {
  return Object.entries(config).map(([key, value]) => ({ key, value: `${value}`.trim(), where }));
}

/** Throws one INVALID_CONFIG that names every entry that a cluster cannot take. Apache Kafka checks values itself. */
export function checkConfig(settings: readonly Setting[], options: CheckOptions = {}): void {
  const check = options.target === "kafka" ? mapAll : checkSettings;
  asClusterError(() => check(settings, (setting) => checkKey(setting, options)));
}

/** Rejects a key that the supervisor sets, or that the target would ignore. */
function checkKey(setting: Setting, { target, allowsDirectories, caller }: CheckOptions): void {
  const { key, where } = setting;
  const isKafka = target === "kafka";
  if (allowsDirectories === true && ["log.dirs", "metadata.log.dir"].includes(key)) return;
  if (isKafka && key.startsWith("holdfast."))
    throw new ConfigError(`Apache Kafka has no config ${key} (${where}). Remove it.`);
  const owned = OWNED_KEYS.find(({ keys }) => keys.includes(key));
  if (owned !== undefined || namesForeignListener(setting, isKafka)) {
    const terms = owned?.options?.map((name) =>
      caller === "cli" ? `--${name.replace(/[A-Z]/, "-$&").toLowerCase()}` : `the option ${name}`,
    );
    const remedy = terms === undefined ? "" : `, and use ${terms.join(" and ")} if needed`;
    throw new ConfigError(`${key} (${where}) is set by the cluster. Remove it${remedy}.`);
  }
  if (!isKafka && specOf(key) === undefined) throw unknownKeyError(setting);
}

/** Holdfast's only listener is named after its protocol. On Kafka, the supervisor adds one for replication. */
function namesForeignListener({ key, value }: Setting, isKafka: boolean): boolean {
  return (
    key === "inter.broker.listener.name" && (isKafka || !/^(SASL_)?(PLAINTEXT|SSL)?$/i.test(value))
  );
}

/** Returns the configs to pass on a node's command line. Throws INVALID_CONFIG. */
export function overridesOf(
  cluster: ClusterLayout,
  node: NodeLayout,
  settings: NodeSettings,
): Config {
  return {
    ...defaultsOf(cluster),
    ...settings.config,
    ...directoriesOf(join(cluster.dataDir, `node-${node.id}`), settings.config),
    ...securityConfigOf(cluster, node, settings),
    ...addressesOf(cluster, node, settings),
    "node.id": node.id,
    "process.roles": node.roles.join(","),
    "holdfast.cluster.id": cluster.clusterId,
  };
}

/** Validates a node's configs as the broker would. Throws INVALID_CONFIG with the broker's reason. */
export function resolveOverrides(nodeId: number, overrides: Config): BrokerConfig {
  const settings = settingsOf(overrides, `node ${nodeId}`);
  const unfit = settings.find(
    ({ value }) => value.includes("\0") || Buffer.byteLength(value) > MAX_VALUE_BYTES,
  );
  if (unfit !== undefined) {
    const message = `Invalid broker config: ${unfit.key} must have at most ${MAX_VALUE_BYTES} bytes and no NUL character`;
    throw new ClusterError("INVALID_CONFIG", message);
  }
  return asClusterError(() => resolveConfig(settings).config);
}

/** Calls a reader of broker configs, and turns its ConfigError into INVALID_CONFIG. */
export function asClusterError<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const separator = error.message.includes("\n") ? "\n" : " ";
    throw new ClusterError("INVALID_CONFIG", `Invalid broker config:${separator}${error.message}`);
  }
}

function defaultsOf(cluster: ClusterLayout): Config {
  return {
    ...defaultConfigOf(cluster.profile, brokerCountOf(cluster)),
    "holdfast.profile": cluster.profile,
    "holdfast.disk.page.cache": "file",
    // A controller whose disk was wiped becomes a voter again by itself.
    "controller.quorum.auto.join.enable": true,
  };
}

/** Resolves the directory configs. A relative path starts at the node's own directory. */
function directoriesOf(nodeDirectory: string, config: Config): Config {
  const resolveAll = (paths: Config[string]): string =>
    String(paths)
      .split(",")
      .map((path) => resolve(nodeDirectory, path.trim()))
      .join(",");
  const { "log.dirs": logDirs = ".", "metadata.log.dir": metadataLogDir } = config;
  return {
    "log.dirs": resolveAll(logDirs),
    ...(metadataLogDir === undefined ? {} : { "metadata.log.dir": resolveAll(metadataLogDir) }),
  };
}

function securityConfigOf(
  { security }: ClusterLayout,
  { id, roles }: NodeLayout,
  { config }: NodeSettings,
): Config {
  if (security === null) return {};
  const own = security.publicConfig(roles.includes("broker") ? id : null);
  const taken = Object.keys({ ...own, ...security.secretConfig }).filter((key) => key in config);
  if (taken.length === 0) return own;
  const message = `A cluster with TLS or SASL sets these broker configs itself: ${taken.join(", ")}. Remove them.`;
  throw new ClusterError("INVALID_CONFIG", message);
}

function addressesOf(
  { host, nodes, security }: ClusterLayout,
  { roles, ports }: NodeLayout,
  { advertisedAddress }: NodeSettings,
): Config {
  const protocol = security?.info.protocol ?? "PLAINTEXT";
  const peerAddress = addressText({ host: LOOPBACK, port: ports.controller });
  const listeners = {
    broker: `${protocol}://${addressText({ host, port: ports.client })}`,
    controller: `CONTROLLER://${peerAddress}`,
  };
  const voters = nodes
    .filter((node) => node.roles.includes("controller"))
    .map((node) => `${node.id}@${addressText({ host: LOOPBACK, port: node.ports.controller })}`);
  return {
    listeners: roles.map((role) => listeners[role]).join(","),
    "controller.listener.names": "CONTROLLER",
    "listener.security.protocol.map": `${protocol}:${protocol},CONTROLLER:PLAINTEXT`,
    // Without a quorum config, a single node does not load gRPC and starts sooner.
    "controller.quorum.voters": nodes.length === 1 ? "" : voters.join(","),
    "holdfast.admin.address": addressText({ host, port: ports.admin }),
    ...(roles.includes("broker") && {
      "advertised.listeners": `${protocol}://${advertisedAddress}`,
    }),
    ...(!roles.includes("controller") && { "holdfast.peer.listener": peerAddress }),
  };
}

function unknownKeyError({ key, value, where }: Setting): ConfigError {
  if (isRemovedKey(key)) return new ConfigError(`${key} (${where}) ${REMOVED_KEY_ADVICE}`);
  // Without its backslashes, each line of a PEM private key is parsed as the name of a config.
  if (!key.includes(".") && /^=*$/.test(value))
    return new ConfigError(`${where} has no value. To continue a line, end it with a backslash.`);
  const words = key.split(".");
  const scoreOf = (known: string) => known.split(".").filter((word) => words.includes(word)).length;
  const similar = Array.from(allKeys(), ([known]) => known)
    .filter((known) => scoreOf(known) >= words.length / 2)
    .sort((a, b) => scoreOf(b) - scoreOf(a) || a.length - b.length)
    .slice(0, 3);
  const hint = similar.length === 0 ? "" : ` Similar configs: ${similar.join(", ")}.`;
  const help = 'Run "holdfast broker --help-config" to list all.';
  return new ConfigError(`Unknown broker config ${JSON.stringify(key)} (${where}).${hint} ${help}`);
}

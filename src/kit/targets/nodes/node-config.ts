import { join, resolve } from "node:path";
import { addressText } from "../../../base/address.ts";
import { resolveConfig } from "../../../server/config/config.ts";
import { ConfigError } from "../../../server/config/error.ts";
import { allKeys, type BrokerConfig, specOf } from "../../../server/config/keys.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { Config } from "../../control/api/types.ts";
import { brokerCountOf, defaultConfigOf } from "./default-config.ts";
import type { ClusterLayout, NodeLayout } from "./layout.ts";
import { LOOPBACK } from "./ports.ts";
import type { NodeSettings } from "./node.ts";

/** The configs that the supervisor sets, each with what to use instead. */
const OWNED_KEYS: ReadonlyMap<string, string> = new Map([
  ["node.id", "Use the option nodes"],
  ["broker.id", "Use the option nodes"],
  ["process.roles", "Use the option nodes"],
  ["controller.quorum.voters", "Use the option nodes"],
  ["controller.quorum.bootstrap.servers", "Use the option nodes"],
  ["listeners", "Use the options host and basePort"],
  ["controller.listener.names", "Use the options host and basePort"],
  ["listener.security.protocol.map", "Use the option security"],
  ["holdfast.peer.listener", "Use the option basePort"],
  ["holdfast.admin.address", "Use the options host and basePort"],
  ["advertised.listeners", "Use the option advertise"],
  ["holdfast.cluster.id", "It is random, and is kept in the data directory"],
  ["holdfast.profile", "Use the option profile"],
  ["holdfast.failure.handling", "Use the option profile"],
  ["log.dir", "Use the option dataDir"],
  ["holdfast.disk.faults", "Use injectDiskFault()"],
  ["holdfast.peer.faults", "Use partitionNetwork()"],
]);

/** A config reaches its node as a command-line argument, which Linux limits to 128 KiB. */
const MAX_VALUE_BYTES = 100_000;

/** The configs that name directories. Two nodes cannot share a value. */
const DIRECTORY_KEYS: readonly string[] = ["log.dirs", "metadata.log.dir"];

/** Like `checkOwnedKeys`, and rejects the keys that a broker does not know, which it would only warn about. */
export function checkConfigKeys(config: Config = {}, options = { allowsDirectories: false }): void {
  checkOwnedKeys(config, options);
  const unknown = Object.keys(config).find((key) => specOf(key) === undefined);
  if (unknown !== undefined) throw unknownKeyError(unknown);
}

/** Rejects the keys that the supervisor sets. Directories are allowed only in the options of one node. */
export function checkOwnedKeys(config: Config, { allowsDirectories = false } = {}): void {
  for (const key of Object.keys(config)) {
    const remedy =
      DIRECTORY_KEYS.includes(key) && !allowsDirectories
        ? "Use the option dataDir, or the config of one node in the option nodes"
        : OWNED_KEYS.get(key);
    if (remedy !== undefined) {
      throw new ClusterError(
        "INVALID_CONFIG",
        `The broker config ${key} is set by the cluster. ${remedy}.`,
      );
    }
  }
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
  const settings = Object.entries(overrides).map(([key, value]) => ({
    key,
    value: String(value).trim(),
    where: `node ${nodeId}`,
  }));
  const unfit = settings.find(
    ({ value }) => value.includes("\0") || Buffer.byteLength(value) > MAX_VALUE_BYTES,
  );
  if (unfit !== undefined) {
    throw new ClusterError(
      "INVALID_CONFIG",
      `Invalid broker config: ${unfit.key} must have at most ${MAX_VALUE_BYTES} bytes and no NUL character`,
    );
  }
  try {
    return resolveConfig(settings).config;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new ClusterError("INVALID_CONFIG", `Invalid broker config: ${error.message}`);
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
  const taken = Object.keys({ ...own, ...security.secretConfig }).find((key) => key in config);
  if (taken === undefined) return own;
  throw new ClusterError(
    "INVALID_CONFIG",
    `The broker config ${taken} is set by the cluster. Use the option security.`,
  );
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

function unknownKeyError(key: string): ClusterError {
  const words = key.split(".");
  const scored = [...allKeys()].map(([known]) => ({
    known,
    score: known.split(".").filter((word) => words.includes(word)).length,
  }));
  const similar = scored
    .filter(({ score }) => score >= words.length / 2)
    .sort((a, b) => b.score - a.score || a.known.length - b.known.length)
    .slice(0, 3)
    .map(({ known }) => known);
  const hint = similar.length === 0 ? "" : ` Similar configs: ${similar.join(", ")}.`;
  return new ClusterError(
    "INVALID_CONFIG",
    `Unknown broker config ${JSON.stringify(key)}.${hint} Run "holdfast broker --help-config" to list all.`,
  );
}

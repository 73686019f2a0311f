import { readFileSync } from "node:fs";
import { mapAll } from "../../base/map-all.ts";
import { validateValues, checkDirectoriesNotEmpty } from "./checks.ts";
import { ConfigError } from "./error.ts";
import { type BrokerConfig, type BrokerValues, CONFIG_KEYS, specOf } from "./keys.ts";
import { type ClientListenerConfig, rawListenerConfig, resolveListeners } from "./listeners.ts";
import { checkClusterDiscovery, checkListenerReferences, checkQuorum } from "./quorum-checks.ts";
import { type Notice, noticesOf } from "./notices.ts";
import { profileDefaults } from "./profiles.ts";
import { parseProperties, PropertiesError, type Setting } from "./properties.ts";
import { isController, isSingleNodeCluster, peerListenerOf } from "./quorum.ts";
import { isDisabled, supportOf } from "./key-support.ts";
import { UNSUPPORTED_KEYS } from "./unsupported-keys.ts";
import type { ConfigSpec } from "./spec.ts";
import { ConfigValueError } from "./types.ts";

// Loads and validates the broker config. Everything here is synchronous, because it runs before the
// libuv thread pool is sized and started.

export type { Notice } from "./notices.ts";
export type { Setting } from "./properties.ts";
import { saslListenersOf } from "./sasl.ts";
import { parseBootstrapCredentials } from "./scram.ts";

/** A validated config, and the messages about it to log at startup. */
export interface LoadedConfig {
  readonly config: BrokerConfig;
  readonly notices: readonly Notice[];
}

/** The config of a single-node cluster that is started without a properties file. */
export const BUILT_IN_CONFIG: readonly Setting[] = Object.entries({
  "node.id": "1",
  listeners: "PLAINTEXT://127.0.0.1:9092",
  "log.dir": "./data/single-node",
}).map(([key, value]) => ({ key, value, where: "built-in default" }));

/** The defaults of a single-node cluster that differ from Kafka's, with or without a file. */
const SINGLE_NODE_DEFAULTS: readonly Setting[] = Object.entries({
  "process.roles": "broker,controller",
  "offsets.topic.replication.factor": "1",
  "transaction.state.log.replication.factor": "1",
  "share.coordinator.state.topic.replication.factor": "1",
  "share.coordinator.state.topic.min.isr": "1",
}).map(([key, value]) => ({ key, value, where: "single-node default" }));

/** The keys that decide which TLS and SASL keys apply. */
const LISTENER_KEYS = ["listeners", "listener.security.protocol.map", "controller.listener.names"];

/** Reads a `.properties` file. Throws ConfigError if it cannot be read or parsed. */
export function readPropertiesFile(path: string): readonly Setting[] {
  try {
    return parseProperties(readFileSync(path, "utf8")).map(({ key, value, line }) => ({
      key,
      value,
      where: `${path}:${line}`,
    }));
  } catch (error) {
    if (error instanceof PropertiesError) {
      throw new ConfigError(`${path}:${error.line}: ${error.message}`, { cause: error });
    }
    const code = error instanceof Error && "code" in error ? String(error.code) : "unreadable";
    throw new ConfigError(
      `Cannot read ${path} (${code}). Pass the path of a .properties file, or no path to use the built-in defaults.`,
      { cause: error },
    );
  }
}

/**
 * Validates the given entries and fills in defaults. `hostName` is advertised for listeners without
 * a host. Throws ConfigError.
 */
export function resolveConfig(settings: readonly Setting[], hostName = "localhost"): LoadedConfig {
  checkSettings(settings);
  checkClusterDiscovery(settings);
  const loaded = resolveExactly(settings, hostName);
  if (!isSingleNodeCluster(loaded.config, hostName)) return loaded;
  const defaults = SINGLE_NODE_DEFAULTS.filter(({ key }) => !loaded.config.given.has(key));
  return resolveExactly([...settings, ...defaults], hostName);
}

/**
 * Like `resolveConfig`, for a node without a properties file. `BUILT_IN_CONFIG` applies only to a
 * single-node cluster: the nodes of a larger one must not share an id, an address or a directory.
 */
export function resolveConfigWithoutFile(
  settings: readonly Setting[],
  hostName = "localhost",
): LoadedConfig {
  const loaded = resolveConfig([...BUILT_IN_CONFIG, ...settings], hostName);
  if (isSingleNodeCluster(loaded.config, hostName)) return loaded;
  const withoutBuiltIns = resolveConfig(settings, hostName);
  const { given } = withoutBuiltIns.config;
  const missing = [
    ...(given.has("listeners") ? [] : ["listeners"]),
    ...(given.has("log.dirs") || given.has("log.dir") ? [] : ["log.dirs"]),
  ];
  if (missing.length === 0) return withoutBuiltIns;
  throw new ConfigError(
    `Set ${missing.join(" and ")}. The built-in defaults apply only to a single-node cluster, ` +
      "and this node is configured with a controller quorum.",
  );
}

function resolveExactly(settings: readonly Setting[], hostName: string): LoadedConfig {
  const given = new Map(settings.map((setting) => [setting.key, setting]));
  unifyNodeId(given);
  applyProfile(given);
  const nodeId = given.get("node.id");
  if (nodeId === undefined) {
    throw new ConfigError(
      "node.id is required. Set it to a number that is unique in the cluster, for example node.id=1.",
    );
  }
  checkDirectoriesNotEmpty(given);
  const checked = validateValues(valuesOf(given));
  checkQuorum(checked, hostName);
  const listeners = resolveListeners(rawListenerConfig(checked), hostName);
  checkListenerReferences(checked, given);
  const texts = new Map([...given].map(([key, { value }]) => [key, value]));
  // Kafka reports broker.id whichever of the two keys was set.
  texts.set("broker.id", nodeId.value);
  if (!isController(checked)) {
    // DescribeConfigs reports the effective address, so that `holdfast doctor` can check the port.
    const { host, port } = peerListenerOf(checked, hostName);
    texts.set("holdfast.peer.listener", `${bracketed(host)}:${port}`);
  }
  const config = {
    ...checked,
    ...effectiveAdvertisedListeners(listeners, checked),
    given: texts,
    hostName,
  };
  // Parsed here only to report errors before the node touches its log directories.
  saslListenersOf(config);
  parseBootstrapCredentials(config["holdfast.bootstrap.scram.credentials"]);
  return { config: Object.freeze(config), notices: noticesOf(config, given) };
}

/** Returns the client listeners of a config that `resolveConfig` produced. */
export function listenersOf(config: BrokerConfig): readonly ClientListenerConfig[] {
  return resolveListeners(rawListenerConfig(config), "localhost");
}

/**
 * Computes the effective `advertised.listeners`: the resolved client listeners, plus the controller
 * listeners as configured.
 */
function effectiveAdvertisedListeners(
  listeners: readonly ClientListenerConfig[],
  values: BrokerValues,
) {
  const { controllerNames } = rawListenerConfig(values);
  return {
    "advertised.listeners": [
      ...listeners.map(
        ({ name, advertisedHost, advertisedPort }) =>
          `${name}://${bracketed(advertisedHost)}:${advertisedPort}`,
      ),
      ...values["advertised.listeners"].filter((text) =>
        controllerNames.includes(text.split("://")[0]?.toUpperCase() ?? ""),
      ),
    ],
  };
}

/** Puts an IPv6 address in brackets. */
function bracketed(host: string): string {
  return host.includes(":") ? `[${host}]` : host;
}

/** Adds the configs that `holdfast.profile` stands for, unless they are set. */
function applyProfile(given: Map<string, Setting>): void {
  const profile = valueOf(CONFIG_KEYS["holdfast.profile"], given.get("holdfast.profile"));
  if (profile === null) return;
  for (const [key, value] of profileDefaults(profile, [...given.keys()])) {
    given.set(key, { key, value, where: `${profile} profile` });
  }
}

/**
 * Accepts `broker.id`, Kafka's older name for `node.id`. Throws ConfigError if both are set and
 * differ.
 */
function unifyNodeId(given: Map<string, Setting>): void {
  const brokerId = given.get("broker.id");
  const nodeId = given.get("node.id");
  if (brokerId === undefined || brokerId.value === "-1") return;
  if (nodeId === undefined) given.set("node.id", brokerId);
  else if (Number(nodeId.value) !== Number(brokerId.value)) {
    throw new ConfigError(
      `node.id=${nodeId.value} (${nodeId.where}) conflicts with broker.id=${brokerId.value} (${brokerId.where}). ` +
        "Remove broker.id, or set both to the same value.",
    );
  }
}

function valueOf<T>(spec: ConfigSpec<T>, setting: Setting | undefined): T | null {
  const text = setting?.value ?? spec.defaultText ?? spec.fallbackText;
  if (text === undefined) return null;
  // Kafka drops repeated items from a list.
  const items = spec.type.kind === "list" ? new Set(text.trim().split(/\s*,\s*/)) : [text];
  try {
    return spec.type.parse(setting?.key ?? "default value", [...items].join(","));
  } catch (error) {
    if (!(error instanceof ConfigValueError) || setting === undefined) throw error;
    throw new ConfigError(
      `${setting.key}=${text} (${setting.where}): must be ${spec.type.allowed}`,
      { cause: error },
    );
  }
}

function valuesOf(given: ReadonlyMap<string, Setting>): BrokerValues {
  return Object.fromEntries(
    Object.entries(CONFIG_KEYS).map(([key, spec]) => [key, valueOf<unknown>(spec, given.get(key))]),
  ) as unknown as BrokerValues; // Safe: BrokerValues is derived from CONFIG_KEYS.
}

/** Checks each entry by itself, first with `check`. Throws one ConfigError that names all invalid entries. */
export function checkSettings(settings: readonly Setting[], check?: (each: Setting) => void): void {
  const last = new Map(settings.map((setting) => [setting.key, setting]));
  const values = valuesOf(new Map([...last].filter(([key]) => LISTENER_KEYS.includes(key))));
  mapAll(settings, (setting) => {
    check?.(setting);
    const { key, value, where } = setting;
    if (last.get(key) !== setting) return;
    if (supportOf(key, values) === "unsupported" && !isDisabled(key, value)) {
      throw new ConfigError(
        `${key} (${where}) is not supported. Remove it. The broker does not ignore this key, because ` +
          "it affects security or where data is stored.",
      );
    }
    const spec = specOf(key);
    if (spec !== undefined && !Object.hasOwn(UNSUPPORTED_KEYS, key)) valueOf(spec, setting);
  });
}

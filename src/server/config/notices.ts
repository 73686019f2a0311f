import { addressText, isLoopback } from "../../base/address.ts";
import { nearestName } from "../../base/nearest-name.ts";
import { allKeys, type BrokerConfig, type BrokerValues, specOf } from "./keys.ts";
import { listenerPrefixOf } from "./tls.ts";
import { ignoredKeysMessage } from "./kafka-keys.ts";
import { clientListenerNames, controllerEndPoints, rawListenerConfig } from "./listeners.ts";
import { type LayeredConfig, CONFIG_SOURCES } from "./layers.ts";
import {
  hasRemoteController,
  interBrokerListener,
  isBroker,
  isSingleNodeCluster,
  otherControllerListenersOf,
  tlsListenerOf,
} from "./quorum.ts";
import { isSensitiveKey, supportOf, withoutListenerPrefix } from "./key-support.ts";
import { isRemovedKey, REMOVED_KEY_ADVICE } from "./removed-keys.ts";
import { UNSUPPORTED_KEYS } from "./unsupported-keys.ts";
import type { Setting } from "./properties.ts";

/** A message about the configuration that is logged once at startup. */
export interface Notice {
  readonly level: "info" | "warn";
  readonly message: string;
}

const UNUSED_SECURITY = "TLS and SASL configs apply only to listeners that use them";

/**
 * Returns the startup messages for a valid config: keys without effect, and values that do not suit
 * a single-node cluster.
 */
export function noticesOf(
  config: BrokerConfig,
  given: ReadonlyMap<string, Setting>,
): readonly Notice[] {
  const singleNodeNotices = [...unusedControllerListeners(config), ...replicationFactors(config)];
  return [
    ...ignoredKeys(given, config),
    ...ignoredClientAuth(config),
    ...loopbackReplication(config),
    ...(isSingleNodeCluster(config, config.hostName)
      ? singleNodeNotices
      : [...closedControllerListeners(config), ...plaintextReplication(config)]),
  ];
}

/**
 * Returns a warning that lists the static configs overridden by dynamic ones, or null if there are
 * none. Without it, an operator could edit the properties file and wonder why nothing changes.
 */
export function overriddenConfigNotice(layers: LayeredConfig): string | null {
  const { cluster, broker } = layers.dynamic;
  const overridden = [...new Set([...cluster.keys(), ...broker.keys()])].flatMap((key) => {
    // Every node, including a controller, has a warning of its own for this key: `minIsrWarningOf`.
    if (key === "min.insync.replicas") return [];
    const [effective, ...others] = layers.synonyms(key);
    const staticValue = others.find(({ source }) => source === CONFIG_SOURCES.staticBroker);
    if (effective === undefined || staticValue === undefined) return [];
    if (staticValue.name === key && staticValue.value === effective.value) return [];
    if (isSensitiveKey(key)) return [`${key} overrides its static value`];
    return [`${key}=${effective.value} overrides ${staticValue.name}=${staticValue.value}`];
  });
  if (overridden.length === 0) return null;
  return (
    `Dynamic configs take precedence over the static configuration: ${overridden.join("; ")}. ` +
    "Use kafka-configs --entity-type brokers --alter to change them."
  );
}

/** Returns the warning for an unknown key, with a suggestion if it looks like a typo. */
function unknownKeyMessage({ key, where }: Setting): string {
  if (isRemovedKey(key)) return `${key} (${where}) ${REMOVED_KEY_ADVICE}`;
  const nearest = nearestKey(key);
  // Without its backslashes, each line of a PEM private key is parsed as the name of a config.
  if (nearest === null && !key.includes(".")) {
    return `Ignoring unknown config (${where}). If a value spans lines, end all but the last with a backslash.`;
  }
  const hint = nearest === null ? "" : `; did you mean ${nearest}?`;
  return `Ignoring unknown config ${key} (${where})${hint}`;
}

/** Returns the known key with the most similar spelling, or null if none is close. */
export function nearestKey(key: string): string | null {
  const names = [...allKeys()]
    .filter(([name, { isInternal }]) => !isInternal && !Object.hasOwn(UNSUPPORTED_KEYS, name))
    .map(([name]) => name);
  return nearestName(key, names);
}

/** Returns why a key has no effect, or null for any other key. */
export function noEffectReasonOf(key: string, values: BrokerValues): string | null {
  if (supportOf(key, values) === "unused") return UNUSED_SECURITY;
  return specOf(withoutListenerPrefix(key))?.noEffectReason ?? null;
}

/** Whether a key is neither a config nor a form of one that applies to a listener. */
export function isUnknownKey(key: string, values: BrokerValues): boolean {
  const isKnown = specOf(key) !== undefined || noEffectReasonOf(key, values) !== null;
  return !isKnown && supportOf(key, values) === "other";
}

/** Lists the configured keys that are unknown, then those without effect, one message per reason. */
function ignoredKeys(given: ReadonlyMap<string, Setting>, values: BrokerValues): readonly Notice[] {
  const notices: Notice[] = [];
  const keysByReason = new Map<string, string[]>();
  for (const [key, setting] of given) {
    const reason = noEffectReasonOf(key, values);
    if (reason !== null) keysByReason.set(reason, [...(keysByReason.get(reason) ?? []), key]);
    if (isUnknownKey(key, values)) {
      notices.push({ level: "warn", message: unknownKeyMessage(setting) });
    }
  }
  for (const [reason, keys] of keysByReason) {
    // An operator who sets security configs may believe that the node is protected.
    const level = reason === UNUSED_SECURITY ? "warn" : "info";
    notices.push({ level, message: ignoredKeysMessage(keys, reason) });
  }
  return notices;
}

function ignoredClientAuth(config: BrokerConfig): readonly Notice[] {
  if (config["ssl.client.auth"] === "none") return [];
  return clientListenerNames(config, (protocol) => protocol === "SASL_SSL")
    .map((name) => `${listenerPrefixOf(name)}ssl.client.auth`)
    .filter((key) => !config.given.has(key))
    .map((key) => ({
      level: "warn",
      message: `ssl.client.auth does not apply to SASL_SSL listeners. To request client certificates there, set ${key}.`,
    }));
}

/** Kafka replicates over the inter-broker listener, so the same config may protect more in Kafka. */
function plaintextReplication(values: BrokerValues): readonly Notice[] {
  const secured = clientListenerNames(values, (protocol) => protocol !== "PLAINTEXT");
  if (secured.length === 0 || tlsListenerOf(values) !== null) return [];
  const message =
    "Replication and other traffic between nodes is neither encrypted nor authenticated: it uses the " +
    "security protocol of the controller listener, not that of the inter-broker listener. " +
    "To protect it, map the controller listener to SSL in listener.security.protocol.map.";
  return [{ level: "warn", message }];
}

/**
 * Warns of an inter-broker listener that other hosts cannot reach. Holdfast replicates over another
 * port, so it can keep records of which Kafka would have only one copy.
 */
function loopbackReplication(config: BrokerConfig): readonly Notice[] {
  if (!isBroker(config) || !hasRemoteController(config, config.hostName)) return [];
  const {
    name,
    advertisedHost: host,
    advertisedPort: port,
  } = interBrokerListener(config, config.hostName);
  if (!isLoopback(host)) return [];
  const message =
    `The inter-broker listener ${name} is advertised as ${addressText({ host, port })}, which brokers on other ` +
    "hosts or in other containers cannot reach. Apache Kafka could not replicate with this address, and would " +
    "keep each record only on its leader. Holdfast replicates over another port, which can hide that. " +
    "Set inter.broker.listener.name to a listener whose advertised address the other brokers can reach.";
  return [{ level: "warn", message }];
}

function unusedControllerListeners(values: BrokerValues): readonly Notice[] {
  return controllerEndPoints(rawListenerConfig(values)).map(({ name, host, port }) => ({
    level: "info",
    message: `Not opening controller listener ${name}://${host}:${port}: no other node can join without controller.quorum.voters or controller.quorum.bootstrap.servers`,
  }));
}

function closedControllerListeners(values: BrokerValues): readonly Notice[] {
  const opened = otherControllerListenersOf(values).map(({ name }) => name);
  const [, ...others] = controllerEndPoints(rawListenerConfig(values));
  return others
    .filter(({ name }) => !opened.includes(name))
    .map(({ name }) => ({
      level: "warn",
      message: `Not opening controller listener ${name}: its security protocol differs from that of the first controller listener`,
    }));
}

/**
 * Warns about replication factors that a single-node cluster cannot satisfy. They are not lowered
 * automatically, because that would silently weaken durability.
 */
function replicationFactors(values: BrokerValues): readonly Notice[] {
  const consequences = [
    [
      "default.replication.factor",
      "creating a topic without an explicit replication factor will fail",
    ],
    [
      "offsets.topic.replication.factor",
      "consumer groups will not work unless __consumer_offsets already exists",
    ],
    [
      "transaction.state.log.replication.factor",
      "transactions will not work unless __transaction_state already exists",
    ],
    [
      "share.coordinator.state.topic.replication.factor",
      "share groups will not work unless __share_group_state already exists",
    ],
  ] as const;
  return consequences
    .filter(([key]) => values[key] > 1)
    .map(([key, consequence]) => ({
      level: "warn",
      message: `${key}=${values[key]} cannot be met by a single-node cluster, so ${consequence}. Set ${key}=1.`,
    }));
}

import { isListenerLimitKey } from "./connection-limits.ts";
import { allKeys, type BrokerConfig, type BrokerValues, isConfigKey, specOf } from "./keys.ts";
import { ignoredKeysMessage } from "./kafka-keys.ts";
import { controllerEndPoints, rawListenerConfig } from "./listeners.ts";
import { type LayeredConfig, CONFIG_SOURCES } from "./layers.ts";
import { isSingleNodeCluster, otherControllerListenersOf } from "./quorum.ts";
import { isUnsupportedKey } from "./unsupported-keys.ts";
import type { Setting } from "./properties.ts";

/** A message about the configuration that is logged once at startup. */
export interface Notice {
  readonly level: "info" | "warn";
  readonly message: string;
}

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
    ...withoutEffect(given),
    ...(isSingleNodeCluster(config, config.hostName)
      ? singleNodeNotices
      : closedControllerListeners(config)),
  ];
}

/**
 * Returns a warning that lists the static configs overridden by dynamic ones, or null if there are
 * none. Without it, an operator could edit the properties file and wonder why nothing changes.
 */
export function overriddenConfigNotice(layers: LayeredConfig): string | null {
  const { cluster, broker } = layers.dynamic;
  const overridden = [...new Set([...cluster.keys(), ...broker.keys()])].flatMap((key) => {
    const [effective, ...others] = layers.synonyms(key);
    const staticValue = others.find(({ source }) => source === CONFIG_SOURCES.staticBroker);
    if (effective === undefined || staticValue === undefined) return [];
    if (staticValue.name === key && staticValue.value === effective.value) return [];
    return [`${key}=${effective.value} overrides ${staticValue.name}=${staticValue.value}`];
  });
  if (overridden.length === 0) return null;
  return (
    `Dynamic configs take precedence over the static configuration: ${overridden.join("; ")}. ` +
    "Use kafka-configs --entity-type brokers --alter to change them."
  );
}

/** Returns the warning for an unknown key, with a suggestion if it looks like a typo. */
export function unknownKeyMessage({ key, where }: Setting): string {
  const nearest = nearestKey(key);
  const hint = nearest === null ? "" : `; did you mean ${nearest}?`;
  return `Ignoring unknown config ${key} (${where})${hint}`;
}

/** Returns the known key with the most similar spelling, or null if none is close. */
export function nearestKey(key: string): string | null {
  const [nearest] = [...allKeys()]
    .filter(([name, { isInternal }]) => !isInternal && !isUnsupportedKey(name))
    .map(([name]) => ({ name, distance: editDistance(key, name) }))
    .sort((a, b) => a.distance - b.distance);
  const isNear = nearest !== undefined && nearest.distance <= Math.max(2, key.length / 4);
  return isNear ? nearest.name : null;
}

/** Lists the configured keys that have no effect, one message per reason. */
function withoutEffect(given: ReadonlyMap<string, Setting>): readonly Notice[] {
  const keysByReason = new Map<string, string[]>();
  for (const key of given.keys()) {
    const spec = specOf(key);
    if (spec === undefined || isConfigKey(key) || isUnsupportedKey(key)) continue;
    if (isListenerLimitKey(key)) continue;
    keysByReason.set(spec.doc, [...(keysByReason.get(spec.doc) ?? []), key]);
  }
  return [...keysByReason].map(([doc, keys]) => ({
    level: "info",
    message: ignoredKeysMessage(keys, doc),
  }));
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
  const notices: Notice[] = [];
  const topics = values["default.replication.factor"];
  if (topics > 1) {
    notices.push({
      level: "warn",
      message:
        `default.replication.factor=${topics} cannot be met by a single-node cluster, so creating a topic ` +
        "without an explicit replication factor will fail. Set default.replication.factor=1.",
    });
  }
  const offsets = values["offsets.topic.replication.factor"];
  if (offsets > 1) {
    notices.push({
      level: "warn",
      message:
        `offsets.topic.replication.factor=${offsets} cannot be met by a single-node cluster, so consumer groups ` +
        "will not work unless __consumer_offsets already exists. Set offsets.topic.replication.factor=1.",
    });
  }
  return notices;
}

/** Returns the Levenshtein distance between two strings. */
function editDistance(a: string, b: string): number {
  let previous = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 1; i <= a.length; i += 1) {
    const current = [i];
    for (let j = 1; j <= b.length; j += 1) {
      const replaced = (previous[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      current.push(Math.min(replaced, (previous[j] ?? 0) + 1, (current[j - 1] ?? 0) + 1));
    }
    previous = current;
  }
  return previous[b.length] ?? 0;
}

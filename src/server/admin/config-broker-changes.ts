import { parseIpOverrides } from "../config/connection-limits.ts";
import { ConfigError } from "../config/error.ts";
import { specOf } from "../config/keys.ts";
import { isDisabled, isReloadable, supportOf } from "../config/key-support.ts";
import type { LayeredConfig, ConfigLayer } from "../config/layers.ts";
import { isUnknownKey, nearestKey } from "../config/notices.ts";
import { isRemovedKey, REMOVED_KEY_ADVICE } from "../config/removed-keys.ts";
import { ConfigValueError } from "../config/types.ts";

/** Matches a listener-scoped key and captures the name after the prefix. */
const LISTENER_KEY = /^listener\.name\.[^.]*\.(.*)$/;
const CLUSTER_WIDE_LISTENER_KEYS: ReadonlySet<string> = new Set([
  "max.connections",
  "max.connection.creation.rate",
  "num.network.threads",
]);
const THREAD_KEYS = [
  "background.threads",
  "log.cleaner.threads",
  "num.io.threads",
  "num.network.threads",
  "num.recovery.threads.per.data.dir",
  "num.replica.fetchers",
] as const;
const IP_OVERRIDES = "max.connections.per.ip.overrides";
const STATIC_LISTENER_KEYS = ["listeners", "listener.security.protocol.map"] as const;

/**
 * Validates a dynamic config change for this broker, or for the cluster-wide default if
 * `isCluster`. Returns the error message, or null if the change is valid.
 *
 * The order of the checks and their messages follow Kafka's DynamicBrokerConfig, except for
 * features that Holdfast does not support.
 */
export function validateBrokerConfigChange(
  layers: LayeredConfig,
  next: ConfigLayer,
  isCluster: boolean,
): string | null {
  return (
    checkKeysAreDynamic(next) ??
    checkValues(next) ??
    (isCluster ? checkKeysAreClusterWide(next) : null) ??
    checkKeysAreSupported(layers, next) ??
    checkCrossKeyConstraints(layers, next) ??
    checkThreadCounts(layers, next)
  );
}

function checkKeysAreDynamic(next: ConfigLayer): string | null {
  const keys = [...next.keys()].sort();
  const readOnly = keys.filter((key) => specOf(key)?.updateMode === "read-only");
  if (readOnly.length > 0) {
    return `Cannot update these configs dynamically: [${readOnly.join(", ")}]`;
  }
  const security = keys.filter((key) => key.startsWith("ssl."));
  if (security.length === 0) return null;
  return (
    "These security configs can be dynamically updated only per-listener using the listener " +
    `prefix: [${security.join(", ")}]`
  );
}

function checkValues(next: ConfigLayer): string | null {
  for (const [key, text] of next) {
    const name = LISTENER_KEY.exec(key)?.[1] ?? key;
    try {
      specOf(name)?.type.parse(name, text);
      // Validate now: the value is otherwise parsed only when a connection arrives.
      if (name === IP_OVERRIDES) parseIpOverrides(text);
    } catch (error) {
      if (error instanceof ConfigValueError || error instanceof ConfigError) return error.message;
      throw error;
    }
  }
  return null;
}

function checkKeysAreClusterWide(next: ConfigLayer): string | null {
  const keys = [...next.keys()].filter((key) => {
    const listenerKey = LISTENER_KEY.exec(key)?.[1];
    if (listenerKey !== undefined) return !CLUSTER_WIDE_LISTENER_KEYS.has(listenerKey);
    return specOf(key)?.updateMode === "per-broker";
  });
  if (keys.length === 0) return null;
  return (
    "Cannot update these configs at default cluster level, broker id must be specified: " +
    `[${keys.sort().join(", ")}]`
  );
}

/**
 * Rejects changes that Kafka would apply but Holdfast cannot. Accepting them would silently ignore
 * them.
 */
function checkKeysAreSupported(layers: LayeredConfig, next: ConfigLayer): string | null {
  for (const [key, text] of next) {
    const support = supportOf(key, layers.config);
    if (support === "unsupported" && !isDisabled(key, text)) {
      return `${key} is not supported by this broker`;
    }
    const isStatic = support === "sasl" || (support === "tls" && !isReloadable(key, layers.config));
    if (isStatic && text !== layers.text(key)) return restartRequired(key);
    if (isRemovedKey(key)) return `${key} ${REMOVED_KEY_ADVICE}`;
    if (isUnknownKey(key, layers.config)) {
      const nearest = nearestKey(key);
      return `Unknown broker config name: ${key}${nearest === null ? "" : `; did you mean ${nearest}?`}`;
    }
  }
  const moved = STATIC_LISTENER_KEYS.find(
    (key) => next.has(key) && next.get(key) !== layers.text(key),
  );
  return moved === undefined ? null : restartRequired(moved);
}

function restartRequired(key: string): string {
  return `Cannot update ${key} dynamically: change it in the properties file and restart the broker`;
}

/** Checks constraints that involve several keys, with Kafka's messages. */
function checkCrossKeyConstraints(layers: LayeredConfig, next: ConfigLayer): string | null {
  const numberOf = (key: string): number => Number(next.get(key) ?? layers.text(key) ?? NaN);
  const required = (isMet: boolean, message: string): string | null =>
    isMet ? null : `requirement failed: ${message}`;
  const retentionMs = next.has("log.retention.ms") ? numberOf("log.retention.ms") : -1;
  const rollMs = next.has("log.roll.ms") ? numberOf("log.roll.ms") : 1;
  const overrides = next.get(IP_OVERRIDES) ?? layers.text(IP_OVERRIDES);
  const jitterMs = next.has("log.roll.jitter.ms") ? numberOf("log.roll.jitter.ms") : 0;
  return (
    required(rollMs >= 1, "log.roll.ms must be greater than or equal to 1") ??
    required(jitterMs >= 0, "log.roll.jitter.ms must be greater than or equal to 0") ??
    required(
      retentionMs !== 0,
      "log.retention.ms must be unlimited (-1) or, greater than or equal to 1",
    ) ??
    required(
      numberOf("log.cleaner.min.compaction.lag.ms") <=
        numberOf("log.cleaner.max.compaction.lag.ms"),
      "log.cleaner.min.compaction.lag.ms must not be above log.cleaner.max.compaction.lag.ms",
    ) ??
    required(
      numberOf("max.connections.per.ip") > 0 || (overrides ?? "") !== "",
      "max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides property " +
        "is set.",
    )
  );
}

function checkThreadCounts(layers: LayeredConfig, next: ConfigLayer): string | null {
  for (const key of THREAD_KEYS) {
    const wanted = Number(next.get(key) ?? NaN);
    const current = Number(layers.text(key));
    const prefix = `Dynamic thread count update validation failed for ${key}=${wanted}, value should`;
    if (wanted < Math.floor(current / 2)) {
      return `${prefix} be at least half the current value ${current}`;
    }
    if (wanted > current * 2) {
      return `${prefix} not be greater than double the current value ${current}`;
    }
  }
  return null;
}

import { listenerLimitOf } from "./connection-limits.ts";
import { KEYS_WITHOUT_EFFECT } from "./kafka-keys.ts";
import { AUTHORIZER_KEYS } from "./keys-authorizer.ts";
import { GROUP_KEYS } from "./keys-groups.ts";
import { LOG_KEYS, RETENTION_KEYS, TOPIC_KEYS } from "./keys-log.ts";
import { CONNECTION_KEYS, HOLDFAST_KEYS, LISTENER_KEYS, NODE_KEYS } from "./keys-node.ts";
import { QUORUM_KEYS } from "./keys-quorum.ts";
import { TLS_KEYS } from "./keys-tls.ts";
import { AUTHENTICATION_KEYS, SASL_KEYS } from "./keys-sasl.ts";
import { SHARE_KEYS } from "./keys-share.ts";
import { TRANSACTION_KEYS } from "./keys-transactions.ts";
import { UNSUPPORTED_KEYS } from "./unsupported-keys.ts";
import type { ConfigSpec } from "./spec.ts";

/** Every broker config that has an effect, by Kafka's key. CONTRIBUTING.md shows how to add one. */
export const CONFIG_KEYS = {
  ...NODE_KEYS,
  ...QUORUM_KEYS,
  ...LISTENER_KEYS,
  ...TLS_KEYS,
  ...SASL_KEYS,
  ...AUTHENTICATION_KEYS,
  ...CONNECTION_KEYS,
  ...TOPIC_KEYS,
  ...LOG_KEYS,
  ...RETENTION_KEYS,
  ...GROUP_KEYS,
  ...SHARE_KEYS,
  ...TRANSACTION_KEYS,
  ...AUTHORIZER_KEYS,
  ...HOLDFAST_KEYS,
} as const;

export type ConfigKey = keyof typeof CONFIG_KEYS;

type ValueOf<S> = S extends ConfigSpec<infer T> ? T : never;

/**
 * The parsed and validated value of every config key. A 64-bit value is a LongSetting; an unset
 * optional value is null.
 */
export type BrokerValues = {
  readonly [K in ConfigKey]: ValueOf<(typeof CONFIG_KEYS)[K]>;
};

/** A broker's complete configuration. */
export type BrokerConfig = BrokerValues & {
  /** The raw text of every key that was set, including unknown keys and those without effect. */
  readonly given: ReadonlyMap<string, string>;
  /** The host name to advertise for listeners that do not specify a host. */
  readonly hostName: string;
};

export function isConfigKey(key: string): key is ConfigKey {
  return Object.hasOwn(CONFIG_KEYS, key);
}

const ALL_KEYS: ReadonlyMap<string, ConfigSpec<unknown>> = new Map<string, ConfigSpec<unknown>>(
  Object.entries({ ...KEYS_WITHOUT_EFFECT, ...UNSUPPORTED_KEYS, ...CONFIG_KEYS }),
);

/** Iterates over every known key: effective, ignored and unsupported. */
export function allKeys(): IterableIterator<[string, ConfigSpec<unknown>]> {
  return ALL_KEYS.entries();
}

/** Returns the definition of a config key, or undefined if the key is unknown. */
export function specOf(key: string): ConfigSpec<unknown> | undefined {
  const limitKey = listenerLimitOf(key);
  return limitKey === null ? ALL_KEYS.get(key) : CONNECTION_KEYS[limitKey];
}

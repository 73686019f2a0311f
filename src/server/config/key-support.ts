import type { BrokerValues } from "./keys.ts";
import { TLS_KEYS } from "./keys-quorum.ts";
import { tlsListenerOf } from "./quorum.ts";
import { UNSUPPORTED_KEYS } from "./unsupported-keys.ts";

/** Splits a key into its optional listener name and the rest. */
const SCOPED_KEY = /^(?:listener\.name\.([^.]+)\.)?(.*)$/s;

/**
 * Classifies a key, with or without a listener prefix, by what setting it would do in Kafka.
 *
 * - `unused`: a TLS or SASL config that applies to no listener, so Kafka ignores it too.
 * - `tls`: a supported config of a listener that uses TLS.
 * - `unsupported`: it would change Kafka's behavior in a way that Holdfast cannot follow.
 * - `other`: any other key.
 */
export function supportOf(
  key: string,
  values: BrokerValues,
): "unused" | "tls" | "unsupported" | "other" {
  const [, listener, name = ""] = SCOPED_KEY.exec(key) ?? [];
  // A SASL key may have the mechanism as a further prefix, as in plain.sasl.jaas.config.
  if (/^([^.]+\.)?(sasl\.|connections\.max\.reauth\.ms$)/.test(name)) return "unused";
  if (!name.startsWith("ssl."))
    return Object.hasOwn(UNSUPPORTED_KEYS, name) ? "unsupported" : "other";
  const tlsListener = tlsListenerOf(values);
  if (tlsListener === null || (listener?.toUpperCase() ?? tlsListener) !== tlsListener)
    return "unused";
  return Object.hasOwn(TLS_KEYS, name) ? "tls" : "unsupported";
}

/** Returns a key without its `listener.name.<name>.` prefix. */
export function withoutListenerPrefix(key: string): string {
  return SCOPED_KEY.exec(key)?.[2] ?? key;
}

/** Whether the value of an unsupported key leaves its feature off. */
export function isDisabled(key: string, text: string): boolean {
  const defaultText = UNSUPPORTED_KEYS[withoutListenerPrefix(key)]?.defaultText;
  return ["", "false", "0", defaultText].includes(text.trim());
}

import { KEYS_WITHOUT_EFFECT } from "./kafka-keys.ts";
import { type BrokerValues, specOf } from "./keys.ts";
import { TLS_KEYS, TLS_STORE_KEYS } from "./keys-tls.ts";
import { tlsListenerNames, tlsListenerOf } from "./quorum.ts";
import { UNSUPPORTED_KEYS } from "./unsupported-keys.ts";
import { SASL_KEYS } from "./keys-sasl.ts";
import { clientListenerNames, usesSasl } from "./listeners.ts";

/** Splits a key into its optional listener name and the rest. A SASL mechanism may come between. */
const SCOPED_KEY =
  /^(?:listener\.name\.([^.]+)\.(?:(?:plain|scram-sha-\d+|oauthbearer|gssapi)\.(?=sasl\.|connections\.))?)?(.*)$/s;

/**
 * Classifies a key, with or without a listener prefix, by what setting it would do in Kafka.
 *
 * - `unused`: a TLS or SASL config that applies to no listener, so Kafka ignores it too.
 * - `tls`: a supported config of a listener that uses TLS.
 * - `sasl`: a supported config of a listener that uses SASL.
 * - `unsupported`: it would change Kafka's behavior in a way that Holdfast cannot follow.
 * - `other`: any other key.
 */
export function supportOf(
  key: string,
  values: BrokerValues,
): "unused" | "tls" | "sasl" | "unsupported" | "other" {
  const [, listener, name = ""] = SCOPED_KEY.exec(key) ?? [];
  if (/^(sasl\.|connections\.max\.reauth\.ms$)/.test(name))
    return saslSupportOf(name, listener, values);
  if (!name.startsWith("ssl."))
    return Object.hasOwn(UNSUPPORTED_KEYS, name) ? "unsupported" : "other";
  const isUsed = tlsListenerNames(values).some(
    (each) => (listener ?? each.toLowerCase()) === each.toLowerCase(),
  );
  if (!isUsed) return "unused";
  if (Object.hasOwn(KEYS_WITHOUT_EFFECT, name)) return "other";
  return Object.hasOwn(TLS_KEYS, name) ? "tls" : "unsupported";
}

/** Whether a TLS config can change at run time, which is true of a client listener's stores. */
export function isReloadable(key: string, values: BrokerValues): boolean {
  const [, listener, name = ""] = SCOPED_KEY.exec(key) ?? [];
  return Object.hasOwn(TLS_STORE_KEYS, name) && listener?.toUpperCase() !== tlsListenerOf(values);
}

/** Whether a key's value must never be shown. An unknown key may hold a secret too. */
export function isSensitiveKey(key: string): boolean {
  const spec = specOf(withoutListenerPrefix(key));
  return spec === undefined || spec.type.kind === "password";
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

function saslSupportOf(name: string, listener: string | undefined, values: BrokerValues) {
  const isUsed = clientListenerNames(values, usesSasl).some(
    (each) => listener === undefined || each.toLowerCase() === listener,
  );
  if (!isUsed) return "unused";
  return Object.hasOwn(SASL_KEYS, name) ? "sasl" : "other";
}

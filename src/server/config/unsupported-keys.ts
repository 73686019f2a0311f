import { TLS_KEYS } from "./keys-quorum.ts";
import {
  boolean,
  className,
  clusterWide,
  type ConfigSpec,
  list,
  optionalClass,
  optionalString,
  password,
  perBroker,
  string,
} from "./spec.ts";

/**
 * Kafka 4.3 configs that Holdfast does not support and that affect security or where data is
 * stored. Ignoring them would be dangerous, so any value other than Kafka's default, empty, false
 * or 0 is rejected.
 */

const TLS = keys(
  "TLS between nodes cannot be customized. The key has no effect unless the controller listener uses SSL",
  {
    "ssl.allow.dn.changes": boolean(false),
    "ssl.allow.san.changes": boolean(false),
    "ssl.cipher.suites": perBroker(list("")),
    "ssl.enabled.protocols": perBroker(list("TLSv1.2,TLSv1.3")),
    "ssl.endpoint.identification.algorithm": perBroker(string("https")),
    "ssl.engine.factory.class": perBroker(optionalClass()),
    "ssl.keymanager.algorithm": perBroker(string("SunX509")),
    "ssl.keystore.password": perBroker(password()),
    "ssl.principal.mapping.rules": string("DEFAULT"),
    "ssl.protocol": perBroker(string("TLSv1.3")),
    "ssl.provider": perBroker(optionalString()),
    "ssl.secure.random.implementation": perBroker(optionalString()),
    "ssl.trustmanager.algorithm": perBroker(string("PKIX")),
    "ssl.truststore.password": perBroker(password()),
  },
);

const OTHERS = keys(
  "this feature is not supported yet, and it affects security or where data is stored",
  {
    "alter.config.policy.class.name": optionalClass(),
    "authorizer.class.name": string(""),
    "client.quota.callback.class": optionalClass(),
    "config.providers": clusterWide(list("")),
    "cordoned.log.dirs": perBroker(list("")),
    "create.topic.policy.class.name": optionalClass(),
    "principal.builder.class": perBroker(
      className("org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"),
    ),
    "remote.log.storage.system.enable": boolean(false),
    "security.providers": optionalString(),
  },
);

/** Splits a key into its optional listener name and the rest. */
const SCOPED_KEY = /^(?:listener\.name\.([^.]+)\.)?(.*)$/s;

/** Every unsupported Kafka config, by key. */
export const UNSUPPORTED_KEYS: Readonly<Record<string, ConfigSpec<unknown>>> = {
  ...TLS,
  ...OTHERS,
};

/**
 * Classifies a key, with or without a listener prefix, by what setting it would do in Kafka.
 * `tlsListener` names the controller listener if it uses SSL. No other listener can use SSL or SASL.
 *
 * - `unused`: a TLS or SASL config that applies to no listener, so Kafka ignores it too.
 * - `tls`: a supported config of `tlsListener`.
 * - `unsupported`: it would change Kafka's behavior in a way that Holdfast cannot follow.
 * - `other`: any other key.
 */
export function supportOf(
  key: string,
  tlsListener: string | null,
): "unused" | "tls" | "unsupported" | "other" {
  const [, listener, name = ""] = SCOPED_KEY.exec(key) ?? [];
  // A SASL key may have the mechanism as a further prefix, as in plain.sasl.jaas.config.
  if (/^([^.]+\.)?(sasl\.|connections\.max\.reauth\.ms$)/.test(name)) return "unused";
  if (!name.startsWith("ssl.")) return Object.hasOwn(OTHERS, name) ? "unsupported" : "other";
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

function keys(
  reason: string,
  table: Readonly<Record<string, ConfigSpec<unknown>>>,
): Readonly<Record<string, ConfigSpec<unknown>>> {
  return Object.fromEntries(
    Object.entries(table).map(([key, spec]) => [
      key,
      { ...spec, doc: `Must keep its default: ${reason}.` },
    ]),
  );
}

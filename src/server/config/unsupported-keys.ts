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

/** Every unsupported Kafka config, by key. */
export const UNSUPPORTED_KEYS: Readonly<Record<string, ConfigSpec<unknown>>> = {
  ...TLS,
  ...OTHERS,
};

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

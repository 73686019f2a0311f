import {
  boolean,
  className,
  clusterWide,
  type ConfigSpec,
  list,
  optionalClass,
  optionalString,
  perBroker,
} from "./spec.ts";

/**
 * Kafka's configs that Holdfast does not support and that affect security or where data is
 * stored. Ignoring them would be dangerous, so any value other than Kafka's default, empty, false
 * or 0 is rejected.
 */

const TLS = keys("Java's TLS plug-ins cannot be loaded", {
  "ssl.engine.factory.class": perBroker(optionalClass()),
  "ssl.provider": perBroker(optionalString()),
});

const OTHERS = keys(
  "this feature is not supported, and it affects security or where data is stored",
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

// Reads the properties file of a Java client, as Kafka's tools do for `--command-config`.
import { existsSync } from "node:fs";
import { mapAll } from "../../../base/map-all.ts";
import { ClusterError } from "../../../client/errors.ts";
import { SASL_MECHANISMS } from "../../control/api/security-names.ts";
import type { SaslLogin } from "../../../client/sasl.ts";
import type { ConnectionSecurity } from "../../../client/socket.ts";
import { readPropertiesFile } from "../../../server/config/config.ts";
import { ConfigError } from "../../../server/config/error.ts";
import { parseJaasConfig } from "../../../server/config/jaas.ts";
import { loadKeystore, loadTruststore, pemOf } from "../../../server/security/tls/stores.ts";

type Properties = ReadonlyMap<string, string>;

const PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];
const LOGIN_REMEDY =
  "Remove it, and put a password or an OAuth client secret into sasl.jaas.config.";
/** The configs that name Java classes which take part in connecting, and what to use in their place. */
const PLUGIN_REMEDIES = {
  "config.providers": "Write the values into the file.",
  "security.providers": "Use a PEM or PKCS12 store.",
  "ssl.engine.factory.class": "Use a PEM or PKCS12 store.",
};
/** The same for a login. They apply only to a mechanism that is supported. */
const LOGIN_PLUGIN_REMEDIES = {
  "sasl.login.class": LOGIN_REMEDY,
  "sasl.client.callback.handler.class": LOGIN_REMEDY,
  "sasl.login.callback.handler.class": LOGIN_REMEDY,
};
/** librdkafka's security configs, each with the Java configs of which one takes its place. */
const JAVA_KEYS: readonly (readonly [librdkafka: RegExp, ...java: string[]])[] = [
  [/^sasl\.mechanisms$/, "sasl.mechanism"],
  [/^sasl\.(username|password|oauthbearer\.client\.(id|secret))$/, "sasl.jaas.config"],
  [/^ssl\.ca\.(location|pem)$/, "ssl.truststore.location", "ssl.truststore.certificates"],
  [/^ssl\.(certificate|key)\.(location|pem)$/, "ssl.keystore.location", "ssl.keystore.key"],
];
/** Kafka's own handler for the client credentials grant. Its package changed in Kafka 3.4. */
const OAUTH_HANDLER = /^org\.apache\.kafka\..*\.OAuthBearerLoginCallbackHandler$/;

/** Returns the file's security configs, and ignores its others. Throws INVALID_CONFIG, without quoting a secret. */
export function readCommandConfig(path: string): ConnectionSecurity {
  try {
    const properties = readProperties(path);
    const protocol = properties.get("security.protocol")?.toUpperCase() ?? "PLAINTEXT";
    if (!PROTOCOLS.includes(protocol))
      throw new ConfigError(`security.protocol must be one of ${PROTOCOLS.join(", ")}.`);
    checkFormat(properties, protocol);
    const readers = [
      () => checkPlugins(properties, PLUGIN_REMEDIES),
      () => protocol.endsWith("SSL") && { tls: tlsOf(properties) },
      () => protocol.startsWith("SASL") && { sasl: loginOf(properties) },
    ];
    return Object.assign({}, ...mapAll(readers, (read) => read())) as ConnectionSecurity;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new ClusterError("INVALID_CONFIG", `Invalid --command-config: ${error.message}`);
  }
}

function readProperties(path: string): Properties {
  if (!existsSync(path))
    throw new ConfigError(`${path} does not exist. Pass a Java client's .properties file.`);
  return new Map(readPropertiesFile(path).map(({ key, value }) => [key, value.trim()]));
}

/** Rejects the configs of librdkafka that `protocol` would use, unless the file has Java's too. */
function checkFormat(properties: Properties, protocol: string): void {
  const isUsed = (key: string) => protocol.includes(key.startsWith("ssl.") ? "SSL" : "SASL");
  const remedies = JAVA_KEYS.flatMap(([pattern, ...javaKeys]) => {
    const keys = [...properties.keys()].filter((key) => pattern.test(key) && isUsed(key));
    if (keys.length === 0 || javaKeys.some((key) => properties.has(key))) return [];
    return `Replace ${keys.join(" and ")} with ${javaKeys.join(" or ")}.`;
  });
  const problem = "The file is in librdkafka's format, but Holdfast reads a Java client's.";
  if (remedies.length > 0) throw new ConfigError([problem, ...remedies].join("\n"));
}

function checkPlugins(properties: Properties, remedies: Record<string, string>): void {
  mapAll(Object.entries(remedies), ([key, remedy]) => {
    const value = properties.get(key) ?? "";
    if (value === "" || OAUTH_HANDLER.test(value)) return;
    throw new ConfigError(`${key} is not supported, because Holdfast runs no Java code. ${remedy}`);
  });
}

function tlsOf(properties: Properties): NonNullable<ConnectionSecurity["tls"]> {
  const get = (key: string): string | null => properties.get(key) ?? null;
  const stores = {
    "ssl.keystore.location": get("ssl.keystore.location"),
    "ssl.keystore.password": get("ssl.keystore.password"),
    "ssl.keystore.key": get("ssl.keystore.key"),
    "ssl.keystore.certificate.chain": get("ssl.keystore.certificate.chain"),
    "ssl.key.password": get("ssl.key.password"),
    "ssl.truststore.location": get("ssl.truststore.location"),
    "ssl.truststore.password": get("ssl.truststore.password"),
    "ssl.truststore.certificates": get("ssl.truststore.certificates"),
  };
  const keystore = stores["ssl.keystore.location"] ?? stores["ssl.keystore.key"];
  const truststore = stores["ssl.truststore.location"] ?? stores["ssl.truststore.certificates"];
  return {
    ...(keystore !== null && pemOf(loadKeystore(stores))),
    ...(truststore !== null && { ca: loadTruststore(stores).map(String) }),
    ...(get("ssl.endpoint.identification.algorithm") === "" && { acceptsAnyHost: true }),
  };
}

function loginOf(properties: Properties): SaslLogin {
  const name = properties.get("sasl.mechanism") ?? "GSSAPI";
  const mechanism = SASL_MECHANISMS.find((each) => each === name.toLowerCase());
  if (mechanism === undefined) throw mechanismError(name);
  checkPlugins(properties, LOGIN_PLUGIN_REMEDIES);
  const property = (key: string): string => properties.get(key) ?? missing(key);
  const { options } = parseJaasConfig("sasl.jaas.config", property("sasl.jaas.config"));
  if (options.get("tokenauth") === "true")
    throw new ConfigError(
      "Delegation tokens (tokenauth) are not supported. Use a user's password.",
    );
  if ([...options.keys()].some((key) => key.startsWith("extension_"))) {
    throw new ConfigError(
      "SASL extensions (extension_* in sasl.jaas.config) are not supported. Use PLAIN or SCRAM.",
    );
  }
  const option = (key: string): string =>
    options.get(key) ?? missing(`The option ${key} of sasl.jaas.config`);
  if (mechanism !== "oauthbearer")
    return { mechanism, username: option("username"), password: option("password") };
  return {
    mechanism,
    url: property("sasl.oauthbearer.token.endpoint.url"),
    clientId: properties.get("sasl.oauthbearer.client.credentials.client.id") ?? option("clientId"),
    clientSecret:
      properties.get("sasl.oauthbearer.client.credentials.client.secret") ?? option("clientSecret"),
    scope: properties.get("sasl.oauthbearer.scope") ?? options.get("scope"),
  };
}

function mechanismError(name: string): ConfigError {
  // After a stray backslash, the value includes the next line, which may have a password.
  const value = /^[\w-]+$/.test(name) ? name : "this value";
  const subject = name === "GSSAPI" ? "GSSAPI (Kerberos), the default," : value;
  return new ConfigError(
    `sasl.mechanism: ${subject} is not supported. Connect to a listener that offers one of ${SASL_MECHANISMS.join(", ").toUpperCase()}.`,
  );
}

function missing(what: string): never {
  throw new ConfigError(`${what} is missing.`);
}

// Spells a cluster's addresses and credentials in the configs of each client library. Certificates are
// inline, so that a config also works where the cluster's files are not, such as outside its container.
import { ClusterError } from "../../../client/errors.ts";
import { fetchToken } from "../../../client/oauth-client.ts";
import { TOKEN_PATH } from "./security-names.ts";
import type {
  ClientConfigs,
  Credentials,
  SaslMechanism,
  SecurityProtocol,
  UserCredentials,
} from "./security.ts";
import type { ClusterInfo } from "./types.ts";

/** The connection parameters of one user, independent of the library. */
interface Access {
  readonly brokers: string[];
  readonly protocol: SecurityProtocol;
  readonly ca: string | null;
  readonly identity: UserCredentials["identity"];
  readonly sasl: Login | null;
}

interface Login {
  readonly mechanism: SaslMechanism;
  readonly username: string;
  readonly password: string;
  readonly tokenUrl: string;
}

export const JAVA_SECURITY_PACKAGE = "org.apache.kafka.common.security";

const LOGIN_MODULES: Readonly<Record<SaslMechanism, string>> = {
  plain: "plain.PlainLoginModule",
  "scram-sha-256": "scram.ScramLoginModule",
  "scram-sha-512": "scram.ScramLoginModule",
  oauthbearer: "oauthbearer.OAuthBearerLoginModule",
};

const BUILDERS: {
  readonly [Client in keyof ClientConfigs]: (access: Access) => ClientConfigs[Client];
} = {
  kafkajs: kafkajsConfig,
  librdkafka: librdkafkaConfig,
  java: javaConfig,
};

/** Returns a client's config for a user, by default the first. Throws INVALID_ARGUMENT, NOT_FOUND or FORBIDDEN. */
export function clientConfigOf<Client extends keyof ClientConfigs>(
  {
    nodes,
    controlUrl,
    security: { protocol, mechanism },
  }: Pick<ClusterInfo, "nodes" | "controlUrl" | "security">,
  { ca, users }: Credentials,
  { client, user: name }: { readonly client: Client; readonly user?: string | undefined },
): ClientConfigs[Client] {
  if (!Object.hasOwn(BUILDERS, client)) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `clientConfig: unknown client ${JSON.stringify(client)}; the choices are ${Object.keys(BUILDERS).join(", ")}`,
    );
  }
  const user = name === undefined ? users[0] : userNamed(users, name);
  // Clients log this URL, so it must not have the control API's token.
  const tokenUrl = new URL(TOKEN_PATH, controlUrl).href;
  return BUILDERS[client]({
    brokers: nodes.flatMap(({ advertisedAddress }) => advertisedAddress ?? []),
    protocol,
    ca,
    identity: user?.identity ?? null,
    sasl:
      user && mechanism !== null
        ? { mechanism, username: user.name, password: user.password, tokenUrl }
        : null,
  });
}

/** Returns the user with this name. Throws NOT_FOUND. */
export function userNamed(users: readonly UserCredentials[], name: string): UserCredentials {
  const user = users.find((each) => each.name === name);
  if (user !== undefined) return user;
  const hint =
    users.length === 0
      ? "the cluster has no users, because it uses neither SASL nor mutual TLS"
      : `the users are ${users.map((each) => each.name).join(", ")}`;
  throw new ClusterError("NOT_FOUND", `Unknown user ${JSON.stringify(name)}; ${hint}`);
}

/** Returns a value for `sasl.jaas.config`. */
export function jaasConfig(
  mechanism: SaslMechanism,
  options: Readonly<Record<string, string>>,
): string {
  const pairs = Object.entries(options).map(([key, value]) => ` ${key}=${JSON.stringify(value)}`);
  return `${JAVA_SECURITY_PACKAGE}.${LOGIN_MODULES[mechanism]} required${pairs.join("")};`;
}

/** Returns the text of a Java properties file. It is ASCII, because Java reads the file as Latin-1. */
export function propertiesText(properties: Readonly<Record<string, string>>): string {
  const escape = (value: string): string =>
    value
      .replaceAll("\\", "\\\\")
      .replaceAll("\n", "\\n")
      .replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return Object.entries(properties)
    .map(([key, value]) => `${key}=${escape(value)}`)
    .join("\n");
}

function kafkajsConfig({ brokers, ca, identity, sasl }: Access): ClientConfigs["kafkajs"] {
  const transport = { brokers, ...(ca !== null && { ssl: { ca, ...identity } }) };
  if (sasl === null) return transport;
  const { mechanism, username, password, tokenUrl: url } = sasl;
  if (mechanism !== "oauthbearer") return { ...transport, sasl: { mechanism, username, password } };
  const oauthBearerProvider = async () => ({
    value: await fetchToken({ url, clientId: username, clientSecret: password }),
  });
  return { ...transport, sasl: { mechanism, oauthBearerProvider } };
}

function librdkafkaConfig({ brokers, protocol, ca, identity, sasl }: Access) {
  return {
    "bootstrap.servers": brokers.join(","),
    "security.protocol": protocol,
    ...(ca !== null && { "ssl.ca.pem": ca }),
    ...(identity && { "ssl.certificate.pem": identity.cert, "ssl.key.pem": identity.key }),
    ...(sasl && { "sasl.mechanism": sasl.mechanism.toUpperCase(), ...librdkafkaLogin(sasl) }),
  };
}

function librdkafkaLogin({
  mechanism,
  username,
  password,
  tokenUrl,
}: Login): Record<string, string> {
  if (mechanism !== "oauthbearer") return { "sasl.username": username, "sasl.password": password };
  return {
    "sasl.oauthbearer.method": "oidc",
    "sasl.oauthbearer.token.endpoint.url": tokenUrl,
    "sasl.oauthbearer.client.id": username,
    "sasl.oauthbearer.client.secret": password,
  };
}

function javaConfig({ brokers, protocol, ca, identity, sasl }: Access) {
  return {
    "bootstrap.servers": brokers.join(","),
    "security.protocol": protocol,
    ...(ca !== null && { "ssl.truststore.type": "PEM", "ssl.truststore.certificates": ca }),
    ...(identity && {
      "ssl.keystore.type": "PEM",
      "ssl.keystore.certificate.chain": identity.cert,
      "ssl.keystore.key": identity.key,
    }),
    ...(sasl && { "sasl.mechanism": sasl.mechanism.toUpperCase(), ...javaLogin(sasl) }),
  };
}

function javaLogin({ mechanism, username, password, tokenUrl }: Login): Record<string, string> {
  if (mechanism !== "oauthbearer")
    return { "sasl.jaas.config": jaasConfig(mechanism, { username, password }) };
  return {
    // Kafka 4.1 added configs for these two options, but older clients know only this form.
    "sasl.jaas.config": jaasConfig(mechanism, {
      clientId: username,
      clientSecret: password,
    }),
    "sasl.login.callback.handler.class": `${JAVA_SECURITY_PACKAGE}.oauthbearer.OAuthBearerLoginCallbackHandler`,
    "sasl.oauthbearer.token.endpoint.url": tokenUrl,
  };
}

/** Turns a config into environment variables: `sasl.username` becomes `KAFKA_SASL_USERNAME`. */
export function environmentOf(
  config: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(config).map(([key, value]) => [
      `KAFKA_${key.toUpperCase().replaceAll(".", "_")}`,
      value,
    ]),
  );
}

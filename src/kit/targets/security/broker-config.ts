// Translates the security options into Kafka's broker configs. The client listener is named after its protocol.
import { pathToFileURL } from "node:url";
import { STANDARD_AUTHORIZER } from "../../../server/config/keys-authorizer.ts";
import { jaasConfig, JAVA_SECURITY_PACKAGE } from "../../control/api/client-config.ts";
import { SUPERVISOR_USER } from "../../control/api/security-names.ts";
import type { SecurityOptions, SecurityProtocol } from "../../control/api/security.ts";
import type { SecurityFiles } from "./files.ts";
import type { Secrets } from "./secrets.ts";
import { TOKEN_AUDIENCE, TOKEN_ISSUER } from "./tokens.ts";

type Properties = Readonly<Record<string, string>>;

export function protocolOf({ tls = false, sasl }: SecurityOptions): SecurityProtocol {
  if (sasl === undefined) return tls === false ? "PLAINTEXT" : "SSL";
  return tls === false ? "SASL_PLAINTEXT" : "SASL_SSL";
}

/** Returns a node's configs that hold no secret. `brokerId` is null for a node that is only a controller. */
export function publicConfigOf(
  { options, users }: Secrets,
  files: SecurityFiles,
  brokerId: number | null,
): Properties {
  return {
    ...(users.length > 0 && {
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": `User:${SUPERVISOR_USER}`,
    }),
    ...(brokerId !== null && {
      ...tlsConfigOf(options, files, brokerId),
      ...saslConfigOf(options, files),
    }),
  };
}

/** Returns the brokers' configs that hold passwords. */
export function secretConfigOf({ options, supervisor, users }: Secrets): Properties {
  const { sasl } = options;
  if (sasl === undefined) return {};
  const plainUsers = sasl === "plain" ? [supervisor, ...users] : [supervisor];
  const passwords = Object.fromEntries(
    plainUsers.map(({ name, password }) => [`user_${name}`, password]),
  );
  return {
    [`${prefixOf(options)}.${sasl}.sasl.jaas.config`]: jaasConfig(sasl, {}),
    [`${prefixOf(options)}.plain.sasl.jaas.config`]: jaasConfig("plain", passwords),
  };
}

function tlsConfigOf(options: SecurityOptions, files: SecurityFiles, nodeId: number): Properties {
  const { tls = false, sasl } = options;
  if (tls === false) return {};
  return {
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": files.keystore(nodeId),
    ...(tls === "mutual" && {
      "ssl.truststore.type": "PEM",
      "ssl.truststore.location": files.ca,
      // A SASL_SSL listener ignores this config unless it has the listener's prefix (KIP-684).
      [`${prefixOf(options)}.ssl.client.auth`]: "required",
      ...(sasl === undefined && { "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/" }),
    }),
  };
}

function saslConfigOf(options: SecurityOptions, files: SecurityFiles): Properties {
  const { sasl } = options;
  if (sasl === undefined) return {};
  return {
    // The supervisor always uses PLAIN: a test could delete its SCRAM credential, and its
    // token would expire under a skewed clock.
    "sasl.enabled.mechanisms": [...new Set([sasl.toUpperCase(), "PLAIN"])].join(","),
    ...(sasl === "oauthbearer" && {
      [`${prefixOf(options)}.oauthbearer.sasl.server.callback.handler.class`]: `${JAVA_SECURITY_PACKAGE}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
      "sasl.oauthbearer.jwks.endpoint.url": pathToFileURL(files.jwks).href,
      "sasl.oauthbearer.expected.issuer": TOKEN_ISSUER,
      "sasl.oauthbearer.expected.audience": TOKEN_AUDIENCE,
    }),
  };
}

function prefixOf(options: SecurityOptions): string {
  return `listener.name.${protocolOf(options).toLowerCase()}`;
}

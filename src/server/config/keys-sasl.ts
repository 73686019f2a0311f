import {
  boolean,
  className,
  int,
  list,
  long,
  optionalClass,
  optionalString,
  password,
  perBroker,
  string,
} from "./spec.ts";

/**
 * The configs of SASL listeners. Each may be prefixed with `listener.name.<listener>.`, and all but
 * the first with `listener.name.<listener>.<mechanism>.`.
 */
export const SASL_KEYS = {
  "sasl.enabled.mechanisms": perBroker(
    list(
      "GSSAPI",
      "The mechanisms of SASL listeners: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER. It must be set, because GSSAPI (Kerberos) is not supported. A change needs a restart.",
    ),
  ),
  "sasl.jaas.config": perBroker(
    password(
      'The users of the PLAIN mechanism, as options user_NAME="PASSWORD" of Kafka\'s PlainLoginModule. A change needs a restart.',
    ),
  ),
  "sasl.server.callback.handler.class": optionalClass(
    "If set, it must name Kafka's own handler for the mechanism. Holdfast cannot run Java classes.",
  ),
  "connections.max.reauth.ms": long(
    0,
    {},
    "Max lifetime of a SASL session. A client must re-authenticate in time, or its next request closes the connection (KIP-368). With 0, only the expiry of an OAUTHBEARER token ends a session.",
  ),
  "sasl.oauthbearer.jwks.endpoint.url": optionalString(
    "The https:, http: or file: URL of the JSON Web Key Set that verifies tokens. OAUTHBEARER requires it.",
  ),
  "sasl.oauthbearer.jwks.endpoint.refresh.ms": long(
    3_600_000,
    {},
    "Interval between reloads of the key set. A token that names an unknown key also causes a reload.",
  ),
  "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": long(
    100,
    {},
    "The first delay between attempts to download the key set at startup. It doubles with each attempt.",
  ),
  "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": long(
    10_000,
    {},
    "How long to keep trying to download the key set before the startup fails.",
  ),
  "sasl.oauthbearer.expected.audience": list(
    "",
    "The audiences of which a token's aud claim must name one. If empty, a token must have no aud claim, unless sasl.oauthbearer.allow.unverified.audience is set.",
  ),
  "sasl.oauthbearer.allow.unverified.audience": boolean(
    false,
    "Whether a token may have any aud claim if no audience is expected.",
  ),
  "sasl.oauthbearer.expected.issuer": optionalString(
    "The value that a token's iss claim must have. If not set, the claim is not checked.",
  ),
  "sasl.oauthbearer.sub.claim.name": string("sub", "The claim that holds the user name."),
  "sasl.oauthbearer.clock.skew.seconds": int(
    30,
    {},
    "The tolerance with which a token's exp and nbf claims are checked.",
  ),
  "sasl.oauthbearer.jwt.validator.class": className(
    "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
    "It must name Kafka's DefaultJwtValidator or BrokerJwtValidator. Holdfast cannot run Java classes.",
  ),
} as const;

/** The authentication configs that apply to the whole node. */
export const AUTHENTICATION_KEYS = {
  "connection.failed.authentication.delay.ms": int(
    100,
    { min: 0 },
    "How long the broker waits before it reports a failed SASL authentication and closes the connection.",
  ),
  "holdfast.bootstrap.scram.credentials": password(
    "The SCRAM users of a new cluster, as comma-separated arguments of kafka-storage format --add-scram: SCRAM-SHA-512=[name=admin,password=secret]. Set it on every controller. It has no effect once the cluster exists.",
  ),
} as const;

import { environmentVariableOf } from "./environment.ts";
import { ConfigError } from "./error.ts";
import { type LoginModule, parseJaasConfig } from "./jaas.ts";
import type { BrokerConfig, BrokerValues } from "./keys.ts";
import { SASL_KEYS } from "./keys-sasl.ts";
import { clientListenerNames, usesSasl } from "./listeners.ts";
import { SCRAM_MECHANISMS, type ScramMechanism } from "./scram.ts";
import { listenerPrefixOf } from "./tls.ts";
import { ConfigValueError } from "./types.ts";

/** The validated SASL config of one listener. */
export interface SaslListenerConfig {
  readonly name: string;
  readonly failureDelayMs: number;
  readonly mechanisms: readonly {
    readonly name: string;
    /** `connections.max.reauth.ms`, or Infinity if it sets no limit. */
    readonly maxSessionMs: number;
    readonly mechanism: MechanismConfig;
  }[];
}

export type MechanismConfig =
  | { readonly kind: "plain"; readonly passwords: ReadonlyMap<string, string> }
  | { readonly kind: "scram"; readonly scram: ScramMechanism }
  | { readonly kind: "oauthbearer"; readonly jwks: JwksConfig; readonly jwt: JwtConfig };

/** The source of the keys that verify tokens. */
export interface JwksConfig {
  readonly url: URL;
  readonly refreshMs: number;
  readonly retryBackoffMs: number;
  readonly maxRetryBackoffMs: number;
}

/** The claims that a token must have. */
export interface JwtConfig {
  readonly audiences: readonly string[];
  readonly allowsUnverifiedAudience: boolean;
  readonly issuer: string | null;
  readonly subjectClaim: string;
  readonly clockSkewSeconds: number;
}

type SaslKey = keyof typeof SASL_KEYS;

// Kafka's own classes, whose behavior Holdfast has built in.
const PACKAGE = "org.apache.kafka.common.security.";
const LOGIN_MODULES = [
  "plain.PlainLoginModule",
  "scram.ScramLoginModule",
  "oauthbearer.OAuthBearerLoginModule",
];
const CALLBACK_HANDLERS = [
  "plain.internals.PlainServerCallbackHandler",
  "scram.internals.ScramServerCallbackHandler",
  "oauthbearer.OAuthBearerValidatorCallbackHandler",
  "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
];
const JWT_VALIDATORS = ["oauthbearer.DefaultJwtValidator", "oauthbearer.BrokerJwtValidator"];

/** Returns the config of every SASL listener. Throws ConfigError if one is invalid or incomplete. */
export function saslListenersOf(config: BrokerConfig): readonly SaslListenerConfig[] {
  return clientListenerNames(config, usesSasl).map((listenerName) => {
    const listener = new ScopedConfig(config, listenerName);
    const names = [...new Set(listener.get("sasl.enabled.mechanisms"))];
    if (names.length === 0) throw mechanismError(listener, "has no SASL mechanism");
    const mechanisms = names.map((name) => {
      const scoped = new ScopedConfig(config, listenerName, name);
      const maxReauthMs = scoped.get("connections.max.reauth.ms").value;
      const maxSessionMs = maxReauthMs > 0 ? maxReauthMs : Infinity;
      return { name, maxSessionMs, mechanism: mechanismOf(name, scoped) };
    });
    const failureDelayMs = config["connection.failed.authentication.delay.ms"];
    return { name: listenerName, failureDelayMs, mechanisms };
  });
}

/** The SASL configs of a listener, or of one of its mechanisms. The longest prefix wins. */
class ScopedConfig {
  readonly listenerName: string;
  readonly #config: BrokerConfig;
  readonly #prefixes: readonly string[];

  constructor(config: BrokerConfig, listenerName: string, mechanism?: string) {
    this.listenerName = listenerName;
    this.#config = config;
    const prefix = listenerPrefixOf(listenerName);
    this.#prefixes =
      mechanism === undefined ? [prefix] : [`${prefix}${mechanism.toLowerCase()}.`, prefix];
  }

  /** Returns the full name under which a config is set. */
  nameOf(key: SaslKey): string {
    const names = this.#prefixes.map((prefix) => prefix + key);
    return names.find((name) => this.#config.given.has(name)) ?? key;
  }

  get<K extends SaslKey>(key: K): BrokerValues[K] {
    const name = this.nameOf(key);
    const text = this.#config.given.get(name);
    if (name === key || text === undefined) return this.#config[key];
    const { type } = SASL_KEYS[key];
    try {
      return type.parse(name, text) as BrokerValues[K]; // Safe: BrokerValues is derived from the keys.
    } catch (error) {
      if (!(error instanceof ConfigValueError)) throw error;
      throw new ConfigError(`${name} must be ${type.allowed}`);
    }
  }
}

function mechanismOf(name: string, config: ScopedConfig): MechanismConfig {
  if (name === "GSSAPI") {
    throw mechanismError(config, "enables GSSAPI (the default), but Kerberos is not supported");
  }
  const handlerKey = "sasl.server.callback.handler.class";
  requireBuiltIn(config.nameOf(handlerKey), config.get(handlerKey), CALLBACK_HANDLERS);
  const loginModule = loginModuleOf(config);
  if (name === "PLAIN") return { kind: "plain", passwords: passwordsOf(loginModule, config) };
  if (name === "OAUTHBEARER") return oauthBearerOf(config);
  const scram = SCRAM_MECHANISMS.find((each) => each.name === name);
  if (scram === undefined) throw mechanismError(config, `enables the unknown mechanism ${name}`);
  return { kind: "scram", scram };
}

function loginModuleOf(config: ScopedConfig): LoginModule | null {
  const text = config.get("sasl.jaas.config");
  if (text === null) return null;
  const key = config.nameOf("sasl.jaas.config");
  const loginModule = parseJaasConfig(key, text);
  requireBuiltIn(key, loginModule.className, LOGIN_MODULES);
  return loginModule;
}

function passwordsOf(
  loginModule: LoginModule | null,
  { listenerName }: ScopedConfig,
): ReadonlyMap<string, string> {
  const users = [...(loginModule?.options ?? [])]
    .filter(([option]) => option.startsWith("user_"))
    .map(([option, password]) => [option.slice("user_".length), password] as const);
  if (users.length > 0) return new Map(users);
  const key = `${listenerPrefixOf(listenerName)}plain.sasl.jaas.config`;
  throw new ConfigError(
    `Listener ${listenerName} enables PLAIN but has no users; JAAS files are not read. ` +
      `Remove PLAIN from ${listenerPrefixOf(listenerName)}sasl.enabled.mechanisms, or set ${key} (${environmentVariableOf(key)}) to: ` +
      `${PACKAGE}plain.PlainLoginModule required user_<name>="<password>";`,
  );
}

function oauthBearerOf(config: ScopedConfig): MechanismConfig {
  const validatorKey = "sasl.oauthbearer.jwt.validator.class";
  requireBuiltIn(config.nameOf(validatorKey), config.get(validatorKey), JWT_VALIDATORS);
  return {
    kind: "oauthbearer",
    jwks: {
      url: jwksUrlOf(config),
      refreshMs: config.get("sasl.oauthbearer.jwks.endpoint.refresh.ms").value,
      retryBackoffMs: config.get("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms").value,
      maxRetryBackoffMs: config.get("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms").value,
    },
    jwt: {
      audiences: config.get("sasl.oauthbearer.expected.audience"),
      allowsUnverifiedAudience: config.get("sasl.oauthbearer.allow.unverified.audience"),
      issuer: config.get("sasl.oauthbearer.expected.issuer"),
      subjectClaim: config.get("sasl.oauthbearer.sub.claim.name"),
      clockSkewSeconds: config.get("sasl.oauthbearer.clock.skew.seconds"),
    },
  };
}

function jwksUrlOf(config: ScopedConfig): URL {
  const key = "sasl.oauthbearer.jwks.endpoint.url";
  const text = config.get(key);
  if (text === null) {
    throw new ConfigError(
      `Listener ${config.listenerName} enables OAUTHBEARER but has no keys to verify tokens with, ` +
        `and unsigned tokens are never accepted. Set ${key}.`,
    );
  }
  const url = URL.canParse(text) ? new URL(text) : null;
  if (
    url === null ||
    !/^(https?|file):$/.test(url.protocol) ||
    url.username + url.password !== ""
  ) {
    throw new ConfigError(
      `${config.nameOf(key)} must be an https:, http: or file: URL without a user name or password`,
    );
  }
  return url;
}

/** Rejects a custom class. Ignoring it would accept clients that the class would have rejected. */
function requireBuiltIn(key: string, className: string | null, builtIn: readonly string[]): void {
  if (className === null || builtIn.some((name) => PACKAGE + name === className)) return;
  throw new ConfigError(
    `${key} names a Java class that Holdfast cannot run. ` +
      `The supported classes are ${PACKAGE}{${builtIn.join(", ")}}.`,
  );
}

function mechanismError(config: ScopedConfig, problem: string): ConfigError {
  return new ConfigError(
    `Listener ${config.listenerName} ${problem}. Set ${config.nameOf("sasl.enabled.mechanisms")} ` +
      "to one or more of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER.",
  );
}

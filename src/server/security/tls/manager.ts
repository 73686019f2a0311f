import type { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { must } from "../../../base/assert.ts";
import type { Logger } from "../../../base/logger.ts";
import type { TlsContext } from "../../../base/net.ts";
import type { RpcTls } from "../../../base/rpc.ts";
import { asTrustAnchors } from "../../../base/trust-anchors.ts";
import { ConfigError } from "../../config/error.ts";
import type { BrokerConfig } from "../../config/keys.ts";
import { TLS_KEYS, TLS_STORE_KEYS } from "../../config/keys-tls.ts";
import type { ConfigLayer } from "../../config/layers.ts";
import { clientListenerNames, usesTls } from "../../config/listeners.ts";
import { isSingleNodeCluster, tlsListenerOf } from "../../config/quorum.ts";
import { listenerPrefixOf, type TlsConfig, tlsConfigOf } from "../../config/tls.ts";
import { versionsAndCiphersOf } from "./cipher-suites.ts";
import { parseMappingRules, type PrincipalMapper } from "./principal-mapper.ts";
import { loadKeystore, loadTruststore, pemOf } from "./stores.ts";
import { subjectOf } from "./subject.ts";

/** The loaded TLS config of one client listener. */
export interface ListenerTls {
  readonly context: TlsContext;
  readonly certificate: X509Certificate;
  readonly mapPrincipal: PrincipalMapper;
}

/**
 * The keys and certificates of a node's listeners.
 *
 * As in Kafka (KIP-226), a client listener reloads its stores when one of their configs is altered,
 * even to the same value. Open connections are not affected.
 */
export class TlsManager {
  /** The credentials for traffic between nodes, or null if that is plaintext. */
  readonly peer: RpcTls | null;
  /** The static config. */
  readonly #config: BrokerConfig;
  readonly #logger: Logger;
  readonly #listeners: Map<string, ListenerTls>;
  /** This broker's dynamic configs, as last passed to `update`. */
  #dynamic: ConfigLayer = new Map();
  /** The error of each listener whose dynamically configured stores could not be loaded. */
  readonly #failures = new Map<string, ConfigError>();
  #hasStarted = false;

  /** Loads the stores that the static config names. Throws ConfigError. */
  static open(config: BrokerConfig, logger: Logger): TlsManager {
    const names = clientListenerNames(config, usesTls);
    const listeners = new Map(names.map((name) => [name, load(config, name, listenerTlsOf)]));
    const peer = peerTlsOf(config);
    if (peer !== null) warnAboutSharedAuthorities(config, listeners, logger);
    return new TlsManager(config, logger, listeners, peer);
  }

  private constructor(
    config: BrokerConfig,
    logger: Logger,
    listeners: Map<string, ListenerTls>,
    peer: RpcTls | null,
  ) {
    this.#config = config;
    this.#logger = logger;
    this.#listeners = listeners;
    this.peer = peer;
  }

  /** Returns what a client listener currently uses for new connections. */
  listener(name: string): ListenerTls {
    return must(this.#listeners.get(name), "the listener must use TLS");
  }

  /**
   * Returns why a listener must reject new connections, or null. Stores other than the configured
   * ones may trust a CA that the operator has removed, so they are never a fallback.
   */
  rejectionOf(listenerName: string): string | null {
    if (!this.#hasStarted) return "the broker is starting";
    return this.#failures.get(listenerName)?.message ?? null;
  }

  /**
   * Lets the listeners accept connections. Call it once the broker has caught up with the dynamic
   * configs. Throws ConfigError if they name a store that cannot be loaded.
   */
  finishStart(): void {
    const [failure] = this.#failures.values();
    if (failure !== undefined) {
      throw new ConfigError(
        `${failure.message.replace(/\.?$/, ".")} A dynamic config of this broker has replaced the listener's stores. ` +
          "Restore the store and start the broker, then change that config with kafka-configs.",
        { cause: failure },
      );
    }
    this.#hasStarted = true;
  }

  /**
   * Validates a request that alters `keys` and would leave this broker with the dynamic configs
   * `next`. Returns the error message, or null if the affected stores are usable.
   */
  validate(next: ConfigLayer, keys: readonly string[]): string | null {
    for (const name of this.#affectedListeners(next, keys)) {
      try {
        const { certificate } = load(this.#configWith(next), name, listenerTlsOf);
        const config = tlsConfigOf(this.#config, name);
        checkSameIdentity(this.listener(name).certificate, certificate, config);
      } catch (error) {
        if (!(error instanceof ConfigError)) throw error;
        return error.message;
      }
    }
    return null;
  }

  /**
   * Applies this broker's committed dynamic configs. Reloads the listeners whose store configs have
   * changed or are among `keys`. A listener whose new stores cannot be loaded rejects new
   * connections until a later reload succeeds.
   */
  update(dynamic: ConfigLayer, keys: readonly string[] = []): void {
    const affected = this.#affectedListeners(dynamic, keys);
    this.#dynamic = dynamic;
    for (const listenerName of affected) {
      try {
        this.#reloadListener(listenerName);
      } catch (error) {
        if (!(error instanceof ConfigError)) throw error;
        this.#failures.set(listenerName, error);
        // During startup, this may be a past config that a later metadata record replaces.
        if (!this.#hasStarted) continue;
        this.#logger.error({ listenerName }, `Rejecting new connections. ${error.message}`);
      }
    }
  }

  /**
   * Reads the stores of all client listeners again. The new certificates may name another host,
   * which the test kit uses as a fault. Throws ConfigError, and that listener keeps its old stores.
   */
  reload(): void {
    for (const listenerName of this.#listeners.keys()) this.#reloadListener(listenerName);
  }

  #reloadListener(listenerName: string): void {
    const loaded = load(this.#configWith(this.#dynamic), listenerName, listenerTlsOf);
    this.#listeners.set(listenerName, loaded);
    this.#failures.delete(listenerName);
    const { serialNumber, validTo } = loaded.certificate;
    const message = `Reloaded the TLS stores of listener ${listenerName}`;
    this.#logger.info({ listenerName, serialNumber, validTo }, message);
  }

  #affectedListeners(next: ConfigLayer, keys: readonly string[]): readonly string[] {
    return [...this.#listeners.keys()].filter((name) =>
      storeKeysOf(name).some(
        (key) => keys.includes(key) || next.get(key) !== this.#dynamic.get(key),
      ),
    );
  }

  /** Returns the static config with the store configs from `dynamic`. No others can be reloaded. */
  #configWith(dynamic: ConfigLayer): BrokerConfig {
    const storeKeys = [...this.#listeners.keys()].flatMap(storeKeysOf);
    const overrides = [...dynamic].filter(([key]) => storeKeys.includes(key));
    return { ...this.#config, given: new Map([...this.#config.given, ...overrides]) };
  }
}

function storeKeysOf(listenerName: string): readonly string[] {
  return Object.keys(TLS_STORE_KEYS).map((key) => listenerPrefixOf(listenerName) + key);
}

/** Calls `build` with a listener's TLS configs, and adds the listener's name to its errors. */
function load<T>(config: BrokerConfig, name: string, build: (tls: TlsConfig) => T): T {
  try {
    return build(tlsConfigOf(config, name));
  } catch (error) {
    // OpenSSL's errors are about the config too, for example a key that is too short.
    const isFromOpenSsl = error instanceof Error && "library" in error;
    if (!(error instanceof ConfigError) && !isFromOpenSsl) throw error;
    throw new ConfigError(`Cannot set up TLS for listener ${name}. ${error.message}`, {
      cause: error,
    });
  }
}

function listenerTlsOf(config: TlsConfig): ListenerTls {
  const keystore = loadKeystore(config);
  const clientAuth = config["ssl.client.auth"];
  const context = {
    clientAuth,
    ca: clientAuth === "none" ? [] : loadTruststore(config).map(asTrustAnchors),
    ...pemOf(keystore),
    ...versionsAndCiphersOf(config),
  };
  // Let OpenSSL reject the context now, instead of when a client connects.
  createSecureContext(context);
  const mapPrincipal = parseMappingRules(config["ssl.principal.mapping.rules"]);
  return { context, mapPrincipal, certificate: keystore.certificate };
}

function peerTlsOf(brokerConfig: BrokerConfig): RpcTls | null {
  const name = tlsListenerOf(brokerConfig);
  if (name === null || isSingleNodeCluster(brokerConfig, brokerConfig.hostName)) return null;
  return load(brokerConfig, name, (config) => {
    for (const key of ["ssl.cipher.suites", "ssl.enabled.protocols"] as const) {
      if (config[key].toSorted().join(",") === TLS_KEYS[key].defaultText) continue;
      throw new ConfigError(
        `${key} is not supported between nodes. Set it only for client listeners, as listener.name.<name>.${key}.`,
      );
    }
    const { key, cert } = pemOf(loadKeystore(config));
    const authorities = loadTruststore(config).map(asTrustAnchors).join("");
    createSecureContext({ key, cert });
    return { authorities, certificateChain: cert, privateKey: key };
  });
}

/**
 * Kafka authorizes requests between nodes with ACLs, so its configs often have one truststore for all
 * listeners. Holdfast accepts every certificate that the controller listener trusts as a node's.
 */
function warnAboutSharedAuthorities(
  config: BrokerConfig,
  listeners: ReadonlyMap<string, ListenerTls>,
  logger: Logger,
): void {
  const peerName = must(tlsListenerOf(config), "the controller listener must use TLS");
  const peerAnchors = load(config, peerName, loadTruststore).map(asTrustAnchors);
  for (const [listenerName, { context }] of listeners) {
    if (!context.ca.some((anchor) => peerAnchors.includes(anchor))) continue;
    logger.warn(
      { listenerName },
      `Listeners ${listenerName} and ${peerName} trust the same CA, so a client that can reach the peer port ` +
        "can use its certificate to act as a node and bypass all ACLs. Give the nodes a CA of their own " +
        `in ${listenerPrefixOf(peerName)}ssl.truststore.location.`,
    );
  }
}

/** Rejects a new certificate that clients may not accept for this broker (KIP-978). */
function checkSameIdentity(
  current: X509Certificate,
  next: X509Certificate,
  config: TlsConfig,
): void {
  const oldSubject = subjectOf(current);
  const newSubject = subjectOf(next);
  if (!config["ssl.allow.dn.changes"] && oldSubject.toLowerCase() !== newSubject.toLowerCase()) {
    throw new ConfigError(
      `The new certificate's subject is ${newSubject} instead of ${oldSubject}. ` +
        "This requires ssl.allow.dn.changes=true.",
    );
  }
  const namesOf = ({ subjectAltName }: X509Certificate) => subjectAltName?.split(", ") ?? [];
  const missing = namesOf(current).filter((name) => !namesOf(next).includes(name));
  if (!config["ssl.allow.san.changes"] && missing.length > 0) {
    throw new ConfigError(
      `The new certificate lacks the subject alternative names ${missing.join(", ")}. ` +
        "This requires ssl.allow.san.changes=true.",
    );
  }
}

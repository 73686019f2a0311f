import { readFileSync, statSync } from "node:fs";
import { ConfigError } from "./error.ts";
import type { BrokerConfig, BrokerValues } from "./keys.ts";
import { TLS_KEYS } from "./keys-tls.ts";
import { protocolOf, rawListenerConfig } from "./listeners.ts";
import { ConfigValueError } from "./types.ts";

/** The TLS configs that are in effect for one listener. */
export type TlsConfig = Pick<BrokerValues, keyof typeof TLS_KEYS>;

/** Max size of a keystore or truststore. A store with all public CAs has about 200 KiB. */
const MAX_STORE_BYTES = 4 * 1024 * 1024;

/**
 * Returns a listener's TLS configs. `listener.name.<name>.<key>` takes precedence over `<key>`.
 * Throws ConfigError.
 */
export function tlsConfigOf(config: BrokerConfig, listenerName: string): TlsConfig {
  const overrides = Object.entries(TLS_KEYS).flatMap(([name, { type }]) => {
    const key = listenerPrefixOf(listenerName) + name;
    const text = config.given.get(key);
    try {
      return text === undefined ? [] : [[name, type.parse(key, text)] as const];
    } catch (error) {
      if (!(error instanceof ConfigValueError)) throw error;
      throw new ConfigError(error.message, { cause: error });
    }
  });
  // A SASL_SSL listener ignores ssl.client.auth unless it has the listener's prefix (KIP-684).
  const protocol = protocolOf(rawListenerConfig(config).protocolMap, listenerName);
  const clientAuth = protocol === "SASL_SSL" ? "none" : config["ssl.client.auth"];
  return { ...config, "ssl.client.auth": clientAuth, ...Object.fromEntries(overrides) };
}

/** Returns `listener.name.<name>.`, which limits a config to one listener. */
export function listenerPrefixOf(listenerName: string): string {
  return `listener.name.${listenerName.toLowerCase()}.`;
}

/** Reads the keystore or truststore that the config `key` names. Throws ConfigError. */
export function readStoreFile(key: string, path: string): Buffer {
  try {
    // A client can set the path. Reading a FIFO or /dev/zero would block the event loop forever.
    const stats = statSync(path);
    if (stats.isFile() && stats.size <= MAX_STORE_BYTES) return readFileSync(path);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "unreadable";
    throw new ConfigError(`Cannot read ${key}=${path} (${code})`, { cause: error });
  }
  throw new ConfigError(
    `${key}=${path} must be a regular file of at most ${MAX_STORE_BYTES} bytes`,
  );
}

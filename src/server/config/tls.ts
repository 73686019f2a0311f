import { createPrivateKey } from "node:crypto";
import { readFileSync } from "node:fs";
import type { RpcTls } from "../../base/rpc.ts";
import { ConfigError } from "./error.ts";
import type { BrokerConfig, BrokerValues } from "./keys.ts";
import { TLS_KEYS } from "./keys-quorum.ts";
import { tlsListenerOf } from "./quorum.ts";

const KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*-----END [A-Z ]*PRIVATE KEY-----/;
const CERTIFICATES = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/**
 * Loads the key and certificates for TLS between nodes. They must be in PEM format, either inline
 * in the config or in files (KIP-651). Returns null if traffic between nodes is plaintext. Throws
 * ConfigError.
 */
export function peerTlsOf(config: BrokerConfig): RpcTls | null {
  const listenerName = tlsListenerOf(config);
  if (listenerName === null) return null;
  const values = withListenerOverrides(config, listenerName);
  const store = readStore(values, "ssl.keystore.location");
  const key = values["ssl.keystore.key"] ?? KEY.exec(store)?.[0];
  const chain = values["ssl.keystore.certificate.chain"] ?? certificates(store);
  const trusted = values["ssl.truststore.certificates"];
  const authorities = trusted ?? certificates(readStore(values, "ssl.truststore.location"));
  if (key === undefined || chain === "") {
    throw new ConfigError(
      "The controller listener uses SSL but no private key and certificate are configured. Set ssl.keystore.type=PEM " +
        "and ssl.keystore.location, or set ssl.keystore.key and ssl.keystore.certificate.chain.",
    );
  }
  if (authorities === "") {
    throw new ConfigError(
      "The controller listener uses SSL but no truststore is configured. Set ssl.truststore.type=PEM " +
        "and ssl.truststore.location, or set ssl.truststore.certificates.",
    );
  }
  return { authorities, certificateChain: chain, privateKey: decryptKey(key, values) };
}

/** Applies the TLS configs that are set as `listener.name.<name>.<key>`, which take precedence. */
function withListenerOverrides(config: BrokerConfig, listenerName: string): BrokerValues {
  const overrides = Object.keys(TLS_KEYS).flatMap((key) => {
    const text = config.given.get(`listener.name.${listenerName.toLowerCase()}.${key}`)?.trim();
    return text === undefined || text === "" ? [] : [[key, text] as const];
  });
  return { ...config, ...Object.fromEntries(overrides) };
}

function readStore(
  values: BrokerValues,
  key: "ssl.keystore.location" | "ssl.truststore.location",
): string {
  const path = values[key];
  const typeKey = key === "ssl.keystore.location" ? "ssl.keystore.type" : "ssl.truststore.type";
  if (path === null) return "";
  if (values[typeKey].toUpperCase() !== "PEM") {
    throw new ConfigError(
      `${typeKey}=${values[typeKey]} is not supported. Set it to PEM and point ${key} to a PEM file.`,
    );
  }
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : "unreadable";
    throw new ConfigError(`Cannot read ${key}=${path} (${code})`, { cause: error });
  }
}

function certificates(text: string): string {
  return (text.match(CERTIFICATES) ?? []).join("\n");
}

/**
 * Decrypts the private key with `ssl.key.password`, if set, and returns it as unencrypted PKCS #8.
 */
function decryptKey(key: string, values: BrokerValues): string {
  try {
    const passphrase = values["ssl.key.password"];
    const options = passphrase === null ? { key } : { key, passphrase };
    return createPrivateKey(options).export({ type: "pkcs8", format: "pem" }).toString();
  } catch (error) {
    throw new ConfigError(
      "Cannot load the private key from the keystore. It must be in PEM format and, if it is encrypted, ssl.key.password must be its password.",
      { cause: error },
    );
  }
}

import { getCiphers } from "node:tls";
import type { TlsContext } from "../../../base/net.ts";
import { ConfigError } from "../../config/error.ts";
import type { TlsConfig } from "../../config/tls.ts";

const VERSIONS = ["TLSv1.2", "TLSv1.3"] as const;
/** Versions that older configs still list. Java accepts the names but never negotiates them. */
const DISABLED_VERSIONS = ["SSLv2Hello", "SSLv3", "TLSv1", "TLSv1.1"];

/** Translates `ssl.enabled.protocols` and `ssl.cipher.suites` for OpenSSL. Throws ConfigError. */
export function versionsAndCiphersOf(
  config: TlsConfig,
): Pick<TlsContext, "minVersion" | "maxVersion" | "ciphers"> {
  const enabled = config["ssl.enabled.protocols"];
  const unknown = enabled.find((name) => ![...VERSIONS, ...DISABLED_VERSIONS].includes(name));
  if (unknown !== undefined) {
    throw new ConfigError(`ssl.enabled.protocols contains ${unknown}. Use TLSv1.2 or TLSv1.3.`);
  }
  const suites = config["ssl.cipher.suites"];
  const ciphers = suites.map(openSslNameOf).join(":");
  // Disable a version for which no suite is listed, or OpenSSL would use its default suites.
  const [minVersion, maxVersion] = VERSIONS.filter(
    (version) =>
      (enabled.length === 0 || enabled.includes(version)) &&
      (suites.length === 0 || suites.some((suite) => versionOf(suite) === version)),
  );
  if (minVersion === undefined) {
    throw new ConfigError(
      "No TLS version is usable. ssl.enabled.protocols must contain TLSv1.2 or TLSv1.3, and " +
        "ssl.cipher.suites must be empty or contain a suite for that version.",
    );
  }
  return { minVersion, maxVersion: maxVersion ?? minVersion, ...(ciphers !== "" && { ciphers }) };
}

function versionOf(suite: string): (typeof VERSIONS)[number] {
  return suite.includes("_WITH_") ? "TLSv1.2" : "TLSv1.3";
}

/** Turns TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA, for example, into ECDHE-RSA-AES128-SHA. */
function openSslNameOf(suite: string): string {
  const name =
    versionOf(suite) === "TLSv1.3"
      ? suite
      : suite
          .replace(/^TLS_(RSA_)?|WITH_|CBC_|(?<=AES)_|(?<=POLY1305)_SHA256/g, "")
          .replaceAll("_", "-");
  if (/^TLS_[A-Z\d_]+$/.test(suite) && getCiphers().includes(name.toLowerCase())) return name;
  throw new ConfigError(
    `ssl.cipher.suites contains ${suite}, which is unknown or not supported. Use Java's names, ` +
      "such as TLS_AES_256_GCM_SHA384 or TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384.",
  );
}

import { readFileSync } from "node:fs";
import { ConfigError } from "../../../server/config/error.ts";
import { parseJaasConfig } from "../../../server/config/jaas.ts";
import { parseProperties } from "../../../server/config/properties.ts";

const SECRET_KEY = /password|secret/i;
/** Tools wrap PEM at 64 characters. A shorter piece is a header, or the end of a key. */
const PEM_LINE = /[A-Za-z0-9+/]{64}/g;

/** Returns the passwords, client secrets and lines of private keys in a Java client's properties file. */
export function secretsIn(commandConfig: string): readonly string[] {
  let properties;
  try {
    properties = parseProperties(readFileSync(commandConfig, "utf8"));
  } catch {
    // The start of the cluster reports what is wrong with the file.
    return [];
  }
  const secrets = properties.flatMap(({ key, value }) => {
    if (key === "ssl.keystore.key") return value.match(PEM_LINE) ?? [];
    if (key === "sasl.jaas.config") return secretOptionsOf(value);
    return SECRET_KEY.test(key) ? value.trim() : [];
  });
  return secrets.filter((secret) => secret !== "");
}

function secretOptionsOf(jaasConfig: string): string[] {
  try {
    const { options } = parseJaasConfig("sasl.jaas.config", jaasConfig);
    return [...options].flatMap(([name, value]) => (SECRET_KEY.test(name) ? value : []));
  } catch (error) {
    if (error instanceof ConfigError) return [];
    throw error;
  }
}

import {
  createAuthority,
  issueCertificate,
} from "../../../../../src/kit/targets/security/certificates.ts";
import { type LoadedConfig, resolveConfig } from "../../../../../src/server/config/config.ts";

export type Properties = Readonly<Record<string, string>>;

export const AUTHORITY = await createAuthority();
export const SERVER_NAMES = { subject: "CN=broker", hosts: ["127.0.0.1"] };
export const SERVER = await issueCertificate(AUTHORITY, SERVER_NAMES);
export const CLIENT = await issueCertificate(AUTHORITY, { subject: "CN=Alice" });

export const INLINE_STORES = {
  "ssl.keystore.key": SERVER.key,
  "ssl.keystore.certificate.chain": SERVER.cert,
  "ssl.truststore.certificates": AUTHORITY.cert,
};

/** Resolves the config of a node that has, by default, one SSL listener on a free port. */
export function resolve(properties: Properties): LoadedConfig {
  const entries = Object.entries({ "node.id": "1", listeners: "SSL://127.0.0.1:0", ...properties });
  return resolveConfig(entries.map(([key, value]) => ({ key, value, where: "test" })));
}

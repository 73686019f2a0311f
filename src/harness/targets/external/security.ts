import { mkdirSync, writeFileSync } from "node:fs";
import { PRIVATE_FILE_MODE } from "../../../base/disk.ts";
import type { SaslLogin } from "../../../client/sasl.ts";
import type { ConnectionSecurity } from "../../../client/socket.ts";
import type { ProxyOptions } from "../../wire/kafka/types.ts";
import type { Credentials, SecurityInfo, UserCredentials } from "../../control/api/security.ts";
import { protocolOf } from "../security/broker-config.ts";
import {
  createAuthority,
  type Identity,
  issueCertificate,
  LOCAL_HOSTS,
} from "../security/certificates.ts";
import { securityFilesOf } from "../security/files.ts";

/** The name of the application's user if it has only a certificate. */
const CERTIFICATE_USER = "app";

/** How the application connects to the proxy in front of an external cluster. */
export interface ProxySecurity {
  readonly info: SecurityInfo;
  readonly credentials: Credentials;
  readonly tls: ProxyOptions["tls"];
}

/**
 * Gives the proxy the security protocol of the cluster. SASL is relayed, so the application gets the user's own login.
 * TLS ends at the proxy, which gets a certificate for `hosts` from a new authority. No secret of the user's is written.
 */
export async function createProxySecurity(
  { tls, sasl }: ConnectionSecurity,
  { dataDir, hosts }: { readonly dataDir: string; readonly hosts: readonly string[] },
): Promise<ProxySecurity> {
  const certificates = tls && (await createCertificates(hosts, tls.key !== undefined));
  const users = usersOf(sasl, certificates?.client ?? null);
  const credentials = { ca: certificates?.ca ?? null, users };
  writeFiles(dataDir, credentials);
  return {
    info: {
      protocol: protocolOf({ tls: tls !== undefined, sasl: sasl?.mechanism }),
      mechanism: sasl?.mechanism ?? null,
      users: users.map((each) => each.name),
    },
    credentials,
    tls: certificates?.listener,
  };
}

function usersOf(sasl: SaslLogin | undefined, identity: Identity | null): UserCredentials[] {
  if (sasl === undefined)
    return identity === null ? [] : [{ name: CERTIFICATE_USER, password: "", identity }];
  if (sasl.mechanism !== "oauthbearer")
    return [{ name: sasl.username, password: sasl.password, identity }];
  const { clientId: name, clientSecret: password, url, scope } = sasl;
  return [{ name, password, identity, tokenEndpoint: { url, scope } }];
}

/** The proxy presents the user's certificate to the brokers. Without `isMutual`, any local process could borrow it. */
async function createCertificates(hosts: readonly string[], isMutual: boolean) {
  const authority = await createAuthority();
  const ca = authority.cert;
  const server = await issueCertificate(authority, {
    subject: "CN=Holdfast proxy",
    hosts: [...new Set([...hosts, ...LOCAL_HOSTS])],
  });
  if (!isMutual) return { ca, listener: server, client: null };
  const client = await issueCertificate(authority, { subject: `CN=${CERTIFICATE_USER}` });
  return { ca, listener: { ...server, ca }, client };
}

function writeFiles(dataDir: string, { ca, users: [user] }: Credentials): void {
  if (ca === null) return;
  const files = securityFilesOf(dataDir);
  const write = (path: string, text: string): void =>
    writeFileSync(path, text, { mode: PRIVATE_FILE_MODE });
  mkdirSync(files.folder, { recursive: true, mode: 0o700 });
  write(files.ca, ca);
  if (!user?.identity) return;
  write(files.certificate(user.name), user.identity.cert);
  write(files.key(user.name), user.identity.key);
}

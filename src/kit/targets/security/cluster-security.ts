import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { propertiesText, userNamed } from "../../control/api/client-config.ts";
import type {
  Acl,
  CertificateKind,
  Credentials,
  SecurityInfo,
  SecurityOptions,
} from "../../control/api/security.ts";
import type { Config } from "../../control/api/types.ts";
import type { AccessToken, TokenIssuer } from "../../control/server/token-endpoint.ts";
import type { ConnectionSecurity } from "../../../client/socket.ts";
import { protocolOf, publicConfigOf, secretConfigOf } from "./broker-config.ts";
import { createAuthority, issueCertificate, LOCAL_HOSTS } from "./certificates.ts";
import { type SecurityFiles, securityFilesOf } from "./files.ts";
import { generateSecrets, readSecrets, type Secrets } from "./secrets.ts";
import { jwksOf, signToken } from "./tokens.ts";

/** The secrets of a secured cluster, their files, and the configs that follow from them. */
export class ClusterSecurity implements TokenIssuer {
  readonly files: SecurityFiles;
  /** Whether the data directory last ran with other security options, or with none. */
  readonly hasNewOptions: boolean;
  readonly #secrets: Secrets;

  private constructor(files: SecurityFiles, secrets: Secrets, hasNewOptions: boolean) {
    this.files = files;
    this.#secrets = secrets;
    this.hasNewOptions = hasNewOptions;
  }

  /**
   * Writes the files that all nodes share. Without `requested`, the data directory's earlier options
   * apply. Returns null for a plaintext cluster. Rejects with ClusterError.
   */
  static async open(
    dataDir: string,
    requested: SecurityOptions | undefined,
  ): Promise<ClusterSecurity | null> {
    const files = securityFilesOf(dataDir);
    const earlier = readSecrets(files.secrets);
    const options = requested ?? earlier?.options ?? {};
    if (protocolOf(options) === "PLAINTEXT") {
      rmSync(files.secrets, { force: true });
      return null;
    }
    const secrets = await generateSecrets(options, earlier);
    for (const { user } of options.acls ?? []) if (user !== "*") userNamed(secrets.users, user);
    const security = new ClusterSecurity(
      files,
      secrets,
      !isDeepStrictEqual(options, earlier?.options),
    );
    security.#writeSharedFiles();
    return security;
  }

  get info(): SecurityInfo {
    const { options, users } = this.#secrets;
    return {
      protocol: protocolOf(options),
      mechanism: options.sasl ?? null,
      users: users.map(({ name }) => name),
    };
  }

  get hasTls(): boolean {
    return (this.#secrets.options.tls ?? false) !== false;
  }

  get credentials(): Credentials {
    const { authority, users } = this.#secrets;
    return { ca: this.hasTls ? authority.cert : null, users };
  }

  /** The ACLs with which the cluster starts. */
  get acls(): readonly Acl[] {
    const { options, users } = this.#secrets;
    const everything = { topic: "*", group: "*", transactionalId: "*", cluster: true };
    return (
      options.acls ?? users.map(({ name }) => ({ user: name, operations: ["All"], ...everything }))
    );
  }

  /** How the supervisor, the audit and the console connect to a broker. */
  get supervisorConnection(): ConnectionSecurity {
    const { name: username, password, identity } = this.#secrets.supervisor;
    return {
      // The brokers are the supervisor's children, and a fault may give them an invalid certificate.
      ...(this.hasTls && { tls: { rejectUnauthorized: false, ...identity } }),
      ...(this.info.mechanism !== null && { sasl: { mechanism: "plain", username, password } }),
    };
  }

  /** The configs in `files.brokerProperties`. */
  get secretConfig(): Readonly<Record<string, string>> {
    return secretConfigOf(this.#secrets);
  }

  publicConfig(brokerId: number | null): Config {
    return publicConfigOf(this.#secrets, this.files, brokerId);
  }

  issueToken(user: string): Promise<AccessToken> {
    return signToken(this.#secrets.signingKey, user);
  }

  /** Writes a new key and certificate to a broker's key store. */
  async writeKeystore(
    nodeId: number,
    hosts: readonly string[],
    kind: CertificateKind,
  ): Promise<void> {
    const authority =
      kind === "untrusted" ? await createAuthority("CN=Untrusted CA") : this.#secrets.authority;
    const { cert, key } = await issueCertificate(authority, {
      subject: `CN=Holdfast node ${nodeId}`,
      hosts:
        kind === "wrong-host" ? ["wrong-host.invalid"] : [...new Set([...hosts, ...LOCAL_HOSTS])],
      isExpired: kind === "expired",
    });
    writePrivateFile(this.files.keystore(nodeId), key + cert);
  }

  /** Stores the options and secrets for a later cluster. Call it once the users and ACLs exist. */
  save(): void {
    writePrivateFile(this.files.secrets, JSON.stringify(this.#secrets), { flush: true });
  }

  #writeSharedFiles(): void {
    const { files } = this;
    const { options, authority, signingKey, users } = this.#secrets;
    mkdirSync(files.folder, { recursive: true, mode: 0o700 });
    writePrivateFile(files.brokerProperties, propertiesText(this.secretConfig));
    if (this.hasTls) writePrivateFile(files.ca, authority.cert);
    if (options.sasl === "oauthbearer") writePrivateFile(files.jwks, jwksOf(signingKey));
    for (const { name, identity } of users) {
      if (identity === null) continue;
      writePrivateFile(files.certificate(name), identity.cert);
      writePrivateFile(files.key(name), identity.key);
    }
  }
}

/** Replaces a file atomically, because a node that is starting may read it at any time. */
function writePrivateFile(path: string, text: string, { flush = false } = {}): void {
  writeFileSync(`${path}.new`, text, { mode: 0o600, flush });
  renameSync(`${path}.new`, path);
}

import { randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import * as z from "zod";
import { ClusterError } from "../../../client/errors.ts";
import { SUPERVISOR_USER } from "../../control/api/security-names.ts";
import { identity, securityOptions, userCredentials } from "../../control/api/security-schemas.ts";
import type { SecurityOptions, UserCredentials } from "../../control/api/security.ts";
import { createAuthority, type Identity, issueCertificate } from "./certificates.ts";
import { createSigningKey } from "./tokens.ts";

const DEFAULT_USERS = ["app"];

/** The security options of a cluster, and the secrets that were generated for them. */
export interface Secrets {
  readonly options: SecurityOptions;
  readonly authority: Identity;
  /** The private key that signs OAUTHBEARER tokens, in PEM. */
  readonly signingKey: string;
  readonly supervisor: UserCredentials;
  readonly users: readonly UserCredentials[];
}

const secretsSchema = z.object({
  options: securityOptions,
  authority: identity,
  signingKey: z.string(),
  supervisor: userCredentials,
  users: z.array(userCredentials),
});

/** Returns the secrets of the cluster that last ran in the data directory, or null. Throws START_FAILED. */
export function readSecrets(path: string): Secrets | null {
  if (!existsSync(path)) return null;
  try {
    return secretsSchema.parse(JSON.parse(readFileSync(path, "utf8")));
  } catch {
    // The cause is left out, because a syntax error quotes the file.
    throw new ClusterError(
      "START_FAILED",
      `${path} is unreadable or corrupt. To generate new secrets, delete it and pass the security options again.`,
    );
  }
}

/** Generates the secrets that `earlier` lacks. The others are kept, so that client configs stay valid. */
export async function generateSecrets(
  options: SecurityOptions,
  earlier: Secrets | null,
): Promise<Secrets> {
  const authority = earlier?.authority ?? (await createAuthority());
  const credentialsOf = async ([name, password]: UserEntry): Promise<UserCredentials> => {
    const known = earlier?.users.find((user) => user.name === name);
    return {
      name,
      password: password ?? known?.password ?? randomBytes(16).toString("hex"),
      identity:
        options.tls === "mutual"
          ? (known?.identity ?? (await issueCertificate(authority, { subject: `CN=${name}` })))
          : null,
    };
  };
  return {
    options,
    authority,
    signingKey: earlier?.signingKey ?? createSigningKey(),
    supervisor: await credentialsOf([SUPERVISOR_USER]),
    users: await Promise.all(usersOf(options).map(credentialsOf)),
  };
}

type UserEntry = readonly [name: string, password?: string];

function usersOf({ tls, sasl, users = DEFAULT_USERS }: SecurityOptions): readonly UserEntry[] {
  if (sasl === undefined && tls !== "mutual") return [];
  return Array.isArray(users)
    ? [...new Set<string>(users)].map((name) => [name])
    : Object.entries(users);
}

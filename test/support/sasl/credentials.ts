import { createHash, createHmac, generateKeyPairSync, pbkdf2Sync, sign } from "node:crypto";

// The client side of each mechanism. It shares no code with the broker or with jose, and can build
// the invalid messages that real clients cannot.

/** The users of every SASL test. Each password contains SECRET, for tests that look for leaks. */
export const SECRET = "s3cr3t";
export const USERS = ["alice", "bob"] as const;
export const passwordOf = (user: string): string => `${user}-${SECRET}`;

export const PLAIN_JAAS_CONFIG = `org.apache.kafka.common.security.plain.PlainLoginModule required ${USERS.map((user) => `user_${user}="${passwordOf(user)}"`).join(" ")};`;

export function plainMessage(user: string, password = passwordOf(user)): string {
  return `\0${user}\0${password}`;
}

export const CLIENT_NONCE = "clientnonce";
export const SALT = Buffer.from("salt");
const saltedPasswords = new Map<string, Buffer>();

/** Runs PBKDF2 with SALT and 4096 iterations, once per password. */
export function saltedPasswordOf(mechanism: string, password: string): Buffer {
  const key = `${mechanism} ${password}`;
  const bits = Number(mechanism.slice(-3));
  const salted =
    saltedPasswords.get(key) ?? pbkdf2Sync(password, SALT, 4096, bits / 8, `sha${bits}`);
  saltedPasswords.set(key, salted);
  return salted;
}

export function scramFirst(user: string): string {
  return `n,,n=${user},r=${CLIENT_NONCE}`;
}

export interface ScramOptions {
  readonly password?: string;
  /** Changes the nonce of the final message. The proof is valid for the changed message. */
  readonly nonce?: (nonce: string) => string;
}

export function scramFinal(
  mechanism: string,
  user: string,
  serverFirst: string,
  { password = passwordOf(user), nonce = (same) => same }: ScramOptions = {},
): string {
  const digest = `sha${mechanism.slice(-3)}`;
  const withoutProof = `c=biws,r=${nonce(/^r=([^,]*)/.exec(serverFirst)?.[1] ?? "")}`;
  const clientKey = createHmac(digest, saltedPasswordOf(mechanism, password))
    .update("Client Key")
    .digest();
  const signature = createHmac(digest, createHash(digest).update(clientKey).digest())
    .update([scramFirst(user).slice("n,,".length), serverFirst, withoutProof].join())
    .digest();
  const proof = Buffer.from(clientKey.map((byte, index) => byte ^ signature[index]!));
  return `${withoutProof},p=${proof.toString("base64")}`;
}

/** An identity provider with one RS256 key. */
export class TokenIssuer {
  readonly #keys = generateKeyPairSync("rsa", { modulusLength: 2048 });
  readonly publicPem = this.#keys.publicKey.export({ type: "spki", format: "pem" });
  readonly jwk;

  constructor(kid = "key-1") {
    this.jwk = { ...this.#keys.publicKey.export({ format: "jwk" }), kid };
  }

  get jwks(): string {
    return JSON.stringify({ keys: [this.jwk] });
  }

  /** Returns a token for alice that is valid until 2096, unless the arguments override that. */
  token(
    claims: object = {},
    header: object = {},
    signatureOf = (signed: string): Buffer =>
      sign("sha256", Buffer.from(signed), this.#keys.privateKey),
  ): string {
    const signed = [
      { alg: "RS256", kid: this.jwk.kid, ...header },
      { sub: "alice", iss: "issuer", aud: "kafka", iat: 1, exp: 4e9, ...claims },
    ]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    return `${signed}.${signatureOf(signed).toString("base64url")}`;
  }
}

export function bearerMessage(token: string, gs2Header = "n,,"): string {
  return `${gs2Header}\u0001auth=Bearer ${token}\u0001\u0001`;
}

/** The alphabet of the salts that Kafka's tools generate, and a length that they reach. */
export const TEXT_SALT = /^[0-9a-z]{20,}$/;

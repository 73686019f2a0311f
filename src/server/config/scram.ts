import type { Random } from "../../base/random.ts";
import { ConfigError } from "./error.ts";

/** The SCRAM mechanisms, with the ids that identify them in requests and metadata records. */
export const SCRAM_MECHANISMS = [
  { id: 1, name: "SCRAM-SHA-256", digest: "sha256", keyBytes: 32 },
  { id: 2, name: "SCRAM-SHA-512", digest: "sha512", keyBytes: 64 },
] as const;

export type ScramMechanism = (typeof SCRAM_MECHANISMS)[number];

/** The range of PBKDF2 iteration counts that Kafka accepts for a credential. */
export const SCRAM_ITERATIONS = { min: 4096, max: 16_384 } as const;

const SALT_RANDOM_BYTES = 32;

/** Returns a new salt. It is ASCII text, like those of Kafka's tools, because some clients decode a salt as text. */
export function generateSalt(random: Pick<Random, "bytes">): Buffer {
  return Buffer.from(random.bytes(SALT_RANDOM_BYTES).toString("hex"));
}

/** A SCRAM credential with which a new cluster starts. */
export interface BootstrapCredential {
  readonly mechanism: ScramMechanism;
  readonly name: string;
  readonly iterations: number;
  /** Null if the salt is to be generated. */
  readonly salt: Buffer | null;
  readonly secret:
    | { readonly kind: "password"; readonly password: string }
    | { readonly kind: "salted"; readonly saltedPassword: Buffer };
}

/**
 * A value may contain a bracket, so a credential ends only before the next one or at the end of the text. It never
 * contains the start of another, or a wrong separator would give one user the password of the next.
 */
const CREDENTIAL = /([\w-]+)=\[((?:(?!SCRAM-SHA-\d+=\[|\]\W*\[\w+=).)*?)\][\s,]*(?=$|[\w-]+=\[)/gsy;
/** One field of a credential. Every comma separates two fields, even inside quotes, as in Kafka. */
const FIELD = /\s*(name|password|iterations|salt|saltedpassword)=([^,]*)(?:,|$)/gy;

/**
 * Parses `holdfast.bootstrap.scram.credentials`: a list of the arguments that `kafka-storage format
 * --add-scram` takes (KIP-900). Throws a ConfigError that quotes nothing from the value.
 */
export function parseBootstrapCredentials(text: string | null): readonly BootstrapCredential[] {
  return pairsOf(text ?? "", CREDENTIAL).map(([mechanismName, body]) => {
    const mechanism = SCRAM_MECHANISMS.find(({ name }) => name === mechanismName);
    if (mechanism === undefined) throw invalid("a mechanism is not SCRAM-SHA-256 or SCRAM-SHA-512");
    const pairs = pairsOf(body, FIELD);
    const fields = new Map(pairs.map(([key, value]) => [key, unquote(value)]));
    if (fields.size < pairs.length) throw invalid("a credential has the same field twice");
    const name = fields.get("name") ?? "";
    if (name === "") throw invalid("a credential has no name");
    const { min, max } = SCRAM_ITERATIONS;
    const iterations = Number(fields.get("iterations") ?? min);
    if (!Number.isInteger(iterations) || iterations < min || iterations > max) {
      throw invalid(`iterations must be between ${min} and ${max}`);
    }
    const saltText = fields.get("salt");
    const salt = saltText === undefined ? null : bytesOf(saltText);
    return { mechanism, name, iterations, salt, secret: secretOf(fields, mechanism) };
  });
}

function secretOf(
  fields: ReadonlyMap<string, string>,
  { keyBytes }: ScramMechanism,
): BootstrapCredential["secret"] {
  if (fields.has("password") && fields.has("saltedpassword"))
    throw invalid("a credential has both a password and a saltedpassword");
  const password = fields.get("password") ?? "";
  if (password !== "") return { kind: "password", password };
  const saltedPassword = bytesOf(fields.get("saltedpassword") ?? "");
  if (fields.has("salt") && saltedPassword.length === keyBytes) {
    return { kind: "salted", saltedPassword };
  }
  throw invalid(
    `a credential needs a password, or a salt and a saltedpassword of ${keyBytes} bytes in base64`,
  );
}

/** Node's decoder skips what is not base64, which could be the start of another credential. */
function bytesOf(text: string): Buffer {
  if (/^[A-Za-z\d+/]*={0,2}$/.test(text)) return Buffer.from(text, "base64");
  throw invalid("a salt or a saltedpassword is not base64");
}

/** Returns the two groups of each match of `pattern`. The matches must cover the whole text. */
function pairsOf(text: string, pattern: RegExp): readonly (readonly [string, string])[] {
  if (text.replace(pattern, "") !== "") throw invalid("it has a syntax error or an unknown field");
  return [...text.matchAll(pattern)].map(([, key = "", value = ""]) => [key, value]);
}

/** Removes one pair of outer quotes. As in Kafka's ScramParser, there are no escape sequences. */
function unquote(value: string): string {
  return value.replace(/^"(.*)"$/s, "$1");
}

function invalid(problem: string): ConfigError {
  return new ConfigError(
    `holdfast.bootstrap.scram.credentials is invalid: ${problem}. ` +
      'The format is: SCRAM-SHA-512=[name=<user>,password="<password>"],... No value can contain a comma.',
  );
}

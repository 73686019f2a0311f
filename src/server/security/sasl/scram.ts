import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import type { Random } from "../../../base/random.ts";
import type { ScramMechanism } from "../../config/scram.ts";
import type { ScramCredentialImage } from "../../metadata/image.ts";
import { failure, IMPERSONATION, type SaslExchange, type SaslStep } from "./mechanism.ts";

// The client messages of RFC 5802, section 7. As in Kafka, there is no channel binding and no
// SASLprep.
const NAME = "(?:[^=,]|=2C|=3D)+";
const NONCE = String.raw`[\x21-\x2b\x2d-\x7e]+`;
const BASE64 = "[A-Za-z0-9+/]*={0,2}";
const EXTENSIONS = "(?:,[A-Za-z]+=[^,]+)*";
const CLIENT_FIRST = new RegExp(`^n,(?:a=(${NAME}))?,(n=(${NAME}),r=(${NONCE})(${EXTENSIONS}))$`);
const CLIENT_FINAL = new RegExp(`^(c=${BASE64},r=(${NONCE})${EXTENSIONS}),p=(${BASE64})$`);

const SERVER_NONCE_BYTES = 18;

export interface ScramDependencies {
  readonly random: Random;
  /** Returns the user's current credential for this mechanism. */
  readonly credentialOf: (user: string) => ScramCredentialImage | undefined;
}

/**
 * SCRAM-SHA-256 or SCRAM-SHA-512 (RFC 5802, KIP-84). The client runs PBKDF2. The broker computes
 * only two HMACs and a hash, so an unauthenticated client cannot make it do expensive work.
 */
export function scramMechanism(
  mechanism: ScramMechanism,
  { random, credentialOf }: ScramDependencies,
): SaslExchange {
  return (message) => {
    const match = CLIENT_FIRST.exec(message);
    if (match === null) return failure("malformed first message");
    const [, authorizationId, clientFirstBare, name = "", clientNonce = "", extensions = ""] =
      match;
    if (/,tokenauth=true(,|$)/i.test(extensions)) {
      const reason = "delegation tokens are not supported";
      return failure(reason, `Authentication failed: ${reason}`);
    }
    const user = name.replaceAll("=2C", ",").replaceAll("=3D", "=");
    const credential = credentialOf(user);
    if (credential === undefined) return failure("unknown user");
    if (authorizationId !== undefined && authorizationId !== name) return IMPERSONATION;
    const nonce = clientNonce + random.bytes(SERVER_NONCE_BYTES).toString("hex");
    const { salt, iterations } = credential;
    const serverFirst = `r=${nonce},s=${salt.toString("base64")},i=${iterations}`;
    const transcript = `${clientFirstBare},${serverFirst}`;
    return {
      kind: "challenge",
      message: serverFirst,
      // Look the credential up again: a client must not outlast its removal by pausing here.
      next: (final) =>
        verifyProof(final, credentialOf(user), { mechanism, user, nonce, transcript }),
    };
  };
}

/** Derives the two keys that the broker stores. Neither is enough to authenticate as the user. */
export function scramKeysOf(
  mechanism: ScramMechanism,
  saltedPassword: Buffer,
): Pick<ScramCredentialImage, "storedKey" | "serverKey"> {
  return {
    storedKey: hash(mechanism, hmac(mechanism, saltedPassword, "Client Key")),
    serverKey: hmac(mechanism, saltedPassword, "Server Key"),
  };
}

interface FirstRound {
  readonly mechanism: ScramMechanism;
  readonly user: string;
  /** The client's nonce followed by the broker's. */
  readonly nonce: string;
  /** Both first messages, with which the signed AuthMessage starts. */
  readonly transcript: string;
}

function verifyProof(
  message: string,
  credential: ScramCredentialImage | undefined,
  { mechanism, user, nonce, transcript }: FirstRound,
): SaslStep {
  const match = CLIENT_FINAL.exec(message);
  if (match === null) return failure("malformed final message");
  if (credential === undefined) return failure(`user ${user} has been deleted`);
  const [, withoutProof, finalNonce = "", proof = ""] = match;
  // CVE-2024-56128. Kafka 3.9 tolerates the prefix that old librdkafka adds; Kafka 4 does not.
  if (finalNonce !== nonce) {
    const hint = finalNonce.endsWith(nonce) ? "; upgrade librdkafka to 2.6.1 or later" : "";
    return failure(`wrong nonce in the final message${hint}`);
  }
  const authMessage = `${transcript},${withoutProof}`;
  const signature = hmac(mechanism, credential.storedKey, authMessage);
  const clientKey = Buffer.from(proof, "base64").map((byte, i) => byte ^ (signature[i] ?? 0));
  if (!timingSafeEqual(hash(mechanism, clientKey), credential.storedKey)) {
    return failure(`wrong password for user ${user}`);
  }
  const serverSignature = hmac(mechanism, credential.serverKey, authMessage);
  return { kind: "success", message: `v=${serverSignature.toString("base64")}`, user };
}

function hmac({ digest }: ScramMechanism, key: Buffer, text: string): Buffer {
  return createHmac(digest, key).update(text).digest();
}

function hash({ digest }: ScramMechanism, bytes: Uint8Array): Buffer {
  return createHash(digest).update(bytes).digest();
}

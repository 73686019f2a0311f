import { createHash, timingSafeEqual } from "node:crypto";
import { failure, IMPERSONATION, type SaslExchange } from "./mechanism.ts";

const INVALID_CREDENTIALS = "Authentication failed: Invalid username or password";

/**
 * SASL/PLAIN (RFC 4616): one message with an optional authorization id, a user name and a password.
 *
 * Passwords are compared as digests and in constant time, for unknown users too. The duration thus
 * reveals neither a password's prefix or length, nor which users exist (CVE-2021-38153).
 */
export function plainMechanism(passwords: ReadonlyMap<string, string>): SaslExchange {
  const digests = new Map([...passwords].map(([user, password]) => [user, digestOf(password)]));
  const placeholder = digestOf("");
  return (message) => {
    const fields = message.split("\0", 4);
    if (fields.length !== 3) {
      const errorMessage = `Invalid SASL/PLAIN response: expected 3 tokens, got ${fields.length}`;
      return failure("malformed message", errorMessage);
    }
    const [authorizationId, user = "", password = ""] = fields;
    if (user === "" || password === "") {
      const missing = user === "" ? "username" : "password";
      return failure(`empty ${missing}`, `Authentication failed: ${missing} not specified`);
    }
    const expected = digests.get(user);
    const isMatch = timingSafeEqual(digestOf(password), expected ?? placeholder);
    // An unknown name is not logged, because it may be a password in the wrong field.
    if (expected === undefined) return failure("unknown user", INVALID_CREDENTIALS);
    if (!isMatch) return failure(`wrong password for user ${user}`, INVALID_CREDENTIALS);
    if (authorizationId !== "" && authorizationId !== user) return IMPERSONATION;
    return { kind: "success", message: "", user };
  };
}

function digestOf(password: string): Buffer {
  return createHash("sha256").update(password).digest();
}

import { errors, type JWTPayload, jwtVerify, type JWTVerifyGetKey } from "jose";
import type { Clock } from "../../../base/clock.ts";
import type { JwtConfig } from "../../config/sasl.ts";
import { failure, type SaslChallenge, type SaslExchange } from "./mechanism.ts";

/**
 * The accepted signature algorithms. The list is fixed and all are asymmetric, because the token
 * names its own algorithm: `none` needs no key, and HS256 would use the public key as the secret.
 */
const ALGORITHMS = [
  ...["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"],
  ...["ES256", "ES384", "ES512", "EdDSA"],
];

const SEPARATOR = "\u0001";
const INVALID_TOKEN = '{"status":"invalid_token"}';

export interface OAuthBearerDependencies {
  readonly clock: Pick<Clock, "wallMs">;
  /** Finds a token's key in the configured JWKS. Keys and URLs in the token itself are never used. */
  readonly keyFor: JWTVerifyGetKey;
}

/** SASL/OAUTHBEARER (RFC 7628) with signed JWTs (KIP-768). Extensions (KIP-342) are ignored. */
export function oauthBearerMechanism(
  config: JwtConfig,
  dependencies: OAuthBearerDependencies,
): SaslExchange {
  return async (message) => {
    const request = parseClientMessage(message);
    if (request === null) return failure("malformed message");
    let claims: JWTPayload;
    try {
      claims = await verify(request.token, config, dependencies);
    } catch (error) {
      return invalidToken(reasonOf(error));
    }
    // RFC 7519, section 4.1.3: a token that names its recipients is invalid for any other.
    if (
      claims.aud !== undefined &&
      config.audiences.length === 0 &&
      !config.allowsUnverifiedAudience
    ) {
      return invalidToken("it has an audience, but sasl.oauthbearer.expected.audience is not set");
    }
    const subject = claims[config.subjectClaim];
    const user = typeof subject === "string" ? subject.trim() : "";
    if (user === "") return invalidToken(`its "${config.subjectClaim}" claim names no user`);
    const { authorizationId = user } = request;
    if (authorizationId !== user) {
      return failure(
        "the authorization id differs from the token's subject",
        `Authentication failed: Client requested an authorization id (${authorizationId}) that is different from the token's principal name (${user})`,
      );
    }
    return { kind: "success", message: "", user, expiresAtMs: Number(claims.exp) * 1000 };
  };
}

function parseClientMessage(message: string) {
  const [header = "", ...pairs] = message.split(SEPARATOR);
  const gs2 = /^n,(?:a=([^,]{1,1024}))?,$/.exec(header);
  const auth = pairs.find((pair) => pair.startsWith("auth=")) ?? "";
  const token = /^auth=bearer +([\w~+/.-]+=*)$/i.exec(auth)?.[1];
  if (gs2 === null || token === undefined || !message.endsWith(SEPARATOR + SEPARATOR)) return null;
  return { authorizationId: gs2[1], token };
}

async function verify(
  token: string,
  { audiences, issuer, clockSkewSeconds }: JwtConfig,
  { clock, keyFor }: OAuthBearerDependencies,
): Promise<JWTPayload> {
  const { payload } = await jwtVerify(token, keyFor, {
    algorithms: ALGORITHMS,
    requiredClaims: ["exp", "iat"],
    clockTolerance: clockSkewSeconds,
    currentDate: new Date(clock.wallMs()),
    ...(audiences.length === 0 ? {} : { audience: [...audiences] }),
    ...(issuer === null ? {} : { issuer }),
  });
  return payload;
}

/** Describes a verification error for the log. Only JOSENotSupported quotes parts of the token. */
function reasonOf(error: unknown): string {
  if (error instanceof errors.JOSENotSupported) return "it has an unsupported header parameter";
  return error instanceof Error ? error.message : "unknown error";
}

/** The error challenge of RFC 7628, section 3.2.2. The failure follows the client's next message. */
function invalidToken(reason: string): SaslChallenge {
  return {
    kind: "challenge",
    message: INVALID_TOKEN,
    warning: `Rejected an OAUTHBEARER token: ${reason}`,
    next: () => failure("invalid token", INVALID_TOKEN),
  };
}

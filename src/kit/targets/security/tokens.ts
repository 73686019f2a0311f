// The identity provider of a cluster with OAUTHBEARER.
import { createPrivateKey, createPublicKey, generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import type { AccessToken } from "../../control/server/token-endpoint.ts";

export const TOKEN_ISSUER = "holdfast";
export const TOKEN_AUDIENCE = "kafka";
const LIFETIME_SECONDS = 3600;
const HEADER = { alg: "ES256", kid: "holdfast" };

/** Returns a new private key in PEM. */
export function createSigningKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return privateKey.export({ type: "pkcs8", format: "pem" });
}

/** Returns the JSON Web Key Set with which brokers verify the tokens. */
export function jwksOf(signingKey: string): string {
  const jwk = createPublicKey(signingKey).export({ format: "jwk" });
  return JSON.stringify({ keys: [{ use: "sig", ...HEADER, ...jwk }] });
}

export async function signToken(signingKey: string, user: string): Promise<AccessToken> {
  const jwt = await new SignJWT({ sub: user, iss: TOKEN_ISSUER, aud: TOKEN_AUDIENCE })
    .setProtectedHeader(HEADER)
    .setIssuedAt()
    .setExpirationTime(`${LIFETIME_SECONDS}s`)
    .sign(createPrivateKey(signingKey));
  return { access_token: jwt, token_type: "Bearer", expires_in: LIFETIME_SECONDS };
}

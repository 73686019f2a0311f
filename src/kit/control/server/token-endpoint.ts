import { unescape } from "node:querystring";
import type { FastifyInstance } from "fastify";
import { TOKEN_PATH } from "../api/security-names.ts";
import type { Credentials } from "../api/security.ts";
import { isSameSecret } from "./access.ts";
import { PUBLIC_ROUTE } from "./http.ts";

/** The response of a token endpoint (RFC 6749, section 5.1). */
export interface AccessToken {
  readonly access_token: string;
  readonly token_type: "Bearer";
  readonly expires_in: number;
}

export interface TokenIssuer {
  readonly credentials: Credentials;
  issueToken(user: string): Promise<AccessToken>;
}

/**
 * Serves the client credentials grant of OAuth 2.0 (RFC 6749, section 4.4), with which stock clients get
 * their tokens (KIP-768). A user's name and password take the place of the control API's token.
 */
export function addTokenEndpoint(app: FastifyInstance, issuer: TokenIssuer): void {
  app.post(TOKEN_PATH, PUBLIC_ROUTE, async ({ headers, body }, reply) => {
    const form = new URLSearchParams(typeof body === "string" ? body : "");
    const { id, secret } = clientOf(headers.authorization, form);
    const user = issuer.credentials.users.find(({ name }) => name === id);
    // The RFC wants the secret in the header form-encoded, but Java and librdkafka send it as it is.
    const spellings = [secret, unescape(secret.replaceAll("+", " "))];
    if (user === undefined || !spellings.some((each) => isSameSecret(each, user.password))) {
      return reply.code(401).header("www-authenticate", "Basic").send({ error: "invalid_client" });
    }
    if (form.get("grant_type") === "client_credentials") return issuer.issueToken(user.name);
    return reply.code(400).send({ error: "unsupported_grant_type" });
  });
}

function clientOf(authorization: string | undefined, form: URLSearchParams) {
  const [, basic] = /^Basic +(.+)$/i.exec(authorization ?? "") ?? [];
  if (basic === undefined)
    return { id: form.get("client_id"), secret: form.get("client_secret") ?? "" };
  const [id, ...rest] = Buffer.from(basic, "base64").toString().split(":");
  return { id, secret: rest.join(":") };
}

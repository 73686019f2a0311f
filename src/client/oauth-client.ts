/** A client of an OAuth 2.0 token endpoint. */
export interface OAuthClient {
  readonly url: string;
  readonly clientId: string;
  readonly clientSecret: string;
  readonly scope?: string | undefined;
}

const TIMEOUT_MS = 10_000;

/** Requests an access token with the client credentials grant (RFC 6749, section 4.4). */
export async function fetchToken({
  url,
  clientId,
  clientSecret,
  scope,
}: OAuthClient): Promise<string> {
  const response = await fetch(url, {
    method: "POST",
    headers: {
      authorization: `Basic ${Buffer.from(`${clientId}:${clientSecret}`).toString("base64")}`,
    },
    body: new URLSearchParams({
      grant_type: "client_credentials",
      ...(scope !== undefined && { scope }),
    }),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).catch((cause: unknown) => {
    throw new Error(`Cannot reach the token endpoint ${url}`, { cause });
  });
  const body: unknown = await response.json().catch(() => null);
  const token: unknown = Reflect.get(new Object(body), "access_token");
  if (response.ok && typeof token === "string") return token;
  throw new Error(`The token endpoint ${url} issued no token (HTTP ${response.status})`);
}

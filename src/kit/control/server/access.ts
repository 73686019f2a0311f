import { createHash, timingSafeEqual } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { BlockList, isIP } from "node:net";
import { unescape } from "node:querystring";
import { ClusterError } from "../../../client/errors.ts";

/** The subject of a server's error messages. */
export type ServerName = "control API" | "console" | "schema registry";

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet("127.0.0.0", 8, "ipv4");
LOOPBACK.addAddress("::1", "ipv6");

/** Whether a host name or IP address always means this machine. It never consults DNS. */
export function isLoopback(host: string): boolean {
  const version = isIP(host);
  if (version === 0) return host === "localhost";
  return LOOPBACK.check(host, version === 4 ? "ipv4" : "ipv6");
}

/**
 * Rejects a Host header that does not name this machine. With DNS rebinding, a web page makes its
 * own domain resolve to 127.0.0.1; the browser then lets it call a loopback port, but still sends
 * that domain as the Host. Any port is accepted, because the request may have been forwarded.
 */
export function checkHostIsLoopback(server: ServerName, host: string | undefined): void {
  const [, name, ipv6] = /^(?:([\w.-]+)|\[([\da-f:.]+)\])(?::\d+)?$/i.exec(host ?? "") ?? [];
  if (isLoopback((name ?? ipv6 ?? "").toLowerCase())) return;
  throw new ClusterError(
    "FORBIDDEN",
    `The ${server} rejects the Host header "${host ?? ""}". Use localhost or a loopback address.`,
  );
}

/**
 * Rejects a request from another site's web page (cross-site request forgery). Browsers send an
 * Origin header with every POST; other clients send none.
 */
export function checkSameOrigin(
  server: ServerName,
  origin: string | undefined,
  host: string | undefined,
): void {
  if (origin === undefined || origin === `http://${host ?? ""}`) return;
  throw new ClusterError(
    "FORBIDDEN",
    `The ${server} rejects the Origin header "${origin}". Web pages from other origins may not call it.`,
  );
}

/** Returns the target of a request without its first path segment, if that segment is `token`. */
export function withoutToken(url: string, token: string): string {
  const [, segment = "", rest = ""] = /^\/([^/?]*)\/?(.*)$/.exec(url) ?? [];
  return isSameSecret(unescape(segment), token) ? `/${rest}` : url;
}

/** Rejects an Authorization header that does not carry `token`. */
export function checkToken(
  server: ServerName,
  { authorization, origin }: IncomingHttpHeaders,
  token: string,
): void {
  const [, given] = /^Bearer +(.+)$/i.exec(authorization ?? "") ?? [];
  if (given !== undefined && isSameSecret(given, token)) return;
  const problem = given === undefined ? "requires a token" : "rejects this token";
  // Only browsers send an Origin header. The console shows the message to a person, above its login form.
  const remedy =
    origin === undefined
      ? 'Use its whole URL, http://HOST:PORT/TOKEN, or send "Authorization: Bearer TOKEN". To choose the token, start it with HOLDFAST_CONTROL_TOKEN.'
      : "Open the whole address that it has printed, or enter its token (HOLDFAST_CONTROL_TOKEN).";
  throw new ClusterError("FORBIDDEN", `The ${server} ${problem}. ${remedy}`);
}

/** Compares digests, which have equal lengths, so that the time reveals neither the secret nor its length. */
export function isSameSecret(given: string, secret: string): boolean {
  return timingSafeEqual(digestOf(given), digestOf(secret));
}

function digestOf(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}

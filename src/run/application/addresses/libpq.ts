// Which server a PostgreSQL URL means, by the rules of libpq ("Connection URIs" and "Environment Variables" in its manual).
import { parse, unescape } from "node:querystring";
import { addressText } from "../../../base/address.ts";
import { LOOPBACK } from "../../../kit/targets/nodes/ports.ts";

export type Variables = Readonly<Record<string, string | null | undefined>>;

const DEFAULT_PORT = "5432";
/** A parameter that overrides the host or the port in front of the path, with the separator behind it. */
const SERVER_PARAMETER = /(?<=[?&])(?:host|hostaddr|port)=[^&#]*&?/g;

/**
 * Returns the `HOST:PORT` of a URL that has `authority` behind its login, and `rest` behind that. A parameter overrides the
 * authority, and the variables fill in what is left out. Throws an Error with a predicate for the URL, such as "names …".
 */
export function libpqServerOf(authority: string, rest: string, env: Variables): string {
  // The caller rejects a list of hosts.
  if (authority.includes(",")) return authority;
  const [, host = "", port = ""] = /^\[?(.*?)\]?(?::([^:\]]*))?$/s.exec(authority) ?? [];
  const given = { host: unescape(host), port, ...parse(/\?([^#]*)/.exec(rest)?.[1] ?? "") };
  const inUrl = new Map(Object.entries(given).map(([key, value]) => [key, [value].flat().at(-1)]));
  const setting = (key: string): string =>
    [inUrl.get(key), env[`PG${key.toUpperCase()}`]].find(Boolean)?.trim() ?? "";
  checkHostAddress(env["PGHOSTADDR"]);
  if (setting("service") !== "" && !(inUrl.get("host") && inUrl.get("port")))
    throw new Error("leaves its host or port to a service file. Write both into the URL");
  return serverAt(setting("hostaddr") || setting("host"), setting("port") || DEFAULT_PORT);
}

/** Removes from the end of a URL the parameters with which a client would ignore the address in its authority. */
export function withoutServerParameters(rest: string): string {
  return rest.replaceAll(SERVER_PARAMETER, "").replace(/[?&]$/, "");
}

/** `PGHOSTADDR` would also override the host in the URL of the relay. */
function checkHostAddress(address: Variables[string]): void {
  if (address && address !== LOOPBACK)
    throw new Error("is overridden by PGHOSTADDR. Unset that, and write the address into the URL");
}

function serverAt(host: string, port: string): string {
  if (/^([/@]|$)/.test(host))
    throw new Error(
      "means a Unix socket, which can have no relay. Name a host, as in postgres://localhost:5432/shop",
    );
  if (!/^\d+$/.test(port) && !host.includes(","))
    throw new Error("has a port that is not a number, in the URL or in PGPORT. Correct it");
  return addressText({ host, port: Number(port) });
}

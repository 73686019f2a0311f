// Finds the address of a server in a connection string, and replaces it without touching the rest.
import { unescape } from "node:querystring";
import { type Address, addressText, parseAddress } from "../../../base/address.ts";
import type { DependencyProtocol } from "../../faults/dependency.ts";

/**
 * The text before the hosts, the scheme, the hosts, and the rest. `URL` cannot parse JDBC's nested schemes, and would
 * normalize what a driver reads literally. SQL Server's properties follow a semicolon, and may contain `@`.
 */
const URL_PARTS =
  /^((?:(?:jdbc|r2dbc|r2dbc:pool|vertx-reactive):)?([a-z][\w+.-]*)[\w:@]*?:@?\/\/(?:(?![^@]*;\w+=)[^/?#]*@)?)([^/?#;]*)(.*)$/is;
/** The relay cannot read a connection that insists on TLS. */
const REQUIRES_TLS = /[?&](?:ssl(?:mode)?=(?:require|verify|true|no-verify))/i;

/** The default port and the protocol of each scheme, without the driver that may follow a `+`. */
const SCHEMES: ReadonlyMap<string, readonly [number, DependencyProtocol]> = new Map([
  ["http", [80, "http"]],
  ["https", [443, "tcp"]],
  ["postgres", [5432, "postgresql"]],
  ["postgresql", [5432, "postgresql"]],
  ["mysql", [3306, "tcp"]],
  ["mariadb", [3306, "tcp"]],
  ["sqlserver", [1433, "tcp"]],
  ["redis", [6379, "tcp"]],
  ["rediss", [6379, "tcp"]],
  ["mongodb", [27_017, "tcp"]],
  ["amqp", [5672, "tcp"]],
  ["amqps", [5671, "tcp"]],
]);

/** A parsed URL or `HOST:PORT`. */
export interface Location {
  readonly address: Address;
  /** Null if only the first bytes of a connection can tell. */
  readonly protocol: DependencyProtocol | null;
  /** Returns the same text with another address. */
  at(address: Address): string;
}

/** Throws an Error that says what is wrong with the text. It never quotes the text, which may have a password. */
export function parseLocation(text: string): Location {
  const [, before = "", scheme = "", hosts = text, after = ""] = URL_PARTS.exec(text.trim()) ?? [];
  if (/^[^=]*,/.test(hosts) || scheme.endsWith("+srv"))
    throw new Error("names several hosts. Name only the one that takes the writes");
  const [defaultPort, protocol] = SCHEMES.get(scheme.toLowerCase().replace(/\+.*/, "")) ?? [
    0,
    null,
  ];
  return {
    address: addressIn(hosts, defaultPort),
    protocol: protocol === "postgresql" && REQUIRES_TLS.test(after) ? "tcp" : protocol,
    at: (other) => before + addressText(other) + after,
  };
}

/** Returns the passwords in the userinfo and the parameters of a URL, as they are written and decoded. */
export function passwordsIn(text: string): string[] {
  return [/\/\/[^/:@;]*:([^/?#]+)@/, /[?&;]password=([^&;]+)/i]
    .flatMap((pattern) => pattern.exec(text)?.[1] ?? [])
    .flatMap((password) => [password, unescape(password)]);
}

function addressIn(authority: string, defaultPort: number): Address {
  const address = parseAddress(authority) ?? parseAddress(`${authority}:${defaultPort}`);
  if (address !== null) return address;
  throw new Error(
    "has no host and port. Use HOST:PORT, or a URL such as postgres://localhost:5432/shop",
  );
}

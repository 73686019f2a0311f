// Finds the address of a server in a connection string, and replaces it without touching the rest.
import { unescape } from "node:querystring";
import { type Address, addressText, parseAddress } from "../../../base/address.ts";
import type { DependencyProtocol } from "../../../faults/model/dependency.ts";
import { libpqServerOf, type Variables, withoutServerParameters } from "./libpq.ts";

/**
 * The text before the hosts, the scheme, the hosts, and the rest. `URL` cannot parse JDBC's nested schemes, and would
 * normalize what a driver reads literally. SQL Server's properties follow a semicolon, and may contain `@`.
 */
const URL_PARTS =
  /^((?:(?:jdbc|r2dbc|r2dbc:pool|vertx-reactive):)?([a-z][\w+.-]*)[\w:@]*?:@?\/\/(?:(?![^@]*;\w+=)[^/?#]*@)?)([^/?#;]*)(.*)$/is;
/** The URLs that libpq and its imitators read. JDBC's and R2DBC's drivers ignore libpq's variables. */
const LIBPQ_URL = /^postgres(ql)?[:+]/i;
/** The relay cannot read a connection that insists on TLS. */
const REQUIRES_TLS = /[?&](?:ssl(?:mode)?=(?:require|verify|true|no-verify))/i;
const PASSWORDS = [/\/\/[^/:@;]*:([^/?#]+)@/, /[?&;]password=([^&;]+)/i];
/** A generated token. The name of a database or a user is shorter, or has neither digits nor two capitals in a row. */
const TOKEN = /^(?=.*(?:\d|[A-Z]{2})).{16,}$/;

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

/**
 * Finds the server that a process with the variables `env` reaches. Throws an Error that says what is wrong with the
 * text. It never quotes the text, which may have a password.
 */
export function parseLocation(text: string, env: Variables = {}): Location {
  const { before, scheme, hosts, after } = partsOf(text);
  const server = LIBPQ_URL.test(before) ? libpqServerOf(hosts, after, env) : hosts;
  if (/^[^=]*,/.test(server) || scheme.endsWith("+srv"))
    throw new Error("names several hosts. Name only the one that takes the writes");
  const [defaultPort, protocol] = SCHEMES.get(scheme.toLowerCase().replace(/\+.*/, "")) ?? [
    0,
    null,
  ];
  return {
    address: addressIn(server, defaultPort),
    protocol: protocol === "postgresql" && REQUIRES_TLS.test(after) ? "tcp" : protocol,
    at: (other) => relocated(text, other),
  };
}

/** Returns a URL or `HOST:PORT` with another address. */
export function relocated(text: string, address: Address): string {
  const { before, after } = partsOf(text);
  const rest = LIBPQ_URL.test(before) ? withoutServerParameters(after) : after;
  return before + addressText(address) + rest;
}

/** Returns the scheme that has this default port, such as "postgres" for 5432. */
export function schemeAt(port: number): string | undefined {
  return [...SCHEMES].find(([, [defaultPort]]) => defaultPort === port)?.[0];
}

/** Whether a process with these variables insists on TLS for PostgreSQL, which libpq and most drivers read from `PGSSLMODE`. */
export function requiresTls(env: Variables): boolean {
  return REQUIRES_TLS.test(`?sslmode=${env["PGSSLMODE"]}`);
}

/** Whether a text has a URL whose parameters insist on TLS. */
export function hasUrlWithTls(text: string): boolean {
  return REQUIRES_TLS.test(text);
}

/** Returns the part of a URL or `HOST:PORT` that cannot hold a secret: its scheme, host and port. Of other text, that is nothing. */
export function originOf(text: string): string {
  try {
    // A saved address keeps its placeholders.
    parseLocation(text.replaceAll(/\{(job|port)\}/g, "1"));
  } catch {
    return "";
  }
  const { before, hosts } = partsOf(text);
  return before.replace(/(?<=\/\/).*/s, "") + hosts;
}

/** Returns the passwords of a URL, as they are written and decoded. */
function passwordsInUrl(text: string): string[] {
  return PASSWORDS.flatMap((pattern) => pattern.exec(text)?.[1] ?? []).flatMap(withDecoded);
}

/** Returns the passwords of a URL and the tokens in its login, path and parameters, as they are written and decoded. */
export function secretsInUrl(text: string): string[] {
  const { before, after } = partsOf(text);
  const words = (before + after).split(/[/:@?&;=#]/);
  const countOf = (word: string): number => words.filter((each) => each === word).length;
  return [
    // In postgres://postgres:postgres@db, the password is a name too, and the commands of the run need that name.
    ...passwordsInUrl(text).filter((password) => countOf(password) <= 1),
    ...words.filter((word) => TOKEN.test(word)).flatMap(withDecoded),
  ];
}

/** Returns the path of an HTTP URL, with and without its parameters. Any part of it may be a token, however short. */
export function pathsInUrl(text: string): string[] {
  const { scheme, after } = partsOf(text);
  if (!/^https?$/i.test(scheme)) return [];
  return [after, after.replace(/\/?(?:[?#].*)?$/s, "")].filter(({ length }) => length > 1);
}

/** Text that is no URL is all `hosts`. */
function partsOf(text: string): Record<"before" | "scheme" | "hosts" | "after", string> {
  const [, before = "", scheme = "", hosts = text, after = ""] = URL_PARTS.exec(text.trim()) ?? [];
  return { before, scheme, hosts, after };
}

function withDecoded(secret: string): string[] {
  return [secret, unescape(secret)];
}

function addressIn(authority: string, defaultPort: number): Address {
  const address = parseAddress(authority) ?? parseAddress(`${authority}:${defaultPort}`);
  if (address !== null) return address;
  throw new Error(
    "has no host and port. Use HOST:PORT, or a URL such as postgres://localhost:5432/shop",
  );
}

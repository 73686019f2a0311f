/** The outline of an IPv6 address, which tells `::1:9092` from `db:5432:5432` and from `2001:db8::1`, which has no port. */
const IPV6 = /^(?=.*::|(?:[^:]*:){7}|(?:[^:]*:){6}\d+\.)[\da-f:.]*(?:[\da-f]|::)(?:%.+)?$/i;

/** The address of a TCP listener. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Formats an address as `host:port`, with an IPv6 address in brackets. */
export function addressText({ host, port }: Address): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Parses the `HOST:PORT` of a listener, and returns null for any other text. The host may be empty, and the port 0. As in
 * Kafka, the brackets around an IPv6 address are optional.
 */
export function parseListenAddress(text: string): Address | null {
  const [, bracketed, bare, digits] =
    /^(?:\[([^/[\]@\s]*)\]|([^/[\]@\s]*)):(\d+)$/.exec(text) ?? [];
  if (bare?.includes(":") === true && !IPV6.test(bare)) return null;
  const host = bracketed ?? bare;
  const port = Number(digits);
  return host === undefined || port > 65_535 ? null : { host, port };
}

/** Parses an address to connect to, which needs a host and a port above 0. Returns null for any other text. */
export function parseAddress(text: string): Address | null {
  const address = parseListenAddress(withoutListenerName(text.trim()));
  return address === null || address.host === "" || address.port === 0 ? null : address;
}

/** Removes a prefix such as `PLAINTEXT://`, which Kafka ignores in an address to connect to. */
export function withoutListenerName(text: string): string {
  return text.replace(/^[\w%.-]*:\/\//, "");
}

/** Whether a host name or address means the machine on which it is used. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d+){3}|::1)$/i.test(host);
}

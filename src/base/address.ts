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
 * Parses `HOST:PORT` or `[IPV6]:PORT`, and returns null for any other text. Like Kafka's clients, it ignores a prefix
 * such as `PLAINTEXT://`.
 */
export function parseAddress(text: string): Address | null {
  const match = /^(?:\w+:\/\/)?(?:\[(.+)\]|([^:/@\s]+)):(\d+)$/.exec(text.trim());
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || port < 1 || port > 65_535 ? null : { host, port };
}

/** Whether a host name or address means the machine on which it is used. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d+){3}|::1)$/i.test(host);
}

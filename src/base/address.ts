/** The address of a TCP listener. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Formats an address as `host:port`, with an IPv6 address in brackets. */
export function addressText({ host, port }: Address): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

import type { Address } from "../../../../../src/base/address.ts";
import { ignore } from "../../../../../src/base/ignore.ts";

/** Returns a forwarder that only notes its ports, and exposes a server at its own address. */
export function fakeForwarder() {
  const host = "192.0.2.1";
  const ports = new Set<number>();
  return {
    host,
    exited: new Promise(ignore),
    has: (port: number) => ports.has(port),
    listen(port: number) {
      ports.add(port);
      return Promise.resolve({ host, port });
    },
    expose: (address: Address) => Promise.resolve(address),
    close: ignore,
  };
}

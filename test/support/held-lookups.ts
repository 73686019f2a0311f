import { randomUUID } from "node:crypto";
import dns from "node:dns";
import { onTestFinished, vi } from "vitest";
import type { Lookup } from "../../src/base/host-lookup.ts";

/** Makes up a host whose lookups end only when the test responds. The resolver is restored when the test ends. */
export function hostWithHeldLookups() {
  const host = `${randomUUID()}.test`;
  const held: Parameters<Lookup>[2][] = [];
  const lookUp: Lookup = dns.lookup;
  const holding: Lookup = (name, options, callback) =>
    name === host ? void held.push(callback) : lookUp(name, options, callback);
  // The code under test uses only this one of the overloads.
  const spy = vi.spyOn(dns, "lookup").mockImplementation(holding as typeof dns.lookup);
  onTestFinished(() => spy.mockRestore());
  return {
    host,
    held,
    /** Ends the oldest lookup. */
    respond: (address: string) => held.shift()!(null, [{ address, family: 4 }]),
  };
}

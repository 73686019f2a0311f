import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { SystemClock } from "../../../../src/base/clock.ts";
import { reachabilityWarning } from "../../../../src/server/network/reachability.ts";
import { hostWithHeldLookups } from "../../../support/held-lookups.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

test("warns, with a remedy, if nothing listens at the advertised address", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const listener = { name: "PLAINTEXT", host: "127.0.0.1", port };
  const clock = new SystemClock();
  expect(await reachabilityWarning(clock, listener)).toBeNull();
  server.close();
  await once(server, "close");
  expect(await reachabilityWarning(clock, listener)).toBe(
    `Cannot connect to 127.0.0.1:${port}, the advertised address of listener PLAINTEXT, from this host ` +
      "(ECONNREFUSED). If clients cannot connect either, set " +
      `advertised.listeners=PLAINTEXT://<reachable host>:${port}.`,
  );
});

test("warns if the advertised host does not resolve", async () => {
  const listener = { name: "A", host: "no-such-host.invalid", port: 9092 };
  expect(await reachabilityWarning(new SystemClock(), listener)).toMatch(
    /no-such-host\.invalid:9092, .* listener A, from this host \((ENOTFOUND|EAI_AGAIN)\)/,
  );
});

test("does not warn because a lookup is slow", async () => {
  const { host, respond } = hostWithHeldLookups();
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const clock = new ManualClock();
  const warning = reachabilityWarning(clock, { name: "A", host, port });
  await clock.advance(5_000);
  respond("127.0.0.1");
  expect(await warning).toBeNull();
});

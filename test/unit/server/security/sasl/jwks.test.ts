import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { Jwks, MIN_RELOAD_INTERVAL_MS } from "../../../../../src/server/security/sasl/jwks.ts";
import { oauthBearerMechanism } from "../../../../../src/server/security/sasl/oauthbearer.ts";
import { hostWithHeldLookups } from "../../../../support/held-lookups.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import type { JwtConfig } from "../../../../../src/server/config/sasl.ts";
import { bearerMessage, SECRET, TokenIssuer } from "../../../../support/sasl/credentials.ts";
import { until } from "../../../../support/until.ts";
import { RecordingLogger } from "../../support/recording-logger.ts";

const REFRESH_MS = 60_000;
const oldKey = new TokenIssuer("old");
const newKey = new TokenIssuer("new");

async function setUp() {
  const endpoint = { status: 200, body: oldKey.jwks, stalls: false, requestCount: 0 };
  const server = createServer((_request, response) => {
    endpoint.requestCount += 1;
    response.writeHead(endpoint.status, { connection: "close", location: "/" });
    if (endpoint.stalls) response.write(endpoint.body);
    else response.end(endpoint.body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const url = new URL(
    `http://127.0.0.1:${(server.address() as AddressInfo).port}/keys?key=${SECRET}`,
  );
  const clock = new ManualClock();
  const logger = new RecordingLogger();
  const opened: Jwks[] = [];
  const open = async (maxRetryBackoffMs = 0, rules: Partial<JwtConfig> = {}) => {
    const config = { url, refreshMs: REFRESH_MS, retryBackoffMs: 100, maxRetryBackoffMs };
    const jwks = await Jwks.open({ clock, logger }, config);
    opened.push(jwks);
    const jwt = { audiences: [], issuer: null, subjectClaim: "client", clockSkewSeconds: 0 };
    const exchange = oauthBearerMechanism(
      { ...jwt, allowsUnverifiedAudience: false, ...rules },
      { clock, keyFor: jwks.keyFor },
    );
    return async (issuer: TokenIssuer, aud?: string) => {
      const step = await exchange(bearerMessage(issuer.token({ client: "app", aud })));
      return step.kind === "success" && step.user === "app";
    };
  };
  return { endpoint, clock, logger, open, opened, url };
}

test("an unknown key causes a reload, at a limited rate", async () => {
  const { endpoint, clock, open } = await setUp();
  const accepts = await open();
  expect(await Promise.all([accepts(newKey), accepts(newKey)])).toEqual([false, false]);
  endpoint.body = newKey.jwks;
  expect(await accepts(newKey)).toBe(false);
  expect(endpoint.requestCount).toBe(2);
  await clock.advance(MIN_RELOAD_INTERVAL_MS);
  expect(await accepts(newKey)).toBe(true);
});

test("keeps the keys through an outage, and then drops a withdrawn one", async () => {
  const { endpoint, clock, logger, open } = await setUp();
  const accepts = await open();
  endpoint.status = 503;
  await clock.advance(REFRESH_MS);
  await until(() => logger.lines.length > 0, "the reload has failed");
  expect(await accepts(oldKey)).toBe(true);
  Object.assign(endpoint, { status: 200, body: newKey.jwks });
  await clock.advance(REFRESH_MS);
  await until(async () => !(await accepts(oldKey)), "the old key is rejected");
});

test.each(["timed out", "shutting down"])("abandons a stalled reload: %s", async (reason) => {
  const { endpoint, clock, logger, open, opened } = await setUp();
  const accepts = await open();
  endpoint.stalls = true;
  const waiting = accepts(newKey);
  await until(() => endpoint.requestCount === 2, "the reload has started");
  expect(await accepts(oldKey)).toBe(true);
  await (reason === "timed out" ? clock.advance(5_000) : opened[0]!.close());
  expect(await waiting).toBe(false);
  expect(logger.lines[0]?.message).toContain(reason);
});

test("a lookup outlasts the attempt that has started it", async () => {
  const { clock, open, url } = await setUp();
  const { host, respond } = hostWithHeldLookups();
  url.hostname = host;
  const first = open().catch(String);
  await clock.advance(5_000);
  expect(await first).toContain("timed out");
  respond("127.0.0.1");
  expect(await (await open())(oldKey)).toBe(true);
});

test("stops reading an endless response", async () => {
  const { endpoint, open } = await setUp();
  Object.assign(endpoint, { stalls: true, body: " ".repeat(2 * 1024 * 1024) });
  await expect(open()).rejects.toThrow("larger than 1048576 bytes");
});

test("retries at startup", async () => {
  const { endpoint, clock, open } = await setUp();
  endpoint.status = 503;
  const after = vi.spyOn(clock, "after");
  const opening = open(1_000);
  await until(() => after.mock.calls.some(([ms]) => ms === 100), "the first attempt has failed");
  endpoint.status = 200;
  await clock.advance(100);
  expect(await (await opening)(oldKey)).toBe(true);
});

test.each([
  [{ status: 302 }, "HTTP status 302"],
  [{ body: SECRET }, "it is not JSON"],
  [{ body: "{}" }, "malformed"],
])("the response %j stops the startup", async (response, reason) => {
  const { endpoint, open } = await setUp();
  Object.assign(endpoint, response);
  const error = String(await open().catch((thrown: unknown) => thrown));
  expect(error).toMatch(new RegExp(`^ConfigError: .*/keys .*${reason}`));
  expect(error).not.toContain(SECRET);
});

test("rejects a token with an audience if none is expected", async () => {
  const accepts = await (await setUp()).open();
  expect(await accepts(oldKey, "another-service")).toBe(false);
});

test("allow.unverified.audience accepts any audience, unless one is expected", async () => {
  const { open } = await setUp();
  const lax = await open(0, { allowsUnverifiedAudience: true });
  expect([await lax(oldKey, "another-service"), await lax(oldKey)]).toEqual([true, true]);
  const strict = await open(0, { allowsUnverifiedAudience: true, audiences: ["kafka"] });
  expect(await strict(oldKey, "another-service")).toBe(false);
});

import { afterEach, expect, test, vi } from "vitest";
import { userPrincipal } from "../../../src/server/security/principal.ts";
import { SaslSession } from "../../../src/server/security/sasl/session.ts";
import { fuzzAuthentication } from "./authentication.ts";
import { Tally } from "./tally.ts";

async function fuzz(count: number): Promise<Tally> {
  const tally = new Tally();
  await fuzzAuthentication(tally, { seed: "short", start: 0, count });
  return tally;
}

afterEach(() => void vi.restoreAllMocks());

test("the authentication state machine follows its model", async () => {
  const { violations, outcomes } = await fuzz(1000);
  expect(violations.slice(0, 3)).toEqual([]);
  for (const step of [
    "renewal OAUTHBEARER: NONE",
    "renewal SCRAM-SHA-512: NONE",
    "other user: SASL_AUTHENTICATION_FAILED",
    "mutated token: closed",
    "produce: served",
  ]) {
    expect([...outcomes.keys()]).toContain(step);
  }
});

const session = SaslSession.prototype;

test.each([
  ["admits every request", () => vi.spyOn(session, "admit").mockReturnValue(true)],
  [
    "counts as authenticated after ApiVersions",
    () => vi.spyOn(session, "isAuthenticated", "get").mockReturnValue(true),
  ],
  [
    "has the wrong principal",
    () => vi.spyOn(session, "principal", "get").mockReturnValue(userPrincipal("alice")),
  ],
])("the fuzzer finds a session that %s", async (_bug, plant) => {
  plant();
  expect((await fuzz(300)).violations).not.toEqual([]);
});

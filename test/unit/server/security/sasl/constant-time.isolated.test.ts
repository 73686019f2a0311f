import type * as Crypto from "node:crypto";
import { timingSafeEqual } from "node:crypto";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { passwordOf } from "../../../../support/sasl/credentials.ts";
import { saslWorld } from "../../../../support/sasl/world.ts";

// Durations cannot be tested reliably. These tests show instead that every attempt takes the same
// path, and that only Node's constant-time comparison decides it.
vi.mock("node:crypto", async (importOriginal) => {
  const crypto = await importOriginal<typeof Crypto>();
  return { ...crypto, timingSafeEqual: vi.fn<typeof timingSafeEqual>(crypto.timingSafeEqual) };
});

const compare = vi.mocked(timingSafeEqual);

beforeEach(() => void compare.mockReset());

describe("CVE-2021-38153", () => {
  test.each([
    ["the right password", "alice", passwordOf("alice")],
    ["a prefix of it", "alice", "a"],
    ["a long password", "alice", "x".repeat(1000)],
    ["an unknown user", "eve", "x"],
  ])("PLAIN compares 32 bytes once for %s", async (_name, user, password) => {
    await (await saslWorld()).connect().plain(user, password);
    expect(compare.mock.calls.flat().map(({ byteLength }) => byteLength)).toEqual([32, 32]);
  });

  test("no other comparison rejects a wrong password", async () => {
    const { connect } = await saslWorld();
    compare.mockReturnValue(true);
    expect(await connect().plain("alice", "x")).toBe("NONE");
    expect(await connect().scram("SCRAM-SHA-256", "alice", { password: "x" })).toBe("NONE");
  });
});

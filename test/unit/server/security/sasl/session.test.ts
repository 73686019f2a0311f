import { describe, expect, test } from "vitest";
import { int32 } from "../../../../model/fuzz/mutate.ts";
import {
  bearerMessage,
  plainMessage,
  scramFinal,
  scramFirst,
} from "../../../../support/sasl/credentials.ts";
import { ISSUER, MAX_SESSION_MS, saslWorld } from "../../../../support/sasl/world.ts";

const SCRAM = "SCRAM-SHA-512";

describe("before authentication", () => {
  test("CVE-2022-34917: the size prefix of a frame above 64 KiB closes the connection", async () => {
    const peer = (await saslWorld()).connect();
    await peer.apiVersions();
    expect(await peer.send(int32(64 * 1024 + 1))).toBeNull();
  });

  test("CVE-2022-34917: small frames cannot add up to more than 64 KiB", async () => {
    const { connect, listeners } = await saslWorld({ failureDelayMs: 100 });
    const peer = connect();
    void peer.handshake("GSSAPI");
    const held = Array.from({ length: 100 }, () => {
      void peer.token(Buffer.alloc(4000));
      return listeners.budget.usedBytes;
    });
    expect(Math.max(...held)).toBeGreaterThan(32 * 1024);
    expect(Math.max(...held)).toBeLessThanOrEqual(64 * 1024);
  });

  test("a connection lives for 10 s, however active it is", async () => {
    const { connect, clock, stats } = await saslWorld();
    const silent = connect();
    const active = connect();
    const authenticated = connect();
    await clock.advance(9_999);
    expect([await active.apiVersions(), await active.handshake("PLAIN")]).toEqual(["NONE", "NONE"]);
    await authenticated.plain("alice");
    await clock.advance(1);
    expect([silent.isClosed, active.isClosed, authenticated.isClosed]).toEqual([true, true, false]);
    expect(stats.authentication).toEqual({ successful: 1, failed: 2 });
  });

  test("a client may pause between requests whose size prefixes arrive separately", async () => {
    const { connect, clock } = await saslWorld();
    const client = connect((bytes) => [bytes.subarray(0, 4), bytes.subarray(4)]);
    await clock.advance(1_000);
    expect(await client.apiVersions()).toBe("NONE");
    await clock.advance(1_000);
    expect(await client.plain("alice")).toBe("NONE");
  });

  test("a connection is evicted at max.connections, although it has sent ApiVersions", async () => {
    const { connect } = await saslWorld({ maxConnections: 2 });
    const authenticated = connect();
    const anonymous = connect();
    await authenticated.plain("alice");
    await anonymous.apiVersions();
    expect(await connect().plain("bob")).toBe("NONE");
    expect([authenticated.isClosed, anonymous.isClosed]).toEqual([false, true]);
  });

  test("a failure is reported after the delay, and nothing pipelined behind it runs", async () => {
    const { connect, clock, served } = await saslWorld({ failureDelayMs: 100 });
    const peer = connect();
    await peer.handshake("PLAIN");
    const outcomes: string[] = [];
    const sent = [
      peer.token(plainMessage("bob", "x")),
      peer.token(plainMessage("bob")),
      peer.produce(),
    ];
    for (const each of sent) void each.then((outcome) => outcomes.push(outcome));
    await clock.advance(99);
    expect(outcomes).toEqual([]);
    await clock.advance(1);
    expect(outcomes).toEqual([expect.stringContaining("Invalid username"), "closed", "closed"]);
    expect(served).toEqual([]);
    expect(clock.pendingCount).toBe(0);
  });

  test("a Produce request cannot overlap a raw token that looks like one", async () => {
    const { connect, served } = await saslWorld();
    const peer = connect();
    await peer.handshake("PLAIN", 0);
    expect(await Promise.all([peer.token("\0\0x"), peer.produce()])).toEqual(["closed", "closed"]);
    expect(served).toEqual([]);
  });

  test("a SCRAM exchange cannot be replayed, or finished after the user's deletion", async () => {
    const { connect, scramUsers } = await saslWorld();
    const victim = connect();
    const attacker = connect();
    for (const peer of [victim, attacker]) await peer.begin(SCRAM, scramFirst("bob"));
    const final = scramFinal(SCRAM, "bob", victim.challenge);
    expect(await attacker.token(final)).toContain("invalid credentials");
    scramUsers.delete("bob");
    expect(await victim.token(final)).toContain("invalid credentials");
  });

  test("an empty SCRAM proof is rejected", async () => {
    const peer = (await saslWorld()).connect();
    await peer.begin(SCRAM, scramFirst("bob"));
    const final = scramFinal(SCRAM, "bob", peer.challenge).replace(/,p=.*/, ",p=");
    expect(await peer.token(final)).toContain("invalid credentials");
  });

  test("a delegation token gets an error that says so", async () => {
    const peer = (await saslWorld()).connect();
    const outcome = await peer.begin(SCRAM, `${scramFirst("bob")},tokenauth=true`);
    expect(outcome).toContain("delegation tokens are not supported");
  });
});

describe("a session", () => {
  test("starts from a token of 32 KiB, and then accepts large requests", async () => {
    const { connect, served } = await saslWorld();
    const peer = connect();
    await peer.begin("OAUTHBEARER", bearerMessage(ISSUER.token({ groups: "x".repeat(24 * 1024) })));
    const topics = Array.from({ length: 1000 }, () => ({ name: "t".repeat(200) }));
    await peer.probe(topics);
    expect(served).toEqual(["alice"]);
  });

  test("expires unless the client re-authenticates, which it may do late", async () => {
    const { connect, clock, stats } = await saslWorld();
    const renewing = connect();
    const lapsing = connect();
    for (const peer of [renewing, lapsing]) await peer.plain("alice");
    await clock.advance(MAX_SESSION_MS - 1);
    expect(await lapsing.probe()).toBe("served");
    await clock.advance(1);
    await renewing.plain("alice");
    expect([await renewing.probe(), await lapsing.probe()]).toEqual(["served", "closed"]);
    expect(stats).toMatchObject({ reauthentication: { successful: 1, failed: 0 }, expired: 1 });
  });

  test("ends with its token", async () => {
    const { connect, clock } = await saslWorld();
    const peer = connect();
    await peer.begin(
      "OAUTHBEARER",
      bearerMessage(ISSUER.token({ exp: clock.wallMs() / 1000 + 5 })),
    );
    expect(peer.sessionLifetimeMs).toBe(5_000);
    await clock.advance(5_000);
    expect(await peer.probe()).toBe("closed");
  });

  test("can be expired by user", async () => {
    const { connect, listeners } = await saslWorld();
    const alice = connect();
    const bob = connect();
    const anonymous = connect();
    await Promise.all([alice.plain("alice"), bob.plain("bob")]);
    expect(listeners.expireSessions(({ name }) => name !== "bob")).toBe(1);
    expect([await alice.probe(), await bob.probe()]).toEqual(["closed", "served"]);
    expect(await anonymous.plain("alice")).toBe("NONE");
  });
});

import { createHmac } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { beforeAll, describe, expect, test } from "vitest";
import { APIS } from "../../../src/protocol/apis.ts";
import { until } from "../until.ts";
import {
  bearerMessage,
  CLIENT_NONCE,
  passwordOf,
  PLAIN_JAAS_CONFIG,
  plainMessage,
  SALT,
  saltedPasswordOf,
  TokenIssuer,
  USERS,
} from "./credentials.ts";
import { outcomeOf, SaslPeer } from "./peer.ts";

// The SASL behavior that Holdfast shares with Apache Kafka, down to the error messages. The unit
// tests run it against Holdfast, and the compat tests against Kafka with the same config.

const issuer = new TokenIssuer();
const attacker = new TokenIssuer();
const SHA_256 = "SCRAM-SHA-256";
const SHA_512 = "SCRAM-SHA-512";
const SESSION_MS = 3_600_000;

/** Returns the config of a SASL_PLAINTEXT listener, and writes its JWKS to `folder`. */
export async function conformanceConfig(folder: string) {
  const jwks = join(folder, "jwks.json");
  await writeFile(jwks, issuer.jwks);
  const prefix = "listener.name.sasl_plaintext";
  const classes = "org.apache.kafka.common.security";
  return {
    "sasl.enabled.mechanisms": `PLAIN,${SHA_256},${SHA_512},OAUTHBEARER`,
    "connection.failed.authentication.delay.ms": 0,
    "sasl.oauthbearer.jwks.endpoint.url": pathToFileURL(jwks).href,
    "sasl.oauthbearer.expected.issuer": "issuer",
    [`${prefix}.sasl.oauthbearer.expected.audience`]: "other,kafka",
    [`${prefix}.plain.connections.max.reauth.ms`]: SESSION_MS,
    [`${prefix}.plain.sasl.jaas.config`]: PLAIN_JAAS_CONFIG,
    [`${prefix}.scram-sha-256.sasl.jaas.config`]: `${classes}.scram.ScramLoginModule required;`,
    [`${prefix}.scram-sha-512.sasl.jaas.config`]: `${classes}.scram.ScramLoginModule required;`,
    [`${prefix}.oauthbearer.sasl.jaas.config`]: `${classes}.oauthbearer.OAuthBearerLoginModule required;`,
    [`${prefix}.oauthbearer.sasl.server.callback.handler.class`]: `${classes}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
  };
}

const FAILED = "SASL_AUTHENTICATION_FAILED: ";
const WRONG_PASSWORD = `${FAILED}Authentication failed: Invalid username or password`;
const OTHER_ID = `${FAILED}Authentication failed: Client requested an authorization id that is different from username`;
const invalid = (mechanism: string): string =>
  `${FAILED}Authentication failed during authentication due to invalid credentials with SASL mechanism ${mechanism}`;

type Run = (peer: SaslPeer) => Promise<string>;
/** An exchange, and the outcome of its last message. */
type Case = readonly [name: string, run: Run, outcome: string];

const asAlice =
  (run: Run): Run =>
  (peer) =>
    peer.plain("alice").then(() => run(peer));
const bearer =
  (token: string, version = 1): Run =>
  (peer) =>
    peer.begin("OAUTHBEARER", bearerMessage(token), version);

const SERVED: readonly Case[] = [
  ...[0, 1].flatMap((version): Case[] => [
    [
      `PLAIN with handshake v${version}`,
      (peer) => peer.begin("PLAIN", plainMessage("bob"), version),
      "NONE",
    ],
    [
      `${SHA_256} with handshake v${version}`,
      (peer) => peer.scram(SHA_256, "bob", {}, version),
      "NONE",
    ],
    [
      `${SHA_512} with handshake v${version}`,
      (peer) => peer.scram(SHA_512, "bob", {}, version),
      "NONE",
    ],
    [`OAUTHBEARER with handshake v${version}`, bearer(issuer.token(), version), "NONE"],
  ]),
  [
    "PLAIN with the user's own authorization id",
    (peer) => peer.begin("PLAIN", `bob${plainMessage("bob")}`),
    "NONE",
  ],
  ["a re-authentication", asAlice((peer) => peer.plain("alice")), "NONE"],
  [
    "a handshake in a session that does not expire",
    (peer) => peer.scram(SHA_256, "bob").then(() => peer.handshake(SHA_256)),
    "ILLEGAL_SASL_STATE",
  ],
  [
    "a surplus token",
    asAlice((peer) => peer.token(plainMessage("bob"))),
    "ILLEGAL_SASL_STATE: SaslAuthenticate request received after successful authentication",
  ],
];

const CLOSED: readonly Case[] = [
  ["only ApiVersions", (peer) => peer.apiVersions(), "NONE"],
  ["a token without a handshake", (peer) => peer.token(plainMessage("bob")), "closed"],
  ["a Kerberos handshake", (peer) => peer.handshake("GSSAPI"), "UNSUPPORTED_SASL_MECHANISM"],
  [
    "two handshakes",
    (peer) => peer.handshake("PLAIN").then(() => peer.handshake("PLAIN")),
    "ILLEGAL_SASL_STATE",
  ],
  ["a wrong PLAIN password", (peer) => peer.plain("alice", passwordOf("bob")), WRONG_PASSWORD],
  ["an unknown PLAIN user", (peer) => peer.plain(passwordOf("bob")), WRONG_PASSWORD],
  [
    "an empty user name",
    (peer) => peer.plain(""),
    `${FAILED}Authentication failed: username not specified`,
  ],
  [
    "an empty password",
    (peer) => peer.plain("eve", ""),
    `${FAILED}Authentication failed: password not specified`,
  ],
  [
    "a malformed PLAIN message",
    (peer) => peer.plain("a\0b\0c"),
    `${FAILED}Invalid SASL/PLAIN response: expected 3 tokens, got 4`,
  ],
  [
    "a wrong password with handshake v0",
    (peer) => peer.begin("PLAIN", plainMessage("bob", "x"), 0),
    "closed",
  ],
  [
    "a wrong SCRAM password",
    (peer) => peer.scram(SHA_512, "bob", { password: "x" }),
    invalid(SHA_512),
  ],
  ["an unknown SCRAM user", (peer) => peer.scram(SHA_256, "eve"), invalid(SHA_256)],
  [
    "a malformed SCRAM message",
    (peer) => peer.begin(SHA_256, plainMessage("bob")),
    invalid(SHA_256),
  ],
  [
    "a malformed OAUTHBEARER message",
    (peer) => peer.begin("OAUTHBEARER", issuer.token()),
    invalid("OAUTHBEARER"),
  ],
  [
    "CVE-2024-56128: a valid proof for another nonce",
    (peer) => peer.scram(SHA_256, "bob", { nonce: () => "other" }),
    invalid(SHA_256),
  ],
  [
    "CVE-2024-56128: the repeated nonce of librdkafka before 2.6.1",
    (peer) => peer.scram(SHA_256, "bob", { nonce: (nonce) => CLIENT_NONCE + nonce }),
    invalid(SHA_256),
  ],
  [
    "CVE-2017-12610: PLAIN on behalf of another user",
    (peer) => peer.begin("PLAIN", `alice${plainMessage("bob")}`),
    OTHER_ID,
  ],
  [
    "CVE-2017-12610: SCRAM on behalf of another user",
    (peer) => peer.begin(SHA_256, "n,a=alice,n=bob,r=x"),
    OTHER_ID,
  ],
  [
    "CVE-2017-12610: OAUTHBEARER on behalf of another user",
    (peer) => peer.begin("OAUTHBEARER", bearerMessage(issuer.token(), "n,a=bob,")),
    `${FAILED}Authentication failed: Client requested an authorization id (bob) that is different from the token's principal name (alice)`,
  ],
  [
    "a re-authentication as another user",
    asAlice((peer) => peer.plain("bob")),
    `${FAILED}Cannot change principals during re-authentication from User.alice: User.bob`,
  ],
  [
    "a re-authentication with a wrong password",
    asAlice((peer) => peer.plain("alice", "x")),
    WRONG_PASSWORD,
  ],
  [
    "a re-authentication with another mechanism",
    asAlice((peer) => peer.handshake(SHA_256)),
    "NONE",
  ],
];

const INVALID_TOKENS = {
  "alg none": issuer.token({}, { alg: "none" }, () => Buffer.alloc(0)),
  "its signature removed": issuer.token({}, {}, () => Buffer.alloc(0)),
  "the signature of another token": issuer
    .token({ sub: "bob" })
    .replace(/[^.]+$/, issuer.token().split(".")[2]!),
  "HS256 and the public key as its secret": issuer.token({}, { alg: "HS256" }, (signed) =>
    createHmac("sha256", issuer.publicPem).update(signed).digest(),
  ),
  "the attacker's key embedded as jwk": attacker.token({}, { jwk: attacker.jwk }),
  "an unknown key": attacker.token({}, { kid: "other" }),
  "an expiry in the past": issuer.token({ exp: 2 }),
  "a start in the future": issuer.token({ nbf: 3.9e9 }),
  "no expiry": issuer.token({ exp: undefined }),
  "no issue time": issuer.token({ iat: undefined }),
  "another issuer": issuer.token({ iss: "x" }),
  "another audience": issuer.token({ aud: "x" }),
  "no audience": issuer.token({ aud: undefined }),
  "no subject": issuer.token({ sub: undefined }),
};

/** Defines the tests for the listener on `port`, which has the `conformanceConfig`. */
export function saslConformance(port: () => number): void {
  const connected = <T>(use: (peer: SaslPeer) => Promise<T>) => SaslPeer.over(port(), use);
  const withProbe = (run: Run) => connected(async (peer) => [await run(peer), await peer.probe()]);

  beforeAll(async () => {
    for (const mechanism of [1, 2]) {
      await connected((peer) =>
        alter(
          peer,
          USERS.map((user) => upsertion(user, mechanism)),
        ),
      );
    }
    const isKnown = async () => (await connected((peer) => peer.scram(SHA_512, "bob"))) === "NONE";
    await until(isKnown, "the broker knows the SCRAM users");
  });

  test.each(SERVED)("serves requests after %s", async (_name, run, outcome) => {
    expect(await withProbe(run)).toEqual([outcome, "served"]);
  });

  test.each(CLOSED)("closes the connection after %s", async (_name, run, outcome) => {
    expect(await withProbe(run)).toEqual([outcome, "closed"]);
  });

  test.each(Object.entries(INVALID_TOKENS))("rejects a JWT with %s", async (_name, token) => {
    const run: Run = (peer) => bearer(token)(peer).then(() => peer.token("\u0001"));
    expect(await withProbe(run)).toEqual([`${FAILED}{"status":"invalid_token"}`, "closed"]);
  });

  test("reports the session lifetime of each mechanism", async () => {
    const lifetime = (run: Run) =>
      connected((peer) => run(peer).then(() => peer.sessionLifetimeMs));
    expect(await lifetime((peer) => peer.plain("bob"))).toBe(SESSION_MS);
    expect(await lifetime((peer) => peer.scram(SHA_256, "bob"))).toBe(0);
    expect(await lifetime(bearer(issuer.token()))).toBeGreaterThan(SESSION_MS);
  });

  describe("SCRAM credentials", () => {
    test("are altered or rejected user by user", async () => {
      const upsertions = [
        ...["new", "", "twice"].map((user) => upsertion(user, 1)),
        upsertion("twice", 2),
        upsertion("md5", 3),
        { ...upsertion("few", 1), iterations: 4095 },
        { ...upsertion("many", 1), iterations: 16_385 },
      ];
      expect(await connected((peer) => alter(peer, upsertions, ["eve"]))).toEqual({
        new: "NONE",
        "": "UNACCEPTABLE_CREDENTIAL: Username must not be empty",
        twice: "DUPLICATE_RESOURCE: A user credential cannot be altered twice in the same request",
        md5: "UNSUPPORTED_SASL_MECHANISM: Unknown SCRAM mechanism",
        few: "UNACCEPTABLE_CREDENTIAL: Too few iterations",
        many: "UNACCEPTABLE_CREDENTIAL: Too many iterations",
        eve: "RESOURCE_NOT_FOUND: Attempt to delete a user credential that does not exist",
      });
      expect(await connected((peer) => alter(peer, [], ["new"]))).toEqual({ new: "NONE" });
    });

    test("are described user by user", async () => {
      const users = ["alice", "bob", "bob", "eve"].map((name) => ({ name }));
      const response = await connected(async (peer) => {
        await peer.plain("alice");
        return peer.call(APIS.describeUserScramCredentials, 0, { users });
      });
      expect(response!.results.map(outcomeOf).sort()).toEqual([
        "DUPLICATE_RESOURCE: Cannot describe SCRAM credentials for the same user twice in a single request: bob",
        "NONE",
        "RESOURCE_NOT_FOUND: Attempt to describe a user credential that does not exist: eve",
      ]);
      expect(new Set(response!.results.flatMap(({ credentialInfos }) => credentialInfos))).toEqual(
        new Set([1, 2].map((mechanism) => ({ mechanism, iterations: 4096 }))),
      );
    });
  });
}

function upsertion(name: string, mechanism: number) {
  const saltedPassword = saltedPasswordOf(mechanism === 1 ? SHA_256 : SHA_512, passwordOf(name));
  return { name, mechanism, iterations: 4096, salt: SALT, saltedPassword };
}

async function alter(
  peer: SaslPeer,
  upsertions: ReturnType<typeof upsertion>[],
  deleted: readonly string[] = [],
) {
  await peer.plain("alice");
  const deletions = deleted.map((name) => ({ name, mechanism: 1 }));
  const response = await peer.call(APIS.alterUserScramCredentials, 0, { upsertions, deletions });
  return Object.fromEntries(response!.results.map((result) => [result.user, outcomeOf(result)]));
}

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { clientConfigOf } from "../../../src/kit/control/api/client-config.ts";
import { fetchToken } from "../../../src/client/oauth-client.ts";
import {
  createAuthority,
  issueCertificate,
} from "../../../src/kit/targets/security/certificates.ts";
import { createSigningKey, signToken } from "../../../src/kit/targets/security/tokens.ts";
import {
  type Cluster,
  type SecurityOptions,
  startCluster,
  type UserCredentials,
} from "../../../src/index.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import type { Feature } from "../../support/compatibility/clients.ts";
import { verified } from "../../support/compatibility/verified.ts";
import { readMetrics } from "../../support/metrics.ts";
import { until } from "../../support/until.ts";
import { type ConfigSource, type SecuredClient, startClients } from "./clients.ts";

// The clients kafkajs, librdkafka, java and franz-go share one three-node cluster per security mode.

/** It needs escaping in JAAS, in properties files and in HTTP Basic authentication. */
const users = { shop: 'p\\a"s s:w,o=r+d;%41é' };

const MODES: readonly (readonly [string, SecurityOptions, Feature])[] = [
  ["TLS", { tls: true }, "tls"],
  ["mutual TLS", { tls: "mutual" }, "tls"],
  ["PLAIN over TLS", { tls: true, sasl: "plain", users }, "sasl"],
  ["SCRAM-SHA-256 without TLS", { sasl: "scram-sha-256", users }, "sasl"],
  ["SCRAM-SHA-512 over TLS", { tls: true, sasl: "scram-sha-512", users }, "sasl"],
  ["OAUTHBEARER over TLS", { tls: true, sasl: "oauthbearer", users }, "sasl"],
];

let clients: SecuredClient[];
let cluster: Cluster;

beforeAll(() => void (clients = startClients()));
afterAll(() => Promise.all(clients.map(async (client) => client.exit?.())));

describe.each(MODES)("%s", (_mode, security, feature) => {
  beforeAll(async () => {
    cluster = await startCluster({
      profile: "durable",
      security,
      topics: Object.fromEntries(clients.map(({ name }) => [name, {}])),
      timeoutMs: START_TIMEOUT_MS,
    });
  });
  afterAll(() => cluster.close());

  if (security.tls !== undefined) defineCertificateTests(security);
  if (security.sasl === "oauthbearer") defineTokenTests();
  else if (security.sasl !== undefined) {
    test("the brokers reject a wrong password", async () => {
      await expectRejection(await forged({ password: "wrong" }), /Authentication failed/);
    });
  }

  test("produces and consumes through a leader kill", async () => {
    const sent: string[] = [];
    const echo = async (): Promise<void> => {
      const value = `record-${sent.length}`;
      sent.push(value);
      const consumed = await Promise.all(clients.map((client) => client.echo(value)));
      // A consumer that rejoins its group may receive a record again.
      for (const values of consumed) expect([...new Set(values)]).toEqual(sent);
    };
    for (const { name } of clients) await cluster.moveLeader(name, 0, { to: 1 });
    await Promise.all(clients.map((client) => client.open(cluster)));
    onTestFinished(async () => {
      await Promise.all(clients.map((client) => client.close()));
    });
    await echo();

    if (security.sasl !== undefined) {
      expect(await cluster.expireSessions()).toBeGreaterThanOrEqual(clients.length);
      await echo();
    }
    if (security.tls !== undefined) await cluster.rotateCertificate();
    await Promise.all([echo(), cluster.node(1).kill()]);
    await echo();

    const { ok, totals } = await cluster.audit();
    expect(ok).toBe(true);
    expect(totals.stored).toBeGreaterThanOrEqual(sent.length * clients.length);
    for (const { name } of clients) await verified(cluster, name, feature);
  });

  if (security.sasl === undefined) return;
  test("each client re-authenticates its open connections (KIP-368)", async () => {
    // Sessions are short only in this test, which closes no connection. If a connection closes just
    // as librdkafka 2.16's re-authentication timer fires, the client starts a SASL handshake without
    // a socket ("DOWN -> REAUTH" in its debug log) and does not reconnect to that broker. It does
    // the same with Apache Kafka 4.3, with or without sparse connections.
    await cluster.node(1).restart({
      config: { "connections.max.reauth.ms": 3_000 },
      timeoutMs: START_TIMEOUT_MS,
    });
    await cluster.waitUntilHealthy({ timeoutMs: START_TIMEOUT_MS });
    for (const { name } of clients) await cluster.moveLeader(name, 0, { to: 1 });

    // One client at a time, because the metric does not tell them apart.
    for (const client of clients) {
      const before = await reauthenticationCount();
      let sequence = 0;
      await client.open(cluster);
      await until(async () => {
        await client.echo(`session-${sequence++}`);
        return (await reauthenticationCount()) > before;
      }, `${client.name} has re-authenticated`);
      await client.echo("re-authenticated");
      await client.close();
    }
  });
});

function defineCertificateTests({ tls, sasl }: SecurityOptions): void {
  if (tls === "mutual") {
    test("the brokers reject a missing or untrusted client certificate", async () => {
      await Promise.all(clients.map((client) => client.probe(cluster)));
      await expectRejection(
        await forged({ identity: null }),
        /ssl|tls|closed|disconnect|reset|EOF|pipe|are down/i,
      );

      // With the name of the real authority, the clients do not withhold the certificate.
      const identity = await issueCertificate(await createAuthority(), { subject: "CN=app" });
      const { clientConfig } = await forged({ identity });
      // Node closes such a connection without a TLS alert, so Java retries until its timeout.
      const timeouts = { "default.api.timeout.ms": "3000", "request.timeout.ms": "3000" };
      await expectRejection(
        {
          clientConfig: (client) => ({
            ...clientConfig(client),
            ...(client === "java" && timeouts),
          }),
        },
        /ssl|tls|closed|disconnect|reset|EOF|pipe|are down|TimeoutException/i,
      );
    });
  } else if (sasl === undefined) {
    test.each(["untrusted", "expired", "wrong-host"] as const)(
      "the clients reject a broker's certificate that is %s",
      async (to) => {
        await cluster.rotateCertificate({ to });
        await expectRejection(cluster, /certificate|SslAuthenticationException/);
        await cluster.rotateCertificate();
        await Promise.all(clients.map((client) => client.probe(cluster)));
      },
    );
  }
}

function defineTokenTests(): void {
  const rejected = /invalid_token|unexpected data in oauth response|kafkajs.*closed/i;

  // The clients would not send a token that has expired by their own clock.
  test("the brokers reject an expired token", async () => {
    await Promise.all(cluster.nodes.map((node) => node.skewClock(2 * 3_600_000)));
    onTestFinished(async () => {
      await Promise.all(cluster.nodes.map((node) => node.skewClock(0)));
    });
    await expectRejection(cluster, rejected);
  });

  test("the brokers reject a token that is unsigned, or signed with another key", async () => {
    let token = await fetchToken({
      url: `${cluster.controlUrl}/oauth/token`,
      clientId: "shop",
      clientSecret: users.shop,
    });
    await using endpoint = createServer((_request, response) => {
      response.writeHead(200, { "content-type": "application/json", connection: "close" });
      response.end(JSON.stringify({ access_token: token }));
    }).listen(0, "127.0.0.1");
    await once(endpoint, "listening");
    const source = await forged({}, `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`);
    await Promise.all(clients.map((client) => client.probe(source)));

    // Java would not send a token whose signature is empty.
    token = `${Buffer.from('{"alg":"none"}').toString("base64url")}.${token.split(".")[1]}.AAAA`;
    await expectRejection(source, rejected);
    token = (await signToken(createSigningKey(), "shop")).access_token;
    await expectRejection(source, rejected);
  });
}

async function expectRejection(source: ConfigSource, reason: RegExp): Promise<void> {
  const outcomes = clients.map((client) => client.probe(source).then(() => "accepted", String));
  for (const outcome of await Promise.all(outcomes)) expect.soft(outcome).toMatch(reason);
}

/** Returns the client configs of the first user, with other secrets or another token endpoint. */
async function forged(
  secrets: Partial<UserCredentials>,
  controlUrl = cluster.controlUrl,
): Promise<ConfigSource> {
  const { security, credentials } = cluster;
  const info = { controlUrl, security, nodes: (await cluster.status()).nodes };
  const changed = { ca: credentials.ca, users: [{ ...credentials.users[0]!, ...secrets }] };
  return { clientConfig: (client) => clientConfigOf(info, changed, { client }) };
}

async function reauthenticationCount(): Promise<number> {
  const pages = await Promise.all(
    cluster.nodes.filter(({ state }) => state === "running").map(readMetrics),
  );
  const samples = pages.join("").matchAll(/^\w*successful_reauthentication_total\S* (\d+)$/gm);
  return [...samples].reduce((sum, [, count]) => sum + Number(count), 0);
}

import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { connect } from "node:tls";
import { inspect } from "node:util";
import kafkajs, { type KafkaConfig } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Check } from "../../../src/cli/doctor/diagnosis.ts";
import { propertiesText } from "../../../src/kit/control/api/client-config.ts";
import { Connection } from "../../../src/client/connection.ts";
import {
  type Acl,
  type Cluster,
  type ClusterNode,
  type ClusterOptions,
  connectCluster,
  startCluster,
} from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { holdfast, textWith, unwrapped } from "../../support/cli.ts";
import { portOf, START_TIMEOUT_MS } from "../../support/clusters.ts";
import { ConsoleClient, startConsole } from "../../support/console-client.ts";
import { readMetrics } from "../../support/metrics.ts";
import { TEXT_SALT } from "../../support/sasl/credentials.ts";
import { SaslPeer } from "../../support/sasl/peer.ts";

const WRITE: Acl = { user: "shop", operations: ["Write"], topic: "orders" };
/** A password that no listener uses. */
const SECRET_CONFIG = { "ssl.truststore.password": "the-config-password" };
const DENIED = /Topic authorization failed/;

const folder = mkdtempSync(join(tmpdir(), "holdfast-security-"));
afterAll(() => rmSync(folder, { recursive: true }));

describe("a cluster with TLS, SCRAM and ACLs", () => {
  let cluster: Cluster;
  const cli = (line: string) =>
    holdfast(line, { env: { HOLDFAST_CONTROL_URL: cluster.controlUrl } });

  beforeAll(async () => {
    cluster = await start({
      nodes: 3,
      topics: { orders: { partitions: 3 } },
      config: { "holdfast.log.level": "debug", ...SECRET_CONFIG },
      security: {
        tls: true,
        sasl: "scram-sha-512",
        users: { shop: "the-shop-password", guest: "the-guest-password" },
        acls: [WRITE, { user: "shop", operations: ["Describe"], topic: "ord", prefixed: true }],
      },
    });
  });
  afterAll(() => cluster.close());

  test("serves only the users that have a right, also through connectCluster", async () => {
    const connected = await connectCluster(cluster.controlUrl);
    const { brokers, ssl } = cluster.clientConfig("kafkajs");
    await send(connected.clientConfig("kafkajs"));
    // No user may read the topic, but the supervisor may.
    expect(await connected.readTopic("orders")).toMatchObject([{ value: "order" }]);
    await expect(send(connected.clientConfig("kafkajs", { user: "guest" }))).rejects.toThrow(
      DENIED,
    );
    await expect(send({ brokers, ssl: ssl! })).rejects.toThrow(/Closed connection|ECONNRESET/);
    expect(() => cluster.clientConfig("java", { user: "eve" })).toThrow(
      "the users are shop, guest",
    );
  });

  test("a revoked ACL is in force on a lagging broker, and the audit blames it", async () => {
    const producer = await producerOf(cluster.clientConfig("kafkajs"));
    const write = (label: string) =>
      Promise.all(
        [0, 1, 2].map((partition) =>
          producer
            .send({ topic: "orders", messages: [{ partition, value: `${label} ${partition}` }] })
            .then(() => "stored", String),
        ),
      );
    await cluster.degrade({
      from: "controller",
      to: ((await cluster.controller()).id % 3) + 1,
      latencyMs: 200,
    });
    expect(await write("before")).toEqual(Array(3).fill("stored"));
    await cluster.revokeAcl(WRITE);
    expect(await write("revoked")).toEqual(Array(3).fill(textWith(DENIED)));
    await expect(cluster.revokeAcl(WRITE)).rejects.toThrow(
      'no ACL "Allow User:shop Write on Topic orders"',
    );
    await cluster.grantAcl(WRITE);
    expect(await write("granted")).toEqual(Array(3).fill("stored"));
    await cluster.heal();

    const { findings } = await cluster.audit();
    expect(findings).toMatchObject(
      Array(3).fill({ kind: "abandoned", fault: { kind: "revoke-acl" } }),
    );
  });

  test("an expired session loses its connection, and those of other users do not", async () => {
    const [shop, guest] = await Promise.all(
      cluster.credentials.users.map(({ name: username, password }) =>
        Connection.open(
          { host: "127.0.0.1", port: portOf(cluster.node(1)) },
          {
            clientId: "test",
            timeoutMs: START_TIMEOUT_MS,
            security: {
              tls: { ca: cluster.credentials.ca! },
              sasl: { mechanism: "scram-sha-512", username, password },
            },
          },
        ),
      ),
    );
    expect((await cli("cluster expire-sessions --user guest")).stdout).toBe("Sessions expired: 1");
    await expect(guest!.request(APIS.apiVersions, 0, {})).rejects.toThrow("closed");
    await shop!.request(APIS.apiVersions, 0, {});
    shop!.close();
  });

  test("rotates the certificates of running, paused and killed brokers", async () => {
    const fingerprints = () =>
      Promise.all(cluster.nodes.map((node) => fingerprintOf(cluster, node).catch(String)));
    const before = await fingerprints();
    await cluster.node(2).pause();
    await cluster.node(3).kill();
    await cluster.rotateCertificate({ to: "expired" });
    await cluster.node(2).resume();
    await cluster.start();
    expect(await fingerprints()).toEqual(Array(3).fill("Error: certificate has expired"));
    await cluster.createTopic("despite-the-certificates");
    expect(await cli("cluster rotate-certificate")).toMatchObject({ code: 0 });
    expect(new Set([...before, ...(await fingerprints())]).size).toBe(6);
    await cluster.waitUntilHealthy();
  });

  test("the CLI adds and removes an ACL that denies", async () => {
    await cli("cluster grant-acl shop Write --topic * --deny");
    await expect(send(cluster.clientConfig("kafkajs"))).rejects.toThrow(DENIED);
    await cli("cluster revoke-acl shop Write --topic * --deny");
    await send(cluster.clientConfig("kafkajs"));
  });

  test("no log, status, metric, command line, ledger or report has a secret", async () => {
    const sasl = { mechanism: "plain", username: "shop", password: "the-wrong-password" } as const;
    await expect(send({ ...cluster.clientConfig("kafkajs"), sasl })).rejects.toThrow(
      "Authentication failed",
    );
    // The write that the revoked ACL has rejected was abandoned, which makes the audit inconclusive.
    const audit = await cli(`audit --report ${cluster.dataDir}/report`);
    expect(unwrapped(audit.stdout)).toContain(
      "nothing tells whether the application reported that",
    );
    expect(audit.code).toBe(4);
    const api = new ConsoleClient(cluster.controlUrl);
    const files = readdirSync(cluster.dataDir, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && entry.parentPath !== join(cluster.dataDir, "security"))
      .map(({ parentPath, name }) => join(parentPath, name))
      .concat(cluster.nodes.map(({ pid }) => `/proc/${pid}/cmdline`));
    const outputs = await Promise.all([
      // A broker may delete a temporary file at any time.
      ...files.map((path) => readFile(path, "latin1").catch(() => "")),
      ...cluster.nodes.map(readMetrics),
      fetch(`${cluster.controlUrl}/v1/info`).then((response) => response.text()),
      cluster.status(),
      cluster.requests(),
      api.call("session", {}),
      api.readAll({ topic: "orders", from: "oldest" }),
    ]);
    const text = JSON.stringify(outputs) + inspect(cluster);

    const path = join(cluster.dataDir, "security/secrets.json");
    const secrets = readFileSync(path, "utf8").match(/(?<="password":")[^"]+/g)!;
    expect(secrets).toHaveLength(3);
    expect(
      [...secrets, ...Object.values(SECRET_CONFIG), sasl.password, "PRIVATE KEY"].filter((secret) =>
        text.includes(secret),
      ),
    ).toEqual([]);
    expect(statSync(path).mode & 0o077).toBe(0);
    const report = readFileSync(join(cluster.dataDir, "report/report.html"), "utf8");
    expect(report).not.toContain(new URL(cluster.controlUrl).pathname.slice(1));
    const faults = ["Removed ACL", "sessions of user guest expired", "got an expired certificate"];
    expect(faults.filter((fault) => report.includes(fault))).toEqual(faults);
  });
});

test("a data directory keeps its security until the options change", async () => {
  const dataDir = join(folder, "data");
  const security = {
    tls: true,
    sasl: "scram-sha-256",
    users: ["shop", "former"],
    acls: [WRITE],
  } as const;
  await using first = await start({ dataDir, security });
  const [shop, former] = security.users.map((user) => first.clientConfig("kafkajs", { user }));
  await first.revokeAcl(WRITE);
  await first.close();

  await using resumed = await start({ dataDir });
  await expect(send({ ...shop, brokers: resumed.brokers })).rejects.toThrow(DENIED);
  await resumed.close();

  await using changed = await start({ dataDir, security: { ...security, users: ["shop"] } });
  await send({ ...shop, brokers: changed.brokers });
  await expect(send({ ...former, brokers: changed.brokers })).rejects.toThrow(
    "Authentication failed",
  );

  await changed.node(1).wipeDisk();
  await changed.start();
  await changed.createTopic("orders");
  await send({ ...shop, brokers: changed.brokers });
  await changed.close();

  await using plaintext = await start({ dataDir, security: {} });
  expect(plaintext.clientConfig("kafkajs")).toEqual({ brokers: plaintext.brokers });
  await send(plaintext.clientConfig("kafkajs"));
  for (const fault of [
    () => plaintext.expireSessions(),
    () => plaintext.rotateCertificate(),
    () => plaintext.grantAcl(WRITE),
  ]) {
    await expect(fault()).rejects.toMatchObject({ code: "INVALID_STATE" });
  }
});

test("mutual TLS names the user, and a broker's certificate follows its advertised host", async () => {
  await using cluster = await start({
    nodes: [{ roles: ["broker"] }, { roles: ["controller"] }],
    security: { tls: "mutual", users: ["guest", "shop"], acls: [WRITE] },
  });
  await send(cluster.clientConfig("kafkajs", { user: "shop" }));
  await expect(send(cluster.clientConfig("kafkajs"))).rejects.toThrow(DENIED);
  await expect(fingerprintOf(cluster, cluster.node(1), "kafka.test")).rejects.toThrow(
    "does not match",
  );
  await cluster.advertise({ 1: "kafka.test:9092" });
  await fingerprintOf(cluster, cluster.node(1), "kafka.test");
});

test.each(["scram-sha-512", "oauthbearer"] as const)(
  "doctor, explain and console use --command-config with %s",
  async (sasl) => {
    await using cluster = await start({
      security: { tls: "mutual", sasl, users: { app: 'right\\"é' } },
    });
    const env = { HOLDFAST_CONTROL_URL: cluster.controlUrl };
    const { stdout: properties } = await holdfast("cluster client-config java", { env });
    expect(properties).not.toContain(cluster.controlUrl);
    const path = join(folder, "client.properties");
    const target = `${cluster.bootstrapServers} --command-config ${path}`;
    const doctor = (text: string) => {
      writeFileSync(path, text);
      return holdfast(`doctor --bootstrap-server ${target}`);
    };

    expect(await doctor(properties.replace("right", "wrong"))).toMatchObject({
      code: 1,
      stdout: textWith("SASL authentication failed"),
    });
    expect(await doctor(properties.replace(/^ssl.keystore.*/gm, ""))).toMatchObject({
      code: 1,
      stdout: textWith("client certificate"),
    });
    expect(await doctor("security.protocol=SASL_SSL")).toMatchObject({
      code: 78,
      stderr: textWith("Kerberos"),
    });
    expect(await doctor(properties)).toMatchObject({
      code: 0,
      stdout: textWith("Reaches broker 1"),
    });
    expect(await holdfast(`explain orders --bootstrap-server ${target}`)).toMatchObject({
      code: 0,
    });
    const { api } = await startConsole(target);
    await api.until("topics", {}, ({ items }) => items[0]?.name === "orders");
  },
);

test("doctor reports every peer port, and the files with credentials are private", async () => {
  const dataDir = join(folder, "peer-ports");
  await using cluster = await start({
    dataDir,
    nodes: [{ roles: ["controller"] }, { roles: ["broker"] }],
    security: { sasl: "scram-sha-512" },
  });
  const path = join(folder, "peer-ports.properties");
  writeFileSync(path, propertiesText(cluster.clientConfig("java")));
  const target = `${cluster.bootstrapServers} --command-config ${path}`;
  const { stdout } = await holdfast(`doctor --json --bootstrap-server ${target}`);
  const { checks } = JSON.parse(stdout) as { checks: Check[] };
  const warnings = checks.filter(({ status }) => status === "warning");
  expect(warnings.map(({ address }) => address).sort()).toEqual(
    cluster.nodes.map(({ controllerAddress }) => controllerAddress).sort(),
  );

  await cluster.close();
  const readable = readdirSync(dataDir, { recursive: true, encoding: "utf8" }).filter((name) => {
    const stats = statSync(join(dataDir, name));
    return name.includes("/") && stats.isFile() && (stats.mode & 0o077) !== 0;
  });
  expect(readable).toEqual([]);
});

test("holdfast run hands its command the credentials, and keeps them out of the report", async () => {
  writeFileSync(
    join(folder, "security.json"),
    JSON.stringify({ users: { shop: "the-shop-password" } }),
  );
  const producer = `${process.execPath} ${resolve("test/e2e/run/sample-producer.mjs")} --count 20`;
  const options =
    "--tls --sasl plain --security security.json --topic orders --faults lost-ack --json";
  const { code, stdout, stderr } = await holdfast(`run ${options} -- ${producer}`, { folder });
  expect(code, stderr).toBe(0);
  expect(stdout).toContain('"kind":"duplicated"');
  expect(stdout + stderr).not.toContain("the-shop-password");
});

test.each<[ClusterOptions, string]>([
  [{ security: { tls: true, users: ["shop"] } }, "need clients that authenticate"],
  [{ security: { sasl: "gssapi" as never } }, "the choices are plain, scram-sha-256"],
  [{ security: { sasl: "plain", users: { "../shop": "x" } } }, "a user name must have"],
  [{ security: { sasl: "plain", acls: [WRITE] } }, 'Unknown user "shop"; the users are app'],
  [
    { security: { sasl: "plain", acls: [{ user: "app", operations: ["Read"] }] } },
    "missing resource",
  ],
  [
    { security: { sasl: "plain" }, config: { "super.users": "User:app" } },
    "sets these broker configs itself: super.users",
  ],
])("startCluster rejects %j", async (options, message) => {
  await expect(start(options)).rejects.toThrow(message);
});

function start(options: ClusterOptions): Promise<Cluster> {
  return startCluster({
    profile: "durable",
    nodes: 1,
    topics: { orders: {} },
    timeoutMs: START_TIMEOUT_MS,
    ...options,
  });
}

async function producerOf(config: KafkaConfig) {
  const options = {
    logLevel: kafkajs.logLevel.NOTHING,
    connectionTimeout: 30_000,
    retry: { retries: 2 },
  };
  const producer = new kafkajs.Kafka({ ...config, ...options }).producer();
  onTestFinished(() => producer.disconnect());
  await producer.connect();
  return producer;
}

async function send(config: KafkaConfig): Promise<void> {
  await (await producerOf(config)).send({ topic: "orders", messages: [{ value: "order" }] });
}

/** Returns the fingerprint of a broker's certificate. Rejects if a client would not accept it. */
async function fingerprintOf(
  cluster: Cluster,
  node: ClusterNode,
  servername = "localhost",
): Promise<string> {
  const socket = connect({
    host: "127.0.0.1",
    port: portOf(node),
    servername,
    ...cluster.clientConfig("kafkajs").ssl,
  });
  await once(socket, "secureConnect");
  const { fingerprint256 } = socket.getPeerCertificate();
  socket.destroy();
  return fingerprint256;
}

test("a SCRAM user has a salt that is text, as on Kafka", async () => {
  await using cluster = await start({ security: { sasl: "scram-sha-512", users: ["shop"] } });
  const salt = await SaslPeer.over(portOf(cluster.node(1)), (peer) => peer.saltOf("shop"));
  expect(salt).toMatch(TEXT_SALT);
});

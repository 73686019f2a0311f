import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { createBroker, type EmbeddedBroker } from "../../src/index.ts";
import { killProcessesIn } from "../support/child-processes.ts";
import { KafkaProcess } from "../support/kafka-process.ts";
import { KafkaTools } from "../support/kafka-tools.ts";
import { conformanceConfig, saslConformance } from "../support/sasl/conformance.ts";
import { bearerMessage, TEXT_SALT, TokenIssuer } from "../support/sasl/credentials.ts";
import { SaslPeer } from "../support/sasl/peer.ts";
import { until } from "../support/until.ts";

let folder: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "holdfast-"));
});

afterAll(async () => {
  await killProcessesIn(folder);
  await rm(folder, { recursive: true });
});

describe("Apache Kafka", () => {
  let port = 0;
  let bootstrap = "";

  beforeAll(async () => {
    const config = await conformanceConfig(folder);
    const jwks = config["sasl.oauthbearer.jwks.endpoint.url"];
    const kafka = await KafkaProcess.create({
      folder: join(folder, "kafka"),
      listeners: [{ name: "SASL_PLAINTEXT" }],
      properties: config,
      flags: [`-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${jwks}`],
    });
    port = kafka.portOf("SASL_PLAINTEXT");
    bootstrap = kafka.bootstrap;
    return () => kafka.kill9();
  });

  saslConformance(() => port);

  test("gives a user from kafka-configs a salt that is text", async () => {
    const line =
      "--alter --entity-type users --entity-name dora --add-config SCRAM-SHA-512=[password=a]";
    await new KafkaTools({ bootstrap }).result("kafka-configs", line.split(" "));
    const saltOf = () => SaslPeer.over(port, (peer) => peer.saltOf("dora"));
    await until(async () => (await saltOf()) !== "", "the broker has the credential");
    expect(await saltOf()).toMatch(TEXT_SALT);
  });
});

test("both accept a token for any audience if they may leave it unverified", async () => {
  const own = await mkdtemp(join(folder, "audience-"));
  const all = await conformanceConfig(own);
  const issuer = new TokenIssuer();
  await writeFile(join(own, "jwks.json"), issuer.jwks);
  const config = {
    ...Object.fromEntries(Object.entries(all).filter(([key]) => !key.endsWith(".audience"))),
    "sasl.oauthbearer.allow.unverified.audience": true,
  };
  const kafka = await KafkaProcess.create({
    folder: join(own, "kafka"),
    listeners: [{ name: "SASL_PLAINTEXT" }],
    properties: config,
    flags: [
      `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${all["sasl.oauthbearer.jwks.endpoint.url"]}`,
    ],
  });
  onTestFinished(() => kafka.kill9());
  await using broker = await createBroker({
    config: {
      ...config,
      listeners: "SASL_PLAINTEXT://127.0.0.1:0",
      "inter.broker.listener.name": "SASL_PLAINTEXT",
    },
  });
  const message = bearerMessage(issuer.token({ aud: "account" }));
  for (const port of [
    kafka.portOf("SASL_PLAINTEXT"),
    Number(broker.bootstrapServers.split(":")[1]),
  ]) {
    const outcome = await SaslPeer.over(port, (peer) => peer.begin("OAUTHBEARER", message));
    expect(outcome).toBe("NONE");
  }
});

describe("kafka-configs", () => {
  let broker: EmbeddedBroker;

  beforeAll(async () => {
    broker = await createBroker({
      config: {
        listeners: "SASL_PLAINTEXT://127.0.0.1:0",
        "inter.broker.listener.name": "SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "holdfast.bootstrap.scram.credentials": "SCRAM-SHA-512=[name=admin,password=admin-secret]",
      },
    });
    return () => broker.close();
  });

  async function runAs(user: string, line: string): Promise<string> {
    const file = join(folder, `${user}.properties`);
    const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${user}-secret";`;
    await writeFile(
      file,
      `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=${login}\n`,
    );
    const args = ["--command-config", file, "--entity-type", "users", ...line.split(" ")];
    const tools = new KafkaTools({ bootstrap: broker.bootstrapServers });
    const { stdout, stderr } = await tools.result("kafka-configs", args);
    return stdout + stderr;
  }

  test("the bootstrap user has a salt that is text", async () => {
    const port = Number(broker.bootstrapServers.split(":")[1]);
    expect(await SaslPeer.over(port, (peer) => peer.saltOf("admin"))).toMatch(TEXT_SALT);
  });

  test("creates, describes and deletes a SCRAM user, starting from the bootstrap user", async () => {
    const alter = "--alter --entity-name carol";
    const done = "Completed updating config for user carol.";
    const credential = "SCRAM-SHA-512=[iterations=8192,password=carol-secret]";
    expect(await runAs("admin", `${alter} --add-config ${credential}`)).toContain(done);
    const described = await runAs("carol", "--describe");
    expect(described).toContain("user-principal 'admin' are SCRAM-SHA-512=iterations=4096");
    expect(described).toContain("user-principal 'carol' are SCRAM-SHA-512=iterations=8192");
    expect(await runAs("admin", `${alter} --delete-config SCRAM-SHA-512`)).toContain(done);
    expect(await runAs("carol", "--describe")).toContain("due to invalid credentials");
  });
});

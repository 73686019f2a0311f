// The target HOST:PORT against Apache Kafka with SASL_SSL, old records and other clients.
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Kafka, type KafkaConfig, logLevel } from "kafkajs";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { jaasConfig } from "../../src/harness/control/api/client-config.ts";
import {
  createAuthority,
  issueCertificate,
} from "../../src/harness/targets/security/certificates.ts";
import { run, type RunOptions } from "../../src/index.ts";
import { contentsOf, kindsOf, SECURED_PIPELINE_WORDS } from "../e2e/run/support.ts";
import { killProcessesIn } from "../support/child-processes.ts";
import { ForeignClients } from "../support/foreign-clients.ts";
import { KafkaProcess } from "../support/kafka-process.ts";
import { propertiesFile } from "../support/properties-file.ts";

const PASSWORDS = { user_shop: "Zq7vXk2m-of-staging", user_others: "of-the-others" };

let folder: string;
let kafka: KafkaProcess;
let others: Kafka;
let foreign: ForeignClients;

const pathOf = (name: string): string => join(folder, name);
const target = (): string => `127.0.0.1:${kafka.portOf("SASL_SSL")}`;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "holdfast-"));
  const authority = await createAuthority("CN=Staging CA");
  const broker = await issueCertificate(authority, { subject: "CN=Kafka", hosts: ["127.0.0.1"] });
  await writeFile(pathOf("ca.pem"), authority.cert);
  await writeFile(pathOf("broker.pem"), broker.key + broker.cert);
  kafka = await KafkaProcess.create({
    folder: pathOf("kafka"),
    listeners: [{ name: "SASL_SSL" }],
    properties: {
      "ssl.keystore.type": "PEM",
      "ssl.keystore.location": pathOf("broker.pem"),
      "sasl.enabled.mechanisms": "PLAIN",
      "listener.name.sasl_ssl.plain.sasl.jaas.config": jaasConfig("plain", PASSWORDS),
    },
  });
  const config: KafkaConfig = {
    brokers: [target()],
    ssl: { ca: authority.cert },
    sasl: { mechanism: "plain", username: "others", password: PASSWORDS.user_others },
  };
  others = new Kafka({
    ...config,
    connectionTimeout: 30_000,
    logLevel: logLevel.NOTHING,
  });
  const admin = others.admin();
  await admin.createTopics({
    topics: ["orders", "invoices"].map((topic) => ({ topic, numPartitions: 3 })),
  });
  await admin.disconnect();
  foreign = new ForeignClients(config);
  await foreign.start();
});

afterAll(async () => {
  await foreign.stop();
  await killProcessesIn(folder);
  await rm(folder, { recursive: true });
});

function runPipeline(words: readonly string[], options: Partial<RunOptions>) {
  const commandConfig = propertiesFile({
    "security.protocol": "SASL_SSL",
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": pathOf("ca.pem"),
    "sasl.mechanism": "PLAIN",
    "sasl.jaas.config": jaasConfig("plain", { username: "shop", password: PASSWORDS.user_shop }),
  });
  return run({
    target: target(),
    commandConfig,
    command: [...SECURED_PIPELINE_WORDS, ...words],
    feed: "topic:orders",
    expect: ["topic:invoices"],
    seed: 1,
    ...options,
  });
}

test("a correct pipeline passes the default faults", async () => {
  const report = await runPipeline([], {});
  expect(report).toMatchObject({ verdict: "passed", scope: "end-to-end" });
  expect(report.run.faults).toEqual(expect.arrayContaining(["lost-ack", "application-crash"]));
});

test("a pipeline that drops records fails, and its report has no credential", async () => {
  const options = { report: pathOf("report"), recoveryTimeoutMs: 20_000 };
  const report = await runPipeline(["--drop"], options);
  expect(report.verdict).toBe("failed");
  expect(kindsOf(report)).toContain("missing");
  expect(JSON.stringify(contentsOf(pathOf("report")))).not.toContain("Zq7vXk2m");
});

test("a member of the application's group outside the run makes it inconclusive", async () => {
  const groupId = "deployed";
  const member = others.consumer({ groupId, heartbeatInterval: 300, maxWaitTimeInMs: 200 });
  onTestFinished(() => member.disconnect());
  await member.subscribe({ topic: "orders" });
  await member.run({ eachMessage: () => Promise.resolve() });
  const options = { faults: ["retriable-errors"], recoveryTimeoutMs: 10_000 };
  const report = await runPipeline(["--group", groupId], options);
  expect(report.verdict).toBe("inconclusive");
  expect(kindsOf(report)).not.toContain("missing");
  expect(JSON.stringify(report)).toContain("has members outside this run (kafkajs at 127.0.0.1)");
});

test("the other clients have seen no error, and have lost no record", async () => {
  await foreign.stop();
  expect(foreign.errors).toEqual([]);
});

import { chmod, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, inject, onTestFinished, test } from "vitest";
import {
  createAuthority,
  issueCertificate,
} from "../../../src/kit/targets/security/certificates.ts";
import { kafkaClientWith, readTopic } from "../../support/kafkajs-log.ts";
import { freePorts } from "../../support/ports.ts";
import { outputOf } from "../../support/programs.ts";
import { retryUntilSuccess, until } from "../../support/until.ts";
import { untilServing } from "../docker/containers.ts";
import { IMAGE } from "./setup.ts";

const TOPIC = "from-the-example";

test.skipIf(inject("dockerProblem") !== "").each([
  { example: "single-node", brokerIds: [1] },
  { example: "combined", brokerIds: [1, 2, 3] },
  { example: "isolated", brokerIds: [4, 5, 6] },
  { example: "single-node-ssl", brokerIds: [1] },
  { example: "combined-ssl", brokerIds: [1, 2, 3] },
])(
  "runs Apache Kafka's $example compose example with only the image changed",
  async ({ example, brokerIds }) => {
    const count = brokerIds.length;
    const ports = await freePorts(count);
    const secrets = example.endsWith("-ssl") ? await generateSecrets() : null;
    const compose = (...args: readonly string[]) =>
      outputOf("env", [
        `IMAGE=${IMAGE}`,
        `SECRETS=${secrets?.folder ?? ""}`,
        ...ports.map((port, n) => `PORT_${n + 1}=${port}`),
        ...["docker", "compose", "-p", `kafka-${example}`],
        ...["-f", `test/e2e/deploy/kafka-${example}.yaml`, ...args],
      ]);
    try {
      // --wait returns when every container, controllers included, passes the image's health check.
      await compose("up", "--wait");
      if (secrets === null) await Promise.all(ports.map(untilServing));
      const kafka = kafkaClientWith({
        brokers: ports.map((port) => `localhost:${port}`),
        ssl: secrets?.client ?? false,
      });
      const admin = kafka.admin();
      await admin.connect();
      // A node serves once it is unfenced; the others learn of that slightly later.
      const isWhole = async () => (await admin.describeCluster()).brokers.length === count;
      await until(isWhole, "the metadata lists all brokers");
      const { clusterId, brokers } = await admin.describeCluster();
      expect(clusterId).toBe("4L6g3nShT-eMCtK--X86sw");
      expect(new Map(brokers.map(({ nodeId, port }) => [nodeId, port]))).toEqual(
        new Map(brokerIds.map((nodeId, n) => [nodeId, ports[n]])),
      );
      const topics = [{ topic: TOPIC, numPartitions: count, replicationFactor: count }];
      await retryUntilSuccess(() => admin.createTopics({ timeout: 60_000, topics }));
      await admin.disconnect();
      const producer = kafka.producer();
      await producer.connect();
      // One record per partition, so that each broker is used as a leader.
      const messages = ports.map((_, partition) => ({ partition, value: `to ${partition}` }));
      await producer.send({ topic: TOPIC, acks: -1, messages });
      await producer.disconnect();
      const values = (await readTopic(kafka, TOPIC)).map(({ value }) => value).sort();
      expect(values).toEqual(messages.map(({ value }) => value));
    } finally {
      await compose("down", "--volumes", "--timeout", "1");
    }
  },
);

/** Generates the files of the examples' `fixtures/secrets`, whose `.jks` files are PKCS12 too. */
async function generateSecrets() {
  const folder = await mkdtemp(join(tmpdir(), "holdfast-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  await chmod(folder, 0o755);
  const authority = await createAuthority();
  const broker = await issueCertificate(authority, { subject: "CN=broker", hosts: ["localhost"] });
  const writeStore = async (name: string, pem: string, ...options: string[]) => {
    const input = join(folder, "input.pem");
    const output = join(folder, name);
    await writeFile(input, pem);
    await outputOf("openssl", [
      "pkcs12",
      "-export",
      "-passout",
      "pass:secret",
      ...["-in", input, "-out", output, ...options],
    ]);
    await chmod(output, 0o644);
  };
  await writeStore("kafka01.keystore.jks", broker.key + broker.cert);
  await writeStore("kafka.truststore.jks", authority.cert, "-nokeys");
  for (const name of ["keystore", "ssl_key", "truststore"]) {
    await writeFile(join(folder, `kafka_${name}_creds`), "secret\n");
  }
  const client = await issueCertificate(authority, { subject: "CN=client" });
  return { folder, client: { ca: authority.cert, ...client } };
}

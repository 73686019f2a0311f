import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { rm, writeFile } from "node:fs/promises";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import {
  type CertificateOptions,
  createAuthority,
  issueCertificate,
} from "../../../src/kit/targets/security/certificates.ts";
import { connectTo } from "../../support/connect.ts";
import type { Config } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { BROKER_RESOURCE } from "../../../src/server/metadata/image.ts";
import { BrokerProcess, withTemporaryFolder } from "../../support/broker-process.ts";
import { kafkaClientWith, readTopic } from "../../support/kafkajs-log.ts";
import { freePorts } from "../../support/ports.ts";
import { runProgram } from "../../support/programs.ts";

const AUTHORITY = await createAuthority();
const LOCATION = "listener.name.ssl.ssl.keystore.location";
const PASSWORD = "listener.name.ssl.ssl.key.password";
const THE_BROKER = { resourceType: BROKER_RESOURCE, resourceName: "1" };

test.each([
  { protocol: "SSL", isVisible: false },
  { protocol: "PLAINTEXT", isVisible: true },
])("a capture of a $protocol port shows the records: $isVisible", ({ protocol, isVisible }) =>
  withTemporaryFolder(async (folder) => {
    const [port = 0] = await freePorts(1);
    const capture = await recordingProxy(port);
    await writeKeystore(join(folder, "keystore.pem"));
    await startBroker(folder, {
      listeners: `${protocol}://127.0.0.1:${port}`,
      "advertised.listeners": `${protocol}://${capture.address}`,
    });
    const kafka = kafkaClientWith({
      brokers: [capture.address],
      ssl: protocol === "SSL" && { ca: AUTHORITY.cert },
    });
    const value = "confidential ".repeat(50_000);
    const producer = kafka.producer();
    await producer.connect();
    await producer.send({ topic: "orders", messages: [{ value }] });
    await producer.disconnect();
    expect(await readTopic(kafka, "orders")).toMatchObject([{ value }]);
    for (const bytes of [Buffer.concat(capture.requests), Buffer.concat(capture.responses)]) {
      expect(bytes.length).toBeGreaterThan(value.length);
      expect(bytes.includes("confidential")).toBe(isVisible);
    }
  }),
);

test("reloads a keystore through dynamic configs, rejects a bad or missing one, and reveals no password", () =>
  withTemporaryFolder(async (folder) => {
    const [port = 0] = await freePorts(1);
    const config = {
      listeners: `PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:${port}`,
      [PASSWORD]: "old-secret",
    };
    const first = await writeKeystore(join(folder, "keystore.pem"));
    const broker = await startBroker(folder, config);
    const admin = await connectTo(broker.port);
    const alter = async (name: string, value: string, validateOnly = false) => {
      const resources = [{ ...THE_BROKER, configs: [{ name, value, configOperation: 0 }] }];
      const { responses } = await admin.request(APIS.incrementalAlterConfigs, 1, {
        resources,
        validateOnly,
      });
      return responses[0]!.errorMessage;
    };

    const path = join(folder, "next.pem");
    const second = await writeKeystore(path);
    expect(await alter(LOCATION, path, true)).toBeNull();
    expect(await servedSerialNumber(port)).toBe(first);
    expect(await alter(LOCATION, path)).toBeNull();
    expect(await servedSerialNumber(port)).toBe(second);

    await writeFile(path, "garbage");
    expect(await alter(LOCATION, path)).toContain("neither PKCS12 nor PEM");
    await writeKeystore(path, { subject: "CN=other" });
    expect(await alter(LOCATION, path)).toContain("ssl.allow.dn.changes");
    await writeKeystore(path, { hosts: ["other"] });
    expect(await alter(LOCATION, path)).toContain("ssl.allow.san.changes");
    expect(await alter("listener.name.ssl.ssl.client.auth", "required")).toContain("restart");
    expect(await servedSerialNumber(port)).toBe(second);

    const replacedInPlace = await writeKeystore(path);
    expect(await alter(LOCATION, path)).toBeNull();
    expect(await servedSerialNumber(port)).toBe(replacedInPlace);

    expect(await alter(PASSWORD, "new-secret")).toBeNull();
    const { results } = await admin.request(APIS.describeConfigs, 4, {
      resources: [{ ...THE_BROKER, configurationKeys: null }],
      includeSynonyms: true,
      includeDocumentation: false,
    });
    const described = new Map(results[0]!.configs.map(({ name, value }) => [name, value]));
    expect([described.get(LOCATION), described.get(PASSWORD)]).toEqual([path, null]);
    admin.close();

    await broker.stop();
    const restarted = await startBroker(folder, config);
    expect(await servedSerialNumber(port)).toBe(replacedInPlace);
    await restarted.stop();
    expect(restarted.output).toContain(PASSWORD);
    expect(JSON.stringify(results) + broker.output + restarted.output).not.toMatch(
      /(old|new)-secret/,
    );

    // The static keystore is still there, but must not take the place of the dynamic one.
    await rm(path);
    await expect(startBroker(folder, config)).rejects.toThrow("Restore the store");
  }));

test("exits with code 78 if an SSL listener has no keystore", () =>
  withTemporaryFolder(async (folder) => {
    const overrides = ["listeners=SSL://127.0.0.1:0", `log.dirs=${folder}`];
    const args = ["bin/broker", ...overrides.flatMap((each) => ["--override", each])];
    const { exitCode, stdout, stderr } = await runProgram(process.execPath, args);
    expect(exitCode).toBe(78);
    expect(stdout + stderr).toContain("listener SSL. No keystore is configured");
  }));

function startBroker(folder: string, config: Config): Promise<BrokerProcess> {
  const overrides = { "ssl.keystore.location": join(folder, "keystore.pem"), ...config };
  return BrokerProcess.start({ dataDirectory: join(folder, "data"), overrides });
}

/** Writes a PEM keystore with a new certificate, and returns its serial number. */
async function writeKeystore(path: string, options: Partial<CertificateOptions> = {}) {
  const names = { subject: "CN=broker", hosts: ["127.0.0.1"], ...options };
  const { key, cert } = await issueCertificate(AUTHORITY, names);
  await writeFile(path, key + cert);
  return new X509Certificate(cert).serialNumber;
}

async function servedSerialNumber(port: number): Promise<string> {
  const socket = connectTls({ host: "127.0.0.1", port, ca: AUTHORITY.cert });
  await once(socket, "secureConnect");
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

/** Forwards connections to `port`, and records the bytes in both directions. */
async function recordingProxy(port: number) {
  const requests: Buffer[] = [];
  const responses: Buffer[] = [];
  const server = createServer((client) => {
    const broker = connect(port, "127.0.0.1");
    client.on("data", (chunk) => requests.push(chunk)).on("error", () => broker.destroy());
    broker.on("data", (chunk) => responses.push(chunk)).on("error", () => client.destroy());
    client.pipe(broker).pipe(client);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, requests, responses };
}

import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { resolve } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { fakeJavaHome, temporaryFolder } from "../../unit/kit/targets/kafka/fixtures.ts";

const CERTIFICATES = resolve("test/support/certificates");
const CA = `${CERTIFICATES}/cluster-authority.pem`;

/** Returns the error of Kafka's download from a mirror that has no jars, and a certificate of `CA`. */
async function downloadErrorWith(variables: NodeJS.ProcessEnv): Promise<string> {
  const key = readFileSync(`${CERTIFICATES}/cluster-node.key`);
  const cert = readFileSync(`${CERTIFICATES}/cluster-node.pem`);
  const mirror = createServer({ key, cert }, (_, response) => response.writeHead(404).end());
  await once(mirror.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => mirror.close().closeAllConnections());
  const env = {
    PATH: process.env["PATH"],
    JAVA_HOME: fakeJavaHome("25"),
    HOLDFAST_CACHE_DIR: temporaryFolder(),
    HOLDFAST_MAVEN_MIRROR: `https://127.0.0.1:${(mirror.address() as AddressInfo).port}`,
    ...variables,
  };
  const script = `require("holdfast-kafka").startCluster({ target: "kafka" }).catch((error) => console.log(error.message))`;
  return (await promisify(execFile)(process.execPath, ["-e", script], { env })).stdout;
}

test("a download from a mirror with an unknown CA advises variables, and no flag of Node", async () => {
  const message = await downloadErrorWith({});
  expect(message).toMatch(/certificate\. .*NODE_EXTRA_CA_CERTS.*NODE_USE_SYSTEM_CA=1/);
  expect(message).not.toContain("--use-system-ca");
});

test("NODE_EXTRA_CA_CERTS makes the download trust that CA", async () => {
  expect(await downloadErrorWith({ NODE_EXTRA_CA_CERTS: CA })).toContain("HTTP 404");
});

// On Linux, SSL_CERT_FILE names the system's store.
test.runIf(process.platform === "linux")("so does NODE_USE_SYSTEM_CA", async () => {
  const variables = { NODE_USE_SYSTEM_CA: "1", SSL_CERT_FILE: CA };
  expect(await downloadErrorWith(variables)).toContain("HTTP 404");
});

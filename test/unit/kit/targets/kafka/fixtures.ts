import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { onTestFinished } from "vitest";
import type { KafkaDistribution } from "../../../../../src/kit/targets/kafka/distribution.ts";

/** Creates a folder that is removed when the test ends. */
export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export function writeFileIn(folder: string, name: string, text = ""): string {
  const path = join(folder, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: 0o755 });
  return path;
}

/** Returns a JAVA_HOME whose `java` reports `version`, and runs a shell script for any other arguments. */
export function fakeJavaHome(version: string, script = ""): string {
  const home = temporaryFolder();
  const report = `[ "$1" = -version ] && { echo 'openjdk version "${version}"' >&2; exit; }`;
  writeFileIn(home, "bin/java", `#!/bin/sh\n${report}\n${script}\n`);
  return home;
}

/** Returns a distribution whose Java is a shell script. */
export function fakeDistribution(script: string): KafkaDistribution {
  const java = `${fakeJavaHome("17", script)}/bin/java`;
  return { version: "4.3.1", java, classPath: [], cacheDirectory: temporaryFolder() };
}

/** Starts a Maven repository on a loopback port. */
export async function startRepository() {
  /** The response to each path: a body, a status or a redirect. Of several, each is used once, and the last one remains. */
  const responses = new Map<string, (string | number | URL)[]>();
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    requests.push(request);
    // A client sends the whole URL to a proxy.
    const queue = responses.get(request.url!.replace(/^.*\/maven2\//, "")) ?? [404];
    const next = queue.length > 1 ? queue.shift() : queue[0];
    if (typeof next === "number") response.writeHead(next).end();
    else if (next instanceof URL) response.writeHead(302, { location: next.href }).end();
    else response.end(next);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const close = (): void => server.close().closeAllConnections();
  onTestFinished(close);
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/maven2`;
  return { server, url, responses, requests, close };
}

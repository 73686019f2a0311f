import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";

// Without disableFastApiCalls(), Node 26 aborts each of these programs.

function startProvoked(...args: readonly string[]) {
  const preload = ["--allow-natives-syntax", "--require", "./test/e2e/platforms/provoke-abort.cjs"];
  const child = spawn(process.execPath, [...preload, ...args], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  return child;
}

test("a broker survives a full garbage collection inside a method of Buffer", async () => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const configs = [
    "listeners=PLAINTEXT://127.0.0.1:0",
    "holdfast.admin.address=",
    `log.dirs=${directory}`,
  ];
  const broker = startProvoked("bin/broker", ...configs.flatMap((each) => ["--override", each]));
  broker.stdout.on("data", (chunk) => {
    if (String(chunk).includes("Kafka Server started")) broker.kill("SIGTERM");
  });
  expect(await text(broker.stderr)).toBe("survived");
});

// Without a parent to talk to, each of these exits at once.
test.each([
  "bin/holdfast --version",
  "dist/bin/supervisor.js",
  "dist/bin/audit.js",
  "dist/bin/lab-worker.js",
  "dist/bin/forwarder.cjs",
  "test/sim/main.ts --help",
])("%s survives it too", async (line) => {
  const { stdout, stderr } = startProvoked(...line.split(" "));
  stdout.resume();
  expect(await text(stderr)).toContain("survived");
});

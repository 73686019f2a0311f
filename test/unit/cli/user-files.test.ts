// Each reader of a user's file names all of its problems in one error, and prints no secret.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { runCommandLine } from "../../../src/cli/common/run.ts";
import { holdfastProgram } from "../../../src/cli/program.ts";
import { readCommandLine } from "../../../src/server/process/command-line.ts";

/** Writes a file that is removed when the test ends, and returns its path. */
function fileOf(...lines: readonly string[]): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-file-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "file"), lines.join("\n"));
  return join(directory, "file");
}

/** Returns the lines that a command prints on stderr, with `FILE` for the path. */
async function errorOf(path: string, ...args: readonly string[]): Promise<string[]> {
  const spy = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => void (process.exitCode = undefined));
  try {
    await runCommandLine(holdfastProgram(), args);
    const text = spy.mock.calls.map(([chunk]) => String(chunk)).join("");
    return text.replaceAll(path, "FILE").trim().split("\n");
  } finally {
    spy.mockRestore();
  }
}

function upError(path: string, ...args: readonly string[]): Promise<string[]> {
  return errorOf(path, "cluster", "up", path, "--temporary", ...args);
}

test("cluster up names each line that it cannot take, with a remedy in flags", async () => {
  const path = fileOf(
    "node.id=1",
    "listeners=INTERNAL://localhost:19092",
    "inter.broker.listener.name=INTERNAL",
    "min.insync.replicas=2",
    "log.dirs=./a",
    "log.dirs=./b",
    "num.partitions=many",
    "config.providers=file",
    "zookeeper.connect=localhost:2181",
  );
  expect(await upError(path, "--config", "holdfast.profile=kafka")).toEqual([
    "error: Invalid broker config:",
    "node.id (FILE:1) is set by the cluster. Remove it.",
    "listeners (FILE:2) is set by the cluster. Remove it, and use --host and --base-port if needed.",
    "inter.broker.listener.name (FILE:3) is set by the cluster. Remove it.",
    "log.dirs (FILE:5) is set by the cluster. Remove it, and use --data-dir if needed.",
    "log.dirs (FILE:6) is set by the cluster. Remove it, and use --data-dir if needed.",
    expect.stringContaining("num.partitions=many (FILE:7): must be an integer"),
    expect.stringContaining("config.providers (FILE:8) is not supported"),
    "zookeeper.connect (FILE:9) no longer exists in Apache Kafka. Remove it.",
    "holdfast.profile (--config) is set by the cluster. Remove it, and use --profile if needed.",
  ]);
  expect(process.exitCode).toBe(78);
});

test("cluster up says to remove each key that Kafka has removed, and offers no other", async () => {
  const keys = ["zookeeper.session.timeout.ms", "inter.broker.protocol.version", "port"];
  expect(await upError(fileOf(...keys.map((key) => `${key}=3`), "num.partition=3"))).toEqual([
    "error: Invalid broker config:",
    ...keys.map(
      (key, at) => `${key} (FILE:${at + 1}) no longer exists in Apache Kafka. Remove it.`,
    ),
    expect.stringContaining("Similar configs: "),
  ]);
});

test("cluster up leaves unknown keys and values to Apache Kafka", async () => {
  const path = fileOf("node.id=1", "plugin.key=a", "num.partitions=x", "holdfast.log.level=info");
  expect(await upError(path, "--target", "kafka")).toEqual([
    "error: Invalid broker config:",
    "node.id (FILE:1) is set by the cluster. Remove it.",
    "Apache Kafka has no config holdfast.log.level (FILE:4). Remove it.",
  ]);
});

test("cluster up does not print the lines of a private key that lack their backslashes", async () => {
  const path = fileOf("ssl.keystore.key=-----BEGIN PRIVATE KEY-----", "hunter22", "hunter23==");
  const text = (await upError(path)).join("\n");
  expect(text).toMatch(/FILE:2 .*backslash.*\nFILE:3 /);
  expect(text).not.toContain("hunter");
});

test("run names each broker config of holdfast.yaml that it cannot take", async () => {
  const path = fileOf("command: ./app", "config: { log.dirs: a, num.partitions: 0 }");
  expect(await errorOf(path, "run", "--file", path, "--list")).toEqual([
    "error: Invalid broker config:",
    "log.dirs (config) is set by the cluster. Remove it, and use --data-dir if needed.",
    expect.stringContaining("num.partitions=0 (config): must be"),
  ]);
});

test("run names each invalid step of a plan", async () => {
  const steps = [{ scenario: 1 }, { scenario: "leader-crash" }, { fault: { kind: "kil" } }];
  const path = fileOf(JSON.stringify({ version: 1, steps }));
  expect(await errorOf(path, "run", "--plan", path, "--list", "--", "./app")).toEqual([
    expect.stringContaining("step 1: scenario"),
    expect.stringContaining("step 3: "),
  ]);
});

test.for(["--plan", "--security"])("%s does not quote a file that is not JSON", async (flag) => {
  const path = fileOf('{ "password": hunter22 }');
  const text = (await errorOf(path, "run", flag, path, "--list", "--", "./app")).join("\n");
  expect(text).toContain("not valid JSON");
  expect(text).not.toContain("hunter");
});

test("the broker names each invalid entry of its file and its environment", () => {
  const path = fileOf(
    "node.id=one",
    "listeners=SSL://:9092",
    "ssl.provider=BC",
    "log.retention.ms=overridden",
    "num.partitions=0",
  );
  const environment = { KAFKA_LOG_RETENTION_MS: "1", KAFKA_MIN_INSYNC_REPLICAS: "two" };
  expect(readCommandLine([path], environment)).toMatchObject({
    code: 78,
    text: expect.stringMatching(
      /^.*file:1.*\n.*file:3.*\n.*file:5.*\n.*KAFKA_MIN_INSYNC.*$/,
    ) as string,
  });
});

test("the broker names each malformed variable", () => {
  const environment = { KAFKA_LOG_DIRS: "a\\", KAFKA_LISTENERS: "a\nb" };
  expect(readCommandLine([], environment)).toMatchObject({
    text: expect.stringMatching(/KAFKA_LOG_DIRS.*\nKAFKA_LISTENERS/) as string,
  });
});

// What keeps a node's start short (see scripts/bundle.mjs). These tests check the causes, and measure no time.
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  chownSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { killProcessesIn, registerProcess } from "../../support/child-processes.ts";

/** A copy of the built package, which has never run. */
let installation: string;
let cache: string;

beforeEach(() => {
  installation = mkdtempSync(join(tmpdir(), "holdfast-"));
  cache = join(installation, "dist/compile-cache");
  for (const path of ["package.json", "bin", "dist/bin"]) {
    cpSync(path, join(installation, path), {
      recursive: true,
      filter: (file) => !file.endsWith(".map"),
    });
  }
  symlinkSync(resolve("node_modules"), join(installation, "node_modules"));
});

afterEach(async () => {
  await killProcessesIn(installation);
  rmSync(installation, { recursive: true });
});

/** Starts a single node, and ends it with `signal` once it has responded on its admin port. */
async function runNode(signal: NodeJS.Signals, env: NodeJS.ProcessEnv = {}): Promise<void> {
  const args = [
    "listeners=PLAINTEXT://127.0.0.1:0",
    "holdfast.admin.address=127.0.0.1:0",
    "log.dirs=data",
  ].flatMap((each) => ["--override", each]);
  const node = spawn(process.execPath, ["bin/broker", ...args], { cwd: installation, env });
  registerProcess(node, installation);
  const exited = once(node, "exit");
  for await (const line of createInterface(node.stdout)) {
    const { adminPort } = JSON.parse(line) as { adminPort?: number };
    if (adminPort === undefined) continue;
    await fetch(`http://127.0.0.1:${adminPort}/livez`, { method: "HEAD" });
    node.kill(signal);
  }
  await exited;
  expect(node.killed, "the node has started").toBe(true);
}

/** Returns the packages in a chunk of the bundle. esbuild starts the code of each file with its path. */
function packagesIn(chunk: string): string[] {
  const paths = readFileSync(new URL(chunk), "utf8").matchAll(/^\/\/ \S*node_modules\/([^/]+)/gm);
  return Array.from(paths, ([, name]) => name!);
}

test("a single node loads only the listed packages", async () => {
  // V8's coverage report lists every script that has run.
  const reports = join(installation, "coverage");
  await runNode("SIGTERM", { NODE_V8_COVERAGE: reports });
  const report = readFileSync(join(reports, readdirSync(reports)[0]!), "utf8");
  const urls = (JSON.parse(report) as { result: { url: string }[] }).result.map(({ url }) => url);
  const packages = urls.filter((url) => url.includes("/dist/bin/")).flatMap(packagesIn);
  expect([...new Set(packages)].sort()).toMatchInlineSnapshot(`
    [
      "@pinojs",
      "atomic-sleep",
      "hysnappy",
      "leven",
      "long",
      "on-exit-leak-free",
      "pino",
      "pino-std-serializers",
      "properties-file",
      "protobufjs",
      "quick-format-unescaped",
      "re2js",
      "safe-stable-stringify",
      "sonic-boom",
      "thread-stream",
    ]
  `);
  expect(urls.filter((url) => url.includes("/dist/bin/")).length).toBeLessThan(25);
  expect(urls).toContain("node:http");
  expect(urls.filter((url) => /^node:.*undici/.test(url))).toEqual([]);
});

test("no program loads fastify before an HTTP request needs it", () => {
  const names = readdirSync("dist/bin").filter((name) => name.endsWith(".js"));
  const textOf = (name: string) => readFileSync(join("dist/bin", name), "utf8");
  const fastify = names.find((name) => textOf(name).includes("node_modules/fastify/fastify.js"));
  expect(fastify).toBeDefined();
  expect(names.filter((name) => textOf(name).includes(` "./${fastify}";`))).toEqual([]);
});

test("the bundle has only zod's English locale", () => {
  const locales = readdirSync("dist/bin")
    .filter((name) => name.endsWith(".js"))
    .flatMap(
      (name) =>
        readFileSync(join("dist/bin", name), "utf8").match(/(?<=zod\/v4\/locales\/)\w+/g) ?? [],
    );
  expect(new Set(locales)).toEqual(new Set(["en"]));
});

describe("the compile cache", () => {
  test("is written by a node that ends with kill -9, and is private", async () => {
    await runNode("SIGKILL");
    const entries = readdirSync(cache, { recursive: true, withFileTypes: true });
    expect(entries.some((entry) => entry.isFile())).toBe(true);
    expect(statSync(cache).mode & 0o777).toBe(0o700);
  });

  test("is left out if its directory cannot be created", async () => {
    // Root may write to a read-only directory, but not below a file.
    writeFileSync(cache, "");
    await expect(runNode("SIGKILL")).resolves.toBeUndefined();
  });

  test.runIf(process.geteuid?.() === 0)(
    "is not written by root to another user's installation",
    async () => {
      chownSync(join(installation, "dist"), 1000, 1000);
      await runNode("SIGTERM");
      expect(existsSync(cache)).toBe(false);
    },
  );
});

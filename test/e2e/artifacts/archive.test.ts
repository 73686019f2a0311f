import { readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { installProducer, LOSSY, SAFE } from "./producer.ts";
import { artifact, type CommandOptions, UserWithoutNode } from "./user.ts";

const ARCHIVE = /(x64|arm64)\.tar\.gz$/;
const ENGINE = "my tools/hold fast";
const HOLDFAST = `${ENGINE}/bin/holdfast`;

let user: UserWithoutNode;

const holdfast = (line: string, options?: CommandOptions) =>
  user.run(HOLDFAST, line.split(" "), options);
const shell = (script: string, ...args: string[]) =>
  user.outputOf("sh", ["-ec", script, "sh", ...args]);

// Every test uses a read-only copy whose path has spaces.
beforeAll(async () => {
  user = await UserWithoutNode.create();
  await shell(
    'mkdir -p "$1"; tar -xzf "$2" --strip-components=1 -C "$1"; chmod -R a-w "$1"',
    ENGINE,
    await user.copy(artifact(ARCHIVE)),
  );
  await installProducer(user);
});
afterEach(() => user.expectNothingRunning());
afterAll(() => user.remove());

describe("the contents", () => {
  test("take at most 60 MB to download", () => {
    expect(statSync(artifact(ARCHIVE)).size).toBeLessThanOrEqual(60e6);
  });

  test("have the licenses and two executables, and neither symlinks nor source maps", () => {
    const root = join(user.home, ENGINE);
    const entries = readdirSync(root, { recursive: true, withFileTypes: true });
    expect(entries.filter((entry) => entry.isSymbolicLink())).toEqual([]);
    const files = entries
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => relative(root, join(parentPath, name)));
    expect(files.filter((file) => file.endsWith(".map"))).toEqual([]);
    const executables = files.filter((file) => (statSync(join(root, file)).mode & 0o111) !== 0);
    expect(executables.toSorted()).toEqual(["bin/holdfast", "runtime/node"]);
    expect(files).toEqual(expect.arrayContaining(["LICENSE", "THIRD-PARTY-NOTICES.txt"]));
    expect(readFileSync(join(root, "runtime/LICENSE"), "utf8")).toMatch(/^Node\.js is licensed/);
    // The wheel and the Maven engine carry the same file.
    expect(readFileSync(join(root, "THIRD-PARTY-NOTICES.txt"), "utf8")).toMatch(
      /^fastify .*\n\nMIT License$/m,
    );
  });

  // Without it, Holdfast would still work, but more slowly.
  test("have a native CRC-32C that the runtime accepts", async () => {
    const script = 'require("@node-rs/crc32").crc32c("123456789").toString(16)';
    const folder = `${ENGINE}/package`;
    expect(await user.outputOf("../runtime/node", ["-p", script], { folder })).toBe("e3069283\n");
  });
});

describe("a Python application", () => {
  test("fails if it is lossy, and fails again with the printed replay command", async () => {
    const { exitCode, stdout } = await holdfast(`run ${LOSSY}`);
    expect(stdout).toMatch(/^FAILED: \d+ accepted records? missing/m);
    expect(exitCode).toBe(3);
    const [, command = ""] = /^Replay: (.*)$/m.exec(stdout) ?? [];
    const replay = await user.run("sh", ["-c", command]);
    expect(replay.exitCode, replay.stdout + replay.stderr).toBe(3);
  });

  test("passes if it is safe", async () => {
    const { exitCode, stdout } = await holdfast(`run ${SAFE}`);
    expect(stdout).toContain("PASSED: Every accepted record arrived");
    expect(exitCode).toBe(0);
  });

  test("inherits a PATH without Node", async () => {
    const script = 'echo "PATH=$PATH"';
    const { stdout } = await user.run(HOLDFAST, ["run", "--verbose", "--", "sh", "-c", script]);
    expect(stdout).toContain(`PATH=${user.env["PATH"]}\n`);
  });

  test("is stopped, with the cluster, when Holdfast gets SIGKILL", async () => {
    const run = user.start(HOLDFAST, `run --duration unlimited ${SAFE}`.split(" "));
    await run.waitFor(/✓/);
    const others = user.processes().filter(({ pid }) => pid !== run.child.pid);
    const commands = others.map(({ command }) => command).join("\n");
    expect(commands).toContain("producer.py");
    expect(commands).toContain("supervisor.js");
    run.child.kill("SIGKILL");
    await user.expectNothingRunning();
  });
});

test("cluster up serves the console", async () => {
  const cluster = user.start(HOLDFAST, ["cluster", "up", "--temporary", "--json"]);
  const [, brokers] = await cluster.waitFor(/"bootstrapServers":"(.*?)"/);
  const server = user.start(HOLDFAST, `console --bootstrap-server ${brokers} --port 0`.split(" "));
  const [url] = await server.waitFor(/http:\/\/[^/\s]+/);
  const page = await (await fetch(url)).text();
  const [, script = "no script"] = /<script[^>]* src="(.*?)"/.exec(page) ?? [];
  const response = await fetch(new URL(script, url));
  expect(response.headers.get("content-type")).toContain("javascript");
  server.child.kill();
  cluster.child.stdin?.end();
});

describe("--target kafka", () => {
  test("names the remedy for a read-only cache", async () => {
    const env = { HOLDFAST_CACHE_DIR: join(user.home, ENGINE) };
    const { exitCode, stderr } = await holdfast(`run --target kafka ${SAFE}`, { env });
    expect(stderr).toMatch(/^error: Cannot write to the cache .* Set HOLDFAST_CACHE_DIR .*\n$/);
    expect(exitCode).toBe(1);
  });

  test("downloads Apache Kafka, and runs the application on it", async () => {
    const line = `run --target kafka ${SAFE.replace("unreplicated-tail", "lost-ack")}`;
    const { exitCode, stdout, stderr } = await holdfast(line);
    expect(stdout, stderr).toMatch(/ on Apache Kafka.*^PASSED: /ms);
    expect(exitCode).toBe(0);
  });
});

describe("the launcher", () => {
  test("works through a chain of symlinks", async () => {
    await shell('mkdir links; ln -s "../$1" links/one; ln -s "$PWD/links/one" two', HOLDFAST);
    expect(await shell("./two --version")).toMatch(/^\d+\.\d+\.\d+/);
  });

  test("says that a copy of it needs the rest of the directory", async () => {
    await shell('mkdir -p copy/bin; cp "$1" copy/bin', HOLDFAST);
    const { exitCode, stderr } = await user.run("copy/bin/holdfast", []);
    expect(stderr).toMatch(/^holdfast: .*runtime\/node is missing; .* instead of copying it\.\n$/);
    expect(exitCode).toBe(1);
  });

  const otherCpu = process.arch === "x64" ? "Darwin arm64" : "Darwin x86_64";
  test.each([
    { uname: `echo ${otherCpu}`, ldd: ":", message: /is for .* use the build for darwin-/ },
    { uname: "echo FreeBSD amd64", ldd: ":", message: /no build for FreeBSD amd64; use Linux/ },
    { uname: "echo Linux x86_64", ldd: "echo musl libc >&2", message: /needs glibc, .* musl/ },
    {
      uname: '/usr/bin/uname "$@"',
      ldd: "echo 'libatomic.so.1 => not found'",
      message: /install the package libatomic1/,
    },
    { uname: '/usr/bin/uname "$@"', ldd: ":", message: /does not start \(GLIBC_2.28 not found\)/ },
  ])("explains a runtime that does not start: $message", async ({ uname, ldd, message }) => {
    const programs = {
      "bin/uname": uname,
      "bin/ldd": ldd,
      "runtime/node": "echo GLIBC_2.28 not found >&2; exit 1",
    };
    for (const [name, script] of Object.entries(programs))
      await user.write(`other/${name}`, `#!/bin/sh\n${script}\n`, 0o755);
    await shell('cp -f "$1" other/bin', HOLDFAST);
    const env = { PATH: `${user.home}/other/bin:${user.env["PATH"]}` };
    const { exitCode, stderr } = await user.run("other/bin/holdfast", ["--version"], { env });
    expect(stderr).toMatch(/^holdfast: .*\.\n$/);
    expect(stderr).toMatch(message);
    expect(exitCode).toBe(1);
  });
});

import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { outputOf, runProgram } from "../../support/programs.ts";

/** Runs the build on a Node that `change`, a line of JavaScript, has made look like another. */
function build(change: string, ...args: string[]) {
  const preload = `data:text/javascript,${encodeURIComponent(change)}`;
  return runProgram(process.execPath, ["--import", preload, "scripts/artifacts/main.mjs", ...args]);
}

function set(name: string, value: unknown): string {
  return `Object.defineProperty(process, "${name}", { value: ${JSON.stringify(value)} });`;
}

test.each([
  ["Debian's Node", set("config", { variables: { node_shared: true } }), /\(libnode\).*nodejs.org/],
  ["Homebrew's Node", set("config", { variables: { node_shared_libuv: true } }), /\(libuv\)/],
  ["a Node without its license", set("execPath", import.meta.filename), /without its LICENSE/],
  ["another CPU", set("arch", "s390x"), /no artifacts for \w+-s390x; build on one of linux-x64/],
  [
    "musl",
    `${set("platform", "linux")} process.report.getReport = () => ({ header: {} });`,
    /no artifacts for linux-\w+-musl/,
  ],
])("rejects %s in one sentence", async (_, change, message) => {
  const { exitCode, stderr } = await build(change);
  expect(stderr).toMatch(/^artifacts: .*\.\n$/);
  expect(stderr).toMatch(message);
  expect(exitCode).toBe(1);
});

test("rejects an unknown artifact, and lists the others", async () => {
  const { exitCode, stderr } = await build("", "deb");
  expect(stderr).toMatch(/^artifacts: There is no artifact "deb"; choose from .*archive.*\n$/);
  expect(exitCode).toBe(1);
});

test("sets the owner in a tarball with the flags that older versions of bsdtar have", async () => {
  const folder = await mkdtemp(join(tmpdir(), "holdfast-bsdtar-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const tar = '#!/bin/sh\necho "bsdtar 3.5.3 - libarchive 3.5.3"\necho "$@" > "$0.arguments"\n';
  await writeFile(join(folder, "tar"), tar, { mode: 0o755 });
  const script = `
    const { buildArchive } = await import("./scripts/artifacts/archive.mjs");
    await buildArchive({ engineDirectory: "engine", outputDirectory: "." });`;
  await outputOf("env", [`PATH=${folder}`, process.execPath, "--input-type=module", "-e", script]);
  expect(await readFile(join(folder, "tar.arguments"), "utf8")).toBe(
    "-czf engine.tar.gz --uid=0 --gid=0 --numeric-owner --no-xattrs -C . engine\n",
  );
});

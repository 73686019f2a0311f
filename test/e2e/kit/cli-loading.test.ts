// What keeps a command's start short. This test checks the causes, and measures no time.
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";

test.each(["cluster info", "audit"])(
  "in a script, %s loads no other command and no progress line",
  (line) => {
    const directory = mkdtempSync(join(tmpdir(), "holdfast-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    // V8's coverage report lists every script that has run.
    const { stderr } = spawnSync(
      process.execPath,
      ["bin/holdfast", ...line.split(" "), "--data-dir", directory],
      { env: { NODE_V8_COVERAGE: directory }, encoding: "utf8" },
    );
    expect(stderr).toContain("No cluster is running");
    const report = readFileSync(join(directory, readdirSync(directory)[0]!), "utf8");
    const urls = (JSON.parse(report) as { result: { url: string }[] }).result.map(({ url }) => url);
    // esbuild starts the code of each file with its path.
    const paths = urls
      .filter((url) => url.includes("/dist/bin/"))
      .flatMap((url) => readFileSync(new URL(url), "utf8").match(/(?<=^\/\/ )\S+$/gm) ?? []);
    expect(paths).toContain("src/cli/main.ts");
    expect(paths.filter((path) => /log-update|src\/cli\/(run|doctor|lab)\//.test(path))).toEqual(
      [],
    );
    expect(urls.filter((url) => /^node:.*undici/.test(url))).toEqual([]);
  },
);

test("a detached cluster can be controlled after its installation has been removed", () => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-"));
  const cluster = (root: string, ...args: string[]) =>
    spawnSync(
      process.execPath,
      [join(root, "bin/holdfast"), "cluster", ...args, "--data-dir", join(directory, "data")],
      { encoding: "utf8" },
    );
  for (const path of ["bin", "package.json", "dist/bin"])
    cpSync(path, join(directory, path), { recursive: true });
  symlinkSync(resolve("node_modules"), join(directory, "node_modules"));
  onTestFinished(() => {
    cpSync("dist/bin", join(directory, "dist/bin"), { recursive: true });
    cluster(".", "down");
    rmSync(directory, { recursive: true });
  });
  expect(cluster(directory, "up", "--detach", "--nodes", "1", "--base-port", "0").status).toBe(0);

  rmSync(join(directory, "dist/bin"), { recursive: true });
  expect(cluster(".", "info")).toMatchObject({ status: 0, stderr: "" });
});

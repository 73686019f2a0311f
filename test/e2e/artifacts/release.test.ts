// The files that accompany the downloads: the checksums, the SBOM and the source maps.
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { Spec, Validation } from "@cyclonedx/cyclonedx-library";
import { afterAll, beforeAll, expect, inject, test } from "vitest";
import { outputOf } from "../../support/programs.ts";
import { artifact } from "./user.ts";

interface Component {
  readonly group?: string;
  readonly name: string;
  readonly version: string;
}

const read = (path: string) => readFileSync(path, "utf8");

let engine: string;

beforeAll(async () => {
  engine = mkdtempSync(join(tmpdir(), "holdfast-release-"));
  const archive = artifact(/(x64|arm64)\.tar\.gz$/);
  await outputOf("tar", ["-xzf", archive, "--strip-components=1", "-C", engine]);
});
afterAll(() => rmSync(engine, { recursive: true, force: true }));

test("SHA256SUMS has the checksum of every file that is not a checksum", () => {
  const cwd = inject("artifactsDirectory");
  const checked = execFileSync("shasum", ["--check", "SHA256SUMS"], { cwd, encoding: "utf8" });
  const expected = readdirSync(cwd, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !/^SHA256SUMS$|\.sha1$/.test(entry.name))
    .map(({ parentPath, name }) => `${relative(cwd, join(parentPath, name))}: OK`);
  expect(checked.trimEnd().split("\n").toSorted()).toEqual(expected.toSorted());
});

test("the SBOM is valid CycloneDX", async () => {
  const validator = new Validation.JsonStrictValidator(Spec.Version.v1dot6);
  expect(await validator.validate(read(artifact(/\.cdx\.json$/)))).toBeNull();
});

test("the SBOM lists exactly the archive's bundled packages, installed packages and Node", async () => {
  const notices = read(join(engine, "THIRD-PARTY-NOTICES.txt"));
  const bundled = Array.from(notices.matchAll(/^-{80}\n\n(\S+ \S+) \(/gm), ([, name]) => name);
  const installed = readdirSync(engine, { recursive: true, encoding: "utf8" })
    .filter((path) => /node_modules\/(@[^/]+\/)?[^/]+\/package\.json$/.test(path))
    .map((path) => JSON.parse(read(join(engine, path))) as Component)
    .map(({ name, version }) => `${name} ${version}`);
  const node = await outputOf(join(engine, "runtime/node"), ["-p", "process.versions.node"]);
  const { components } = JSON.parse(read(artifact(/\.cdx\.json$/))) as { components: Component[] };
  const listed = components.map(
    ({ group, name, version }) => `${group === undefined ? "" : `${group}/`}${name} ${version}`,
  );
  expect(bundled).toContainEqual(expect.stringMatching(/^fastify /));
  expect(installed).not.toContainEqual(expect.stringMatching(/^fastify /));
  const shipped = new Set([...bundled, ...installed, `node ${node.trim()}`]);
  expect(new Set(listed)).toEqual(shipped);
  expect(listed).toHaveLength(shipped.size);
});

test("the archive carries Node 26", async () => {
  expect(await outputOf(join(engine, "runtime/node"), ["--version"])).toMatch(/^v26\./);
});

test("the source maps unpack beside the bundle, and contain their sources", async () => {
  const folder = join(engine, "package");
  await outputOf("tar", ["-xzf", artifact(/source-maps/), "-C", folder]);
  const map = JSON.parse(read(join(folder, "dist/bin/broker.js.map"))) as Record<string, string[]>;
  expect(map["sourcesContent"]?.filter(Boolean)).toHaveLength(map["sources"]!.length);
});

import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { DataDirectory } from "../../../../../src/kit/targets/nodes/data-directory.ts";
import { checkHasNoForeignFiles } from "../../../../../src/kit/targets/nodes/data-files.ts";

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "data-directory-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

function createFiles(...paths: readonly string[]): void {
  for (const path of paths.map((each) => join(folder, each))) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, "");
  }
}

test("a failed start removes its own files, but not those that others created meanwhile", async () => {
  createFiles("node-2.log");
  const directory = await DataDirectory.open(folder);
  createFiles("cluster.json", "node-1/meta.properties", "node-1.log", "node-1.requests.jsonl");
  createFiles("report.xml");
  await directory.discard();
  expect(readdirSync(folder).sort()).toEqual(["node-2.log", "report.xml"]);
});

test("a failed start keeps a parallel cluster's data in a parent directory that it created", async () => {
  const directory = await DataDirectory.open(join(folder, "clusters", "a", "data"));
  createFiles("clusters/a/data/cluster.json", "clusters/b/cluster.json");
  await directory.discard();
  expect(readdirSync(join(folder, "clusters"), { recursive: true })).toEqual([
    "b",
    "b/cluster.json",
  ]);
});

test("a log directory must be formatted, or hold only what an interrupted start leaves", () => {
  createFiles("formatted/meta.properties", "formatted/orders-0/partition.metadata");
  createFiles("interrupted/.lock", "interrupted/.page-cache-1", "interrupted/meta.properties.tmp");
  createFiles("foreign/.env");
  for (const name of ["formatted", "interrupted", "missing"]) {
    expect(() => checkHasNoForeignFiles(join(folder, name))).not.toThrow();
  }
  expect(() => checkHasNoForeignFiles(join(folder, "foreign"))).toThrow('it holds ".env"');
});

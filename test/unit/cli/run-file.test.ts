import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { runCommand } from "../../../src/cli/run/command.ts";
import { mergeFlags, optionsOf } from "../../../src/cli/run/flags.ts";
import { readRunFile, runFileJsonSchema } from "../../../src/cli/run/run-file.ts";
import { configOf } from "../../../src/run/engine/config.ts";

function read(text: string) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-yaml-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "holdfast.yaml"), text);
  return readRunFile(join(directory, "holdfast.yaml"));
}

describe("holdfast.yaml", () => {
  test("gives the options that the flags would", () => {
    const text = `
      command: ./app --fast
      env: { PORT: 80 }
      topic: [in:3, out]
      expect: topic:out
      timeout: 90
      recovery-timeout: 2m
      max-evidence: 1KiB
      base-port: 0
      mutual-tls: true`;
    expect(optionsOf(read(text))).toEqual({
      command: ["/bin/sh", "-c", "./app --fast"],
      env: { PORT: "80" },
      topics: { in: { partitions: 3 }, out: {} },
      expect: ["topic:out"],
      commandTimeoutMs: 90_000,
      recoveryTimeoutMs: 120_000,
      maxEvidenceBytes: 1024,
      security: { tls: "mutual" },
    });
  });

  test.for<[string, RegExp]>([
    ["expects: topic:a", /holdfast.yaml: unknown option "expects"; did you mean "expect"\?$/],
    ["destination: topic:a", /unknown option "destination"; the options are .*expect,/],
    ["processes: { a: { command: x, redy: y } }", /processes.a: unknown option "redy"/],
    ["services: { db: database }", /services.db: unknown role "database".*dependency, driver, off/],
    ["value: {id}", /value: .*in quotes/],
    ["duration: soon", /duration: must be a time/],
    ["duration: 0s", /duration: Expected a time above 0/],
    ["guarantee: [ordered, twice]", /unknown guarantee "twice"/],
    ["guarantee: twice", /unknown guarantee "twice"/],
    ["topic: a:b", /topic: Expected NAME/],
    ["rate: 1\nrate: 2", /Cannot read .*line 2/],
  ])("rejects %j", ([text, message]) => {
    expect(() => read(text)).toThrow(message);
  });

  test("yields to the flags", () => {
    const file = read(
      "{ processes: { a: { command: x } }, seed: 1, rate: 5, config: { a: 1, b: 2 } }",
    );
    const flags = { command: ["y"], plan: "plan.json", config: { b: "3" } };
    expect(mergeFlags(file, flags)).toEqual({ ...flags, rate: 5, config: { a: 1, b: "3" } });
  });

  test("has a key for each flag", () => {
    const flags = runCommand().options.map((option) => option.name());
    const { properties }: { readonly properties?: object } = runFileJsonSchema();
    expect(
      [...Object.keys(properties!), "file", "json", "last-failed", "list", "verbose"].sort(),
    ).toEqual([...flags, "known", "command", "processes", "services", "env", "setup"].sort());
  });

  test("has an up-to-date JSON Schema (npm run generate)", () => {
    const shipped: unknown = JSON.parse(readFileSync("config/holdfast.schema.json", "utf8"));
    expect(shipped).toEqual(runFileJsonSchema());
  });

  test("is valid in the examples of the guide", () => {
    const guide = readFileSync("docs/testing/run.md", "utf8");
    const examples = Array.from(guide.matchAll(/```yaml\n(.*?)```/gs), ([, text]) => read(text!));
    const services = examples.map((flags) => configOf(optionsOf(flags)).situation.isService);
    expect(new Set(services)).toEqual(new Set([true]));
  });
});

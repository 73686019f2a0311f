import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { runCommand } from "../../../src/cli/run/command.ts";
import { revised } from "../../../src/cli/run/draft.ts";
import { mergeFlags, optionsOf } from "../../../src/cli/run/flags.ts";
import { readRunFile, runFileJsonSchema } from "../../../src/cli/run/run-file.ts";
import { configOf } from "../../../src/run/engine/config/config.ts";

function read(text: string | Buffer) {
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

  test("passes the configs of groups to the cluster", () => {
    const text = `
      command: ./app
      group:
        workers: { config: { share.auto.offset.reset: earliest } }`;
    expect(configOf(optionsOf(read(text))).spec.groups).toEqual({
      workers: { config: { "share.auto.offset.reset": "earliest" } },
    });
    expect(() => read("group: { workers: { share.auto.offset.reset: earliest } }")).toThrow(
      "share.auto.offset.reset",
    );
  });

  test.for(["1.10", "01234", "12345678901234567890", "1e3", "0x1F", "+1", "-0", ".inf", "True"])(
    "gives the application %s as it is written",
    (word) => {
      const text = `
        command: [app, &word ${word}]
        env: { A: *word, ${word}: ${word} }
        header: { A: ${word} }
        config: { a: ${word} }
        processes: { env: { command: [app, ${word}], env: { A: ${word} }, instances: 02, driver: True } }
        setup: [{ url: "http://a", header: { A: ${word} } }]
        rate: &rate 2.50
        feed: [{ url: "http://a", header: { A: *rate } }]`;
      expect(read(text)).toEqual({
        command: ["app", word],
        env: { A: word, [word]: word },
        headers: { A: word },
        config: { a: word },
        processes: {
          env: { command: ["app", word], env: { A: word }, instances: 2, driver: true },
        },
        setup: [{ url: "http://a", header: { A: word } }],
        rate: 2.5,
        feed: [{ url: "http://a", header: { A: "2.50" } }],
      });
    },
  );

  test.for(["\r", "\r\n"])("may end its lines with %j", (end) => {
    const text = "# app\ncommand: ./app\nvalue: |\n  a\n  b\n#> note\nrate: 1\n";
    const saved = text.replaceAll("\n", end);
    const options = read(text);
    expect(read(saved)).toEqual(options);
    const revision = { before: options, after: options, unfilled: [], notes: [] };
    expect(revised(saved, revision)).toBe(revised(text, revision));
    expect(() => read(`${saved}rate: 2`)).toThrow("line 8");
  });

  test.for(["!hunter22", "!hunter22!", "*hunter22", "|hunter22", '"\\Uhunter22"', '"a" hunter22'])(
    "rejects the password %s, and does not print it",
    (password) => {
      expect(() => read(`env:\n  A: ${password}\n`)).toThrow(/^(?!.*hunter).*line 2: /s);
    },
  );

  test("may have Latin-1 only in a comment", () => {
    expect(read(Buffer.from("# é\nrate: 1", "latin1"))).toEqual({ rate: 1 });
    expect(() => read(Buffer.from("# é\nenv: { A: é }", "latin1"))).toThrow(/line 2: .*UTF-8/);
  });

  test("keeps its numbers when init writes it again", () => {
    const text = "env:\n  A: 01234\n  B: 12345678901234567890\n";
    const options = read(text);
    const revision = { before: options, after: options, unfilled: [], notes: [] };
    expect(read(revised(text, revision)).env).toEqual({ A: "01234", B: "12345678901234567890" });
  });

  test.for<[string, RegExp]>([
    ["expects: topic:a", /holdfast.yaml: unknown option "expects"; did you mean "expect"\?$/],
    ["destination: topic:a", /unknown option "destination"; the options are .*expect,/],
    ["processes: { a: { command: x, redy: y } }", /processes.a: unknown option "redy"/],
    ["services: { db: database }", /services.db: unknown role "database".*dependency, driver, off/],
    ["expects: a\nfeeds: b", /did you mean "expect"\? unknown option "feeds"/],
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

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { holdfastProgram } from "../../../src/cli/program.ts";
import { draftOf } from "../../../src/cli/run/draft.ts";
import { optionsOf } from "../../../src/cli/run/flags.ts";
import { composeFilesIn } from "../../../src/cli/run/init.ts";
import { readRunFile } from "../../../src/cli/run/run-file.ts";
import { configOf } from "../../../src/harness/engine/config.ts";
import {
  inputTopicOf,
  type Observation,
  variablesNaming,
} from "../../../src/harness/engine/observation.ts";
import type { RunOptions } from "../../../src/harness/engine/options.ts";
import { fileSinksOf, isResult, stdoutSinksOf } from "../../../src/harness/engine/output-search.ts";
import { redactorOf, secretsOf } from "../../../src/harness/engine/secrets.ts";

const NOTHING: Observation = {
  fed: undefined,
  read: [],
  written: [],
  reached: [],
  lookedUp: [],
  groups: [],
  isTransactional: false,
  hasConnected: true,
  ports: [],
  servers: [],
  services: [],
  exit: undefined,
};
const PIPELINE = { fed: "in", read: ["in"], written: ["out"], reached: ["topic:out"] };
const ID = "50000000000001";
const ANSWERS: Readonly<Record<string, string>> = {
  feed: "http://localhost:8080/orders",
  value: "'{id}'",
  accepted: "file:ids",
  expect: "topic:out",
};

function draft(
  seen: Partial<Observation>,
  options: RunOptions = { command: ["./app", "{brokers}", "1"] },
) {
  const redact = redactorOf(secretsOf(options), {});
  return draftOf({ options, seen: { ...NOTHING, ...seen }, schemaFiles: ["a.avsc"], redact });
}

function directoryWith(files: Readonly<Record<string, string>>): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-init-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  return directory;
}

function read(text: string) {
  return optionsOf(readRunFile(join(directoryWith({ "holdfast.yaml": text }), "holdfast.yaml")));
}

test.for<[string, Partial<Observation>, string[]]>([
  ["a pipeline", PIPELINE, []],
  ["a router", { ...PIPELINE, written: ["a", "b"], reached: ["topic:a", "topic:b"] }, ["expect"]],
  [
    "a pipeline that rejects the input",
    { ...PIPELINE, written: ["in.DLT"], reached: [] },
    ["value", "expect"],
  ],
  [
    "a sink with a heartbeat",
    { ...PIPELINE, reached: [], servers: [{ address: "127.0.0.1:5432", variables: [] }] },
    ["value", "expect"],
  ],
  ["a pipeline whose output has no id", { ...PIPELINE, reached: [] }, ["value", "expect"]],
  ["a pipeline with a log", { ...PIPELINE, reached: ["topic:out", "file:log"] }, []],
  ["a consumer that writes a file", { ...PIPELINE, written: [], reached: ["file:out"] }, []],
  [
    "a consumer with a database and a log",
    { ...PIPELINE, written: [], reached: ["file:log"], services: ["db"] },
    ["value", "expect"],
  ],
  ["a gateway", { ports: [8080], hasConnected: false }, ["feed", "value", "expect"]],
  ["a gateway with a heartbeat", { ports: [8080], written: ["hb"] }, ["feed", "value", "expect"]],
  ["a producer", { written: ["out"] }, ["accepted"]],
  ["a group with a line break", { ...PIPELINE, groups: ["a\nreset: rm"] }, []],
])("the draft for %s is valid once it is filled in", ([, seen, keys]) => {
  const { text, unfilled } = draft(seen);
  expect(unfilled).toEqual(keys);
  const options = read(
    text.replace(/^(\w+): FILL_IN$/gm, (_, key: string) => `${key}: ${ANSWERS[key]}`),
  );
  expect(options.command).toEqual(["./app", "{brokers}", "1"]);
  expect(options.reset).toBeUndefined();
  expect(configOf(options).situation.isService).toBe(true);
});

test.for(["ordersDLQ", "error_topic", "orders.invalid", "failed-orders", "rejected", "bad-rows"])(
  "%s is not taken for the output, or a run would pass in which every input is rejected",
  (topic) => {
    expect(draft({ written: [topic] }).unfilled).toEqual(["accepted", "expect"]);
  },
);

test.for<[string[], boolean]>([
  [[`{"order":${ID}}`], true],
  [['{"count":1}'], false],
  [[ID, '{"error":"amount is missing"}'], false],
  [[`{"id":${ID}}`, "kafka_dlt-exception-message", "no amount"], false],
])("the record %j is a result: %s", ([fields, expected]) => {
  expect(isResult(fields, [ID])).toBe(expected);
});

test.for<[string, string[]]>([
  [`0 12 {"id":${ID}}`, [String.raw`stdout:id":(\d{14})`]],
  [`10:00 INFO saved [order] ${ID}`, [String.raw`stdout:saved \[order\] (\d{14})`]],
  [ID, [String.raw`stdout:(\d{14})`]],
  [`invalid order ${ID}`, []],
  ["started at 20261230100000", []],
])("the line %s gives the sinks %j", ([line, sinks]) => {
  expect(stdoutSinksOf([line, line], [ID])).toEqual(sinks);
});

test("a text file with an id is a sink, unless it is for rejected input", () => {
  const directory = directoryWith({ out: `0 ${ID}\n`, db: `\0${ID}`, rejected: ID, other: "1" });
  expect(fileSinksOf(directory, 0, [ID])).toEqual(["file:out"]);
});

test("an override file may have another extension than the Compose file", () => {
  const files = { "compose.yaml": "", "compose.override.yml": "" };
  expect(composeFilesIn(directoryWith(files))).toEqual(Object.keys(files));
});

test("an unfilled draft is rejected with its keys", () => {
  expect(() => read(draft({ ports: [80] }).text)).toThrow(
    /not filled in. Replace the FILL_IN of feed, value, expect/,
  );
});

test("the draft keeps the flags of init", () => {
  const options = { compose: ["compose.yaml"], basePort: 9092, startTimeoutMs: 1_500 };
  expect(read(draft(PIPELINE, options).text)).toMatchObject(options);
});

test.for([["--password", "sesame"], ["--db=postgres://app:sesame@db/shop"]])(
  "a command with %j is not saved",
  (words) => {
    const { text, unfilled } = draft(PIPELINE, { command: ["./app", ...words] });
    expect(unfilled).toEqual(["command"]);
    expect(text).not.toContain("sesame");
  },
);

test.for<[Partial<Observation>, string | undefined]>([
  [{ read: ["in-retry-0", "own", "in"], written: ["own"] }, "in"],
  [{ lookedUp: ["in"], groups: ["g"] }, "in"],
  [{ lookedUp: ["in"], exit: { status: "exited with code 1", code: 1 } }, "in"],
  [{ lookedUp: ["out"] }, undefined],
  [{ read: ["deadlines"] }, "deadlines"],
])("the input topic of %j is %s", ([seen, topic]) => {
  expect(inputTopicOf({ ...NOTHING, ...seen })).toBe(topic);
});

test("a variable names a server by its host and its port", async () => {
  const env = {
    A: "postgres://u:p@localhost/db",
    B: "127.0.0.1:5433",
    C: "10.0.0.1:5432",
    D: "5432",
  };
  expect(await variablesNaming("127.0.0.1:5432", env)).toEqual(["A"]);
});

test("the help lists run first, whose options begin with the ten that describe an application", () => {
  const [run] = holdfastProgram().commands;
  const [, first = ""] =
    /Describing the application:\n(.*?)\n\n/s.exec(run!.helpInformation()) ?? [];
  expect(run!.name()).toBe("run");
  expect(first.match(/^ {2}--/gm)).toHaveLength(10);
  expect(run!.helpInformation()).not.toContain("lost-ack");
});

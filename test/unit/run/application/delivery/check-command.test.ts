import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import {
  CheckCommand,
  type SentInput,
} from "../../../../../src/run/application/delivery/check-command.ts";
import { deliverySpecOf } from "../../../../../src/run/application/delivery/spec.ts";
import { runShell } from "../../../../../src/run/application/execution/shell.ts";
import { redactFact } from "../../../../../src/run/engine/secrets/redacted.ts";
import { Redactor } from "../../../../../src/run/engine/secrets/secrets.ts";
import { Aggregate } from "../../../../../src/audit/checks/inputs/aggregate.ts";
import type { RunFact } from "../../../../../src/timeline/run-events.ts";
import { withTemporaryFolder } from "../../../../support/broker-process.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { PipelineRun } from "../../../audit/checks/support/pipeline-run.ts";
import { trackerOf } from "./support.ts";

const inputOf = (id: string, input?: number): SentInput => ({ id, key: null, value: id, input });

/** Runs a command after a probe, a required input and an aborted one, and resolves with its result. */
async function resultOf(command: string, sent: readonly SentInput[] = []) {
  const run = new PipelineRun([]);
  run.feed(0);
  run.send("Fetch");
  run.feed(0);
  run.append({ kind: "input", id: "103", partition: 0, offset: 2, variant: "aborted" });
  const facts: RunFact[] = [];
  const timeline = {
    append: (fact: RunFact) => void facts.push(fact),
    nowMs: () => 0,
  };
  const options = { command, env: {}, timeline, deliveries: run.deliveries, sent: () => sent };
  await new CheckCommand(options).run(new AbortController().signal);
  return facts.find((fact) => fact.kind === "check-result")!;
}

test("the command reads each input with its status", async () => {
  const sent = [inputOf("101", 0), inputOf("102", 1), inputOf("103", 2), inputOf("104")];
  const { lines } = await resultOf("cat", sent);
  expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject([
    { status: "uncertain" },
    { id: "102", status: "accepted", key: null, value: "102", partition: 0, offset: 1 },
    { status: "aborted" },
    { id: "104", status: "uncertain" },
  ]);
});

test("the command reads an invalid value as it was sent, and null for a tombstone", async () => {
  await withTemporaryFolder(async (folder) => {
    const options = { feed: `file:${folder}/fed`, check: `cat > ${folder}/inputs` };
    const tracker = trackerOf(options, { clock: new ManualClock() });
    await tracker.prepare();
    tracker.pauseFeed(true);
    tracker.startFeed();
    await tracker.feedControl!.send([null, "empty", "truncated", "wrong-type", "tombstone"]);
    await tracker.check!.run(new AbortController().signal);
    await tracker.finish();

    const linesOf = (name: string) => readFileSync(`${folder}/${name}`, "utf8").trim().split("\n");
    const fed = linesOf("fed");
    expect(linesOf("inputs").map((line): unknown => JSON.parse(line))).toMatchObject([
      { value: fed[0] },
      { value: "", variant: "empty" },
      { value: fed[2], variant: "truncated" },
      { value: fed[3], variant: "wrong-type" },
      { value: null, variant: "tombstone" },
    ]);
  });
});

test("the command need not read more input than a pipe holds", async () => {
  const sent = Array.from({ length: 20_000 }, () => inputOf("104"));
  expect(await resultOf("echo wrong >&2; exit 1", sent)).toMatchObject({
    code: 1,
    lines: ["wrong"],
  });
});

const WARN = `"${process.execPath}" --eval 'process.emitWarning("harmless")'`;

test.for([`echo wrong; ${WARN}`, `${WARN}; echo wrong >&2`, `${WARN} 2>&1; echo wrong`])(
  "its lines leave out a warning of Node (%#)",
  async (command) => {
    expect((await resultOf(command)).lines).toEqual(["wrong"]);
  },
);

test("a command that prints only a warning of Node makes no progress", async () => {
  const checks = new Aggregate();
  for (const timeMs of [1, 2]) checks.read({ timeMs, ...(await resultOf(`${WARN}; exit 1`)) });
  expect(checks.last?.lines[0]).toMatch(/Warning: harmless$/);
  expect(checks.hasChanged).toBe(false);
});

test("the failure of a shell command quotes its stdout rather than a warning of Node", async () => {
  const options = { env: {}, timeoutMs: 60_000, signal: new AbortController().signal };
  const { failure } = await runShell(`echo no such table; ${WARN}; exit 1`, options);
  expect(failure).toMatch(/ \(no such table\)$/);
});

test("its lines pass the redaction of secrets", async () => {
  const result = await resultOf("echo cannot reach postgres://app:hunter2@db");
  expect(redactFact(result, new Redactor([{ command: ["app"] }], {}).redact)).toMatchObject({
    lines: ["cannot reach postgres://app:[hidden]@db"],
  });
});

test("it needs a feed", () => {
  expect(() => deliverySpecOf({ check: "true" })).toThrow("Add --feed");
});

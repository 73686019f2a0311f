import { globSync, readFileSync } from "node:fs";
import { parseSync } from "vite";
import { expect, test } from "vitest";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import { run } from "../../../../../src/index.ts";
import {
  adviceInLibraryTerms,
  inLibraryTerms,
} from "../../../../../src/run/engine/option-table/library-terms.ts";
import { toHaveNoDataLoss } from "../../../../../src/runners/matchers.ts";
import { RUN } from "../../../../support/audit-reports.ts";
import { FIXTURE_DIRECTORY, unpack } from "../../../../timelines/fixture.ts";

const COMMAND_LINE_TERM =
  /(^|[\s(])--[a-z]| (id-at|or-expect|outputs-per-input|fail-on)[ .,]|holdfast\.yaml|holdfast run\b/;

test.for([
  ["Raise --recovery-timeout.", "Raise `recoveryTimeoutMs`."],
  ["Check --feed, --value and --header.", "Check `feed`, `value` and `headers`."],
  ["Keep it in a topic (--or-expect).", "Keep it in a topic (`orExpect`)."],
  ["Pass --outage 40s.", "Pass `outageMs: 40000`."],
  ["Pass --dependency db=localhost:5432, and", 'Pass `dependencies: ["db=localhost:5432"]`, and'],
  ["Use --fail-on abandoned. Or", 'Use `failOn: ["abandoned"]`. Or'],
  ["--skip leaves out lost-ack", "`skip` leaves out lost-ack"],
  ["Check --security package.json.", "Check `security` package.json."],
  ["Run without --last-failed.", "Run without `lastFailed`."],
  ["Say --id-at 'pattern:order (.+) saved', or", 'Say `idAt: ["pattern:order (.+) saved"]`, or'],
  ["In holdfast.yaml:\n  skip: [lost-ack]", 'In the options of run():\n  `skip: ["lost-ack"]`'],
  ["Like this:\n  id-at: column:1", 'Like this:\n  `idAt: ["column:1"]`'],
  [
    "Try holdfast run --profile kafka --faults default,power-loss-all.",
    'Try run() with `profile: "kafka"` `faults: ["default","power-loss-all"]`.',
  ],
  [
    "Abort it with kafka-transactions.sh abort --topic orders. Or raise --timeout.",
    "Abort it with kafka-transactions.sh abort --topic orders. Or raise `commandTimeoutMs`.",
  ],
])("rewords %j", ([message, expected]) => {
  expect(inLibraryTerms(message!)).toBe(expected);
});

test.for([
  ['Write "outputs-per-input: varies".', 'Write `outputsPerInput: ["varies"]`.'],
  ['Set "services: { db: off }".', 'Set `services: { db: "off" }`.'],
  ['Set "a" (or "b", with --reset) to "c".', 'Set "a" (or "b", with `reset`) to "c".'],
])("rewords the advice %j", ([advice, expected]) => {
  expect(adviceInLibraryTerms(advice!)).toBe(expected);
});

test.for([
  'The command printed "config: { a: b }".',
  'The command printed "usage: "count" --check holdfast.yaml".',
  "The command exited with code 2 (1) no --timeout 5s in holdfast.yaml :( --rate).",
  "Setup step 1 (./seed --topic orders) failed: it exited with code 1 (unknown option --topic).",
  "The application accepted no input: HTTP 400: start me with --config app.conf.",
  "Topic data-dir: the group or-expect has stalled.",
])("leaves the user's text in %j", (message) => {
  expect(inLibraryTerms(`--check failed. ${message}`)).toBe(`\`check\` failed. ${message}`);
});

/** Returns the strings in a syntax tree, with a word in place of each expression of a template. */
function textsIn(node: unknown): string[] {
  if (typeof node !== "object" || node === null) return [];
  const { type, value, quasis } = node as {
    type?: string;
    value?: unknown;
    quasis?: { value: { raw: string } }[];
  };
  if (type === "Literal") return typeof value === "string" ? [value] : [];
  const template = quasis?.map((each) => each.value.raw).join("NAME") ?? [];
  return [template, Object.values(node).flatMap(textsIn)].flat();
}

test("no message that run() can show keeps a flag or holdfast.yaml", () => {
  // These serve only the command line, an exploration or the report's files, or pass flags to other programs.
  const others =
    /\/(explore|exploration|init|option-table|secrets|html|formats)\/|(docker|output-log|replay)\.ts/;
  const messages = globSync("src/{run,audit/report,faults,timeline}/**/*.ts")
    .filter((path) => !others.test(path))
    .flatMap((path) => textsIn(parseSync(path, readFileSync(path, "utf8")).program))
    .filter((text) => text.includes(" ") && COMMAND_LINE_TERM.test(text));
  expect(messages.length).toBeGreaterThan(150);
  const flagsOfOthers = /(holdfast audit|cluster up|\.sh|docker) .*|--skip-unsupported/;
  const isKept = (text: string) => COMMAND_LINE_TERM.test(text.replace(flagsOfOthers, ""));
  expect(messages.map(adviceInLibraryTerms).filter(isKept)).toEqual([]);
  expect(messages.map(inLibraryTerms).filter(isKept)).toEqual([]);
});

test("run() rejects with the names of its options, and quotes their values as they are", async () => {
  const sink = "exec:./list --check";
  const options = { command: ["./app"], feed: "topic:orders", expect: [sink], orExpect: [sink] };
  await expect(run(options)).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: '`orExpect` "exec:./list --check" is given twice. Remove one.',
  });
});

test("the matcher rewords the report of a run, except for the application's output", async () => {
  const { source, request } = unpack(readFileSync(`${FIXTURE_DIRECTORY}/commit-before-write.br`));
  const audit = await auditCluster(source, request);
  const text = "ignoring --timeout 5s of holdfast.yaml";
  const quotes = [{ timeMs: 1, originMs: 0, process: "application", text, count: 1 }];
  const doubts = [{ reason: "It ended.", remedy: "Raise --recovery-timeout.", quotes }];
  const result = await toHaveNoDataLoss.call({}, { ...audit, doubts, run: RUN });

  const message = result.message();
  expect(message).toContain(`application: ${text}\n  Remedy: Raise \`recoveryTimeoutMs\`.`);
  expect(message).toMatch(/^ {2}\{ principle: "[a-z-]+", .*after: \["sigkill.*reason: "" \},$/m);
  expect(message.replace(text, "")).not.toMatch(COMMAND_LINE_TERM);
});

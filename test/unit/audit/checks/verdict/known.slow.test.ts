import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parse as parseYaml } from "yaml";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import { RUN_OPTIONS } from "../../../../../src/run/engine/option-table/run.ts";
import { SCHEMA_KIT } from "../../../../../src/run/engine/option-table/schema-kit.ts";
import { redactFact } from "../../../../../src/run/engine/secrets/redacted.ts";
import { Redactor } from "../../../../../src/run/engine/secrets/secrets.ts";
import { formatEntry } from "../../../../../src/audit/report/findings/known.ts";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import { combine } from "../../../../../src/audit/report/combine.ts";
import { renderHtml } from "../../../../../src/audit/report/html/html.ts";
import { renderJunit } from "../../../../../src/audit/report/formats/junit.ts";
import { renderMarkdown } from "../../../../../src/audit/report/formats/markdown.ts";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
import { errorsIn, groupsOf } from "../../../../../src/audit/report/summary/verdict.ts";
import type { RunBeginEvent, RunEvent } from "../../../../../src/timeline/run-events.ts";
import type { KnownEntry, AuditReport } from "../../../../../src/index.ts";
import { FIXTURE_DIRECTORY, unpack } from "../../../../timelines/fixture.ts";

const LOSS = "commit-before-write";
const { redact } = new Redactor([{}], {});

function audit(
  name: string,
  options: Partial<RunBeginEvent> = {},
  edit = (event: RunEvent) => event,
) {
  const { source, request } = unpack(readFileSync(`${FIXTURE_DIRECTORY}/${name}.br`));
  const events = Array.from(source.runEvents(), (event) =>
    event.kind === "run-begin"
      ? { ...event, ...redactFact({ ...event, ...options }, redact) }
      : edit(event),
  );
  return auditCluster({ ...source, runEvents: () => events }, request);
}

function withoutOutputOf(input: number) {
  return (event: RunEvent): RunEvent => {
    if (event.kind === "sink-read")
      return { ...event, arrived: event.arrived.filter((each) => each !== input) };
    if (event.kind !== "sink-contents") return event;
    return { ...event, inputs: event.inputs.map((each) => (each === input ? 0 : each)) };
  };
}

function read(yaml: string): readonly KnownEntry[] {
  return RUN_OPTIONS.known.type.schema(SCHEMA_KIT).parse(parseYaml(yaml));
}

/** Returns the entries that a user copies from the summary of a saved run. */
async function pastedFrom(name: string): Promise<readonly KnownEntry[]> {
  return entriesIn(await audit(name));
}

function entriesIn(report: AuditReport): readonly KnownEntry[] {
  const lines = formatSummary(report).match(/^ +- \{.*$/gm)!;
  return read(lines.join("\n").replaceAll('reason: ""', "reason: TICKET-1"));
}

function unmatchedIn({ warnings }: AuditReport): string[] {
  return warnings.flatMap(({ code, message }) => (code === "unmatched-known" ? message : []));
}

test("the printed entries turn a failure into a pass that shows the loss in every format", async () => {
  const report = await audit(LOSS, { known: await pastedFrom(LOSS) });
  expect(report.findings[0]).toMatchObject({ severity: "known", knownReason: "TICKET-1" });
  expect(unmatchedIn(report)).toEqual([]);
  expect(formatSummary(report)).toMatch(/^PASSED: No error other than the known .* missing/);
  expect(renderJunit(report)).toMatch(/failures="0".*<skipped message="Known \(TICKET-1\)/s);
  expect(renderMarkdown(report)).toMatch(/known \[missing\].*Reason: TICKET-1/s);
  expect(renderHtml(report)).toMatch(/class="card known".*TICKET-1/s);
});

test("a quick run applies the entries, warns of no unmatched one, and names its set, also in parts", async () => {
  const other = read("- { principle: acks-all, after: [kafka], reason: TICKET-2 }");
  const known = [...(await pastedFrom(LOSS)), ...other];
  expect(unmatchedIn(await audit(LOSS, { known }))).toHaveLength(1);

  const leftOut = ["backlog", "idle/sigterm"];
  const part = await audit(LOSS, { known }, (event) =>
    event.kind === "faults-chosen" ? { kind: "quick-set", leftOut, timeMs: event.timeMs } : event,
  );
  for (const report of [part, combine([part, part])]) {
    expect(unmatchedIn(report)).toEqual([]);
    expect(formatSummary(report)).toContain("PASSED: (quick set, 2 steps left out) No error other");
  }
});

test("a loss without a fault cannot be known, because it would hide other losses", async () => {
  const known = read("- { principle: output-first, after: [start, input, kafka], reason: x }");
  const report = await audit("too-few-outputs-for-every-input", { known });
  expect(report.verdict).toBe("failed");
  expect(formatSummary(report)).not.toContain("To mark it");
});

test.for([
  { principle: "acks-all" },
  { process: "other" },
  { sink: "other" },
  { after: ["sigterm"] },
  { after: ["sigkill+kafka"] },
])("an entry with %o matches nothing, and gets a warning", async (change) => {
  const name = "input-in-a-killed-process";
  const known = Array.from(await pastedFrom(name), (entry) => ({ ...entry, ...change }));
  const report = await audit(name, { known });
  expect(report.verdict).toBe("failed");
  expect(unmatchedIn(report)[0]).toMatch(new RegExp(`^Entry 1 .*${Object.keys(change)[0]}: `));
});

test("an entry for SIGKILL does not hide a loss at SIGTERM, and the summary prints the missing entry", async () => {
  const known = read("- { principle: output-first, after: [sigkill], reason: TICKET-1 }");
  const report = await audit("core-billing-send-not-awaited", { known });
  expect(groupsOf(report).slice(0, 2)).toMatchObject([
    { severity: "error", steps: ["application-restart", "record-too-large"] },
    { severity: "known", steps: ["application-crash"] },
  ]);
  expect(entriesIn(report)).toMatchObject([{ after: ["sigterm", "record-too-large"] }]);
});

test.for([
  ["kafka", "failed"],
  ["sigterm", "passed"],
  ["sigterm+kafka", "passed"],
])("with an entry for %s, a loss at SIGTERM and a slow broker has %s", async ([item, verdict]) => {
  const known = read(`- { principle: output-first, after: [${item}], reason: TICKET-1 }`);
  const report = await audit("reported-java-commit-at-close-skips-batch", { known });
  expect(report.verdict).toBe(verdict);
});

test("an entry for SIGKILL does not hide the records that were dropped before the first step", async () => {
  const name = "dropped-at-start-before-a-kill";
  const known = read("- { principle: output-first, after: [sigkill], reason: TICKET-1 }");
  const report = await audit(name, { known });
  expect(report.totals.absent).toMatchObject({ missing: 9, known: 9 });
  expect(errorsIn(report)[0]!.cause).toContain("before this step began");
  expect(entriesIn(report)[0]!.after).toContain("start");
  expect((await audit(name, { known: entriesIn(report) })).verdict).toBe("passed");
});

test("an entry for a failing dependency does not hide a loss at a rebalance during its retries", async () => {
  const after = "[sigkill, sigterm, dependency]";
  const known = read(`- { principle: repeatable-work, after: ${after}, reason: TICKET-1 }`);
  const report = await audit("core-breaker-dedup", { known });
  expect(entriesIn(report)).toMatchObject([{ after: ["rebalance+dependency"] }]);
});

test.for([
  ["core-billing-send-not-awaited", "output-first", ["sigkill", "sigterm", "record-too-large"]],
  // Some records are lost at the stop that ends the run.
  ["pitfall-exit-without-flush", "output-first", ["sigterm"]],
  // The brokers see these records as `lost`, `skipped` or `abandoned` too.
  ["reported-kafka-python-default-acks", "acks-all", ["kafka"]],
  ["reported-librdkafka-reset-during-validation", "read-every-record", ["kafka"]],
  ["pitfall-retries-off", "output-first", ["kafka"]],
  ["kafkajs-overlapping-aborts", "drop-aborted", ["input"]],
  ["core-worker-dies-at-start-buggy", "keep-working", ["sigterm+kafka"]],
] as const)("%s is one error, which one entry marks as known", async ([name, principle, after]) => {
  const first = await audit(name);
  expect(groupsOf(first).filter(({ severity }) => severity === "error")).toHaveLength(1);
  const known = entriesIn(first);
  expect(known).toMatchObject([{ principle, after }]);
  expect(errorsIn(await audit(name, { known }))).toEqual([]);
});

/** Returns an edit after which the first step's wait runs out, and each later one for all input is cut short. */
function failingAtFirstStep() {
  let waitCount = 0;
  let isCutShort = false;
  return (event: RunEvent): RunEvent => {
    if (event.kind === "wait-end" && isCutShort) return { ...event, isCalledOff: true };
    if (event.kind !== "wait-begin") return event;
    [waitCount, isCutShort] = [waitCount + 1, ["catch-up", "end"].includes(event.goal)];
    return waitCount === 1 ? { kind: "wait-begin", goal: "catch-up", timeMs: event.timeMs } : event;
  };
}

test("the printed entry covers the records that the same mistake has left undecided", async () => {
  const name = "core-billing-send-not-awaited";
  const first = await audit(name, {}, failingAtFirstStep());
  expect(groupsOf(first)[0]).toMatchObject({ severity: "error", steps: ["application-crash"] });
  expect(first.doubts).toMatchObject([{ code: "undecided" }]);
  const known = entriesIn(first);
  expect(known).toMatchObject([{ after: ["sigkill", "sigterm", "record-too-large"] }]);
  expect(errorsIn(await audit(name, { known }))).toEqual([]);
});

test("a run with two mistakes fails until each is known", async () => {
  const name = "faust-exactly-once";
  const known = await pastedFrom(name);
  expect(known).toMatchObject([{ principle: "output-first" }, { principle: "idempotent-output" }]);
  const report = await audit(name, { known: known.slice(1) });
  expect(entriesIn(report)).toEqual(known.slice(0, 1));
});

test("an entry that has matched in one job gets no warning", async () => {
  const known = await pastedFrom(LOSS);
  const hit = await audit(LOSS, { known });
  const other = await audit("slow-start", { known });
  expect(unmatchedIn(combine([hit, other]))).toEqual([]);
  expect(unmatchedIn(combine([other, other]))).toHaveLength(known.length);
});

test("a sink has the same name in every job", async () => {
  const report = await audit(LOSS, { givenSinks: ["file:out-{job}.log"] });
  expect(formatSummary(report)).toContain('sink: "file:out-{job}.log"');
});

test("a known stall that ends the run makes it inconclusive", async () => {
  const name = "reported-sarama-consumer-stalls";
  expect(await audit(name, { known: await pastedFrom(name) })).toMatchObject({
    verdict: "inconclusive",
    doubts: [{ code: "ended-by-known" }],
  });
});

test("the entry for a stall that only delays input does not hide one that loses it", async () => {
  const name = "aiokafka-heartbeat-error";
  const known = await pastedFrom(name);
  expect((await audit(name, { known })).verdict).toBe("passed");
  const { findings } = await audit(name, { known }, withoutOutputOf(40));
  expect(findings[0]).toMatchObject({
    severity: "error",
    signatures: [{ principle: "keep-working" }, { principle: "output-first" }],
  });
});

test("a known block leaves its doubt beside one that another job may settle", async () => {
  const name = "core-warehouse-stops-at-invalid";
  const dependencies = [{ name: "UNUSED_URL", origin: "variable", protocol: "http" }] as const;
  const { doubts } = await audit(name, { known: await pastedFrom(name), dependencies });
  expect(doubts.map(({ code }) => code)).toEqual(["no-fault-hit", "ended-by-known"]);
});

test.for([
  ["hunter22@db", "passed"],
  ["[hidden]@db", "passed"],
  ["hunter22@other", "failed"],
])("an entry whose sink ends in %s shows no password", async ([ending, verdict]) => {
  const [entry] = await pastedFrom(LOSS);
  const report = await audit(LOSS, {
    givenSinks: ["exec:psql postgres://app:hunter22@db"],
    known: [{ ...entry!, sink: `exec:psql postgres://app:${ending}` }],
  });
  expect(report.verdict).toBe(verdict);
  expect(JSON.stringify(report)).not.toContain("hunter22");
});

test.for(["503", "2E000", "null", 'exec:psql -c "select a, b" # {x}'])(
  "YAML reads the printed value %s back",
  (sink) => {
    const entry = { principle: "output-first", sink: [sink, "b"], after: ["sigterm+kafka"] };
    expect(read(`- { ${formatEntry(entry)}, reason: x }`)).toMatchObject([entry]);
  },
);

test.for<[object, RegExp]>([
  [{ reason: undefined }, /reason.*must say why/],
  [{ reason: " " }, /reason.*must say why/],
  [{ after: undefined }, /after.*must list the kinds of fault.*sigkill/],
  [{ after: [] }, /after.*must list/],
  [{ after: ["sigterm+crash"] }, /after.*must list/],
  [{ proces: "worker" }, /proces\b/],
  [{ principle: "right-output" }, /unknown principle/],
])("an entry with %o is a usage error", ([change, message]) => {
  const known = [{ principle: "output-first", after: ["sigkill"], reason: "TICKET-1", ...change }];
  expect(() => configOf({ command: ["app"], known })).toThrow(message);
});

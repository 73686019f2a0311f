import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { kindOf } from "../../../../../src/audit/checks/processes/messages.ts";
import { outputRecorderOf } from "../../../../../src/run/engine/trial/output-recorder.ts";
import { Redactor } from "../../../../../src/run/engine/secrets/secrets.ts";
import { unsupportedRequestsIn } from "../../../../../src/run/engine/trial/unsupported-requests.ts";
import { annotationsOf } from "../../../../../src/audit/report/formats/annotations.ts";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import { renderHtml } from "../../../../../src/audit/report/html/html.ts";
import { renderJunit } from "../../../../../src/audit/report/formats/junit.ts";
import { renderMarkdown } from "../../../../../src/audit/report/formats/markdown.ts";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
import { escapeMarkup } from "../../../../../src/audit/report/text/markup.ts";
import { formatQuote } from "../../../../../src/audit/report/text/values.ts";
import { FEED_CLIENT_ID, type RunEvent } from "../../../../../src/timeline/run-events.ts";
import { auditReport, HOSTILE, HOSTILE_SHOWN, LOST } from "../../../../support/audit-reports.ts";
import { FIXTURE_DIRECTORY, unpack } from "../../../../timelines/fixture.ts";
import { delivered, IDS } from "../../checks/support/delivered.ts";
import { Script } from "../../checks/support/script.ts";
import { eventsOfRun } from "../../checks/support/scripted-run.ts";

const NOISE = "%3|1.0|FAIL|rdkafka#consumer-1| Connect to ipv4#127.0.0.1:9092 failed";

function recorded(lines: readonly string[], timeMs: number): RunEvent[] {
  const events: RunEvent[] = [...eventsOfRun()];
  const { redact } = new Redactor([{ env: { DB_PASSWORD: "hunter&22" } }], {});
  const record = outputRecorderOf(
    { append: (fact) => void events.push({ timeMs, ...fact }) },
    redact,
  );
  for (const text of lines) record({ timeMs, process: "app", stream: "stderr", text });
  return events;
}

/** Returns the quotes for the loss of id 102, if the application prints these lines after its commit. */
async function quotesOf(lines: readonly string[], delayMs = 0) {
  const script = new Script();
  script.send(IDS, { clientId: FEED_CLIENT_ID });
  script.join();
  script.fetch(0, 2);
  script.commit(2);
  const runEvents = recorded(lines, script.nowMs + delayMs);
  const { findings } = await script.audit(delivered([0, 2, 3], { runEvents }));
  return findings[0]!.quotes ?? [];
}

async function textsOf(lines: readonly string[], delayMs = 0): Promise<string[]> {
  return (await quotesOf(lines, delayMs)).map(formatQuote);
}

/** The files hold the output of the real runtimes, and of logback, pino, slog and zap. Each program fails in line 3. */
function stackTrace(name: string): string {
  return readFileSync(join(import.meta.dirname, "stack-traces", `${name}.txt`), "utf8");
}

test.for([
  ["java-uncaught", "com/shop/Billing.java", /no charge \| Caused by: .*NumberFormat/],
  ["java-logged", "com/shop/Billing.java", /^\[main\] .*Cannot charge \| .*NumberFormat/],
  ["java-json", "com/shop/Billing.java", /^Cannot charge .*NumberFormat.*"x"$/],
  ["python-uncaught", "/app/billing.py", /^RuntimeError: no charge$/],
  ["python-logged", "/app/billing.py", /Cannot charge \| json.decoder.JSONDecodeError/],
  ["python-json", "/app/billing.py", /^Cannot charge \| json.decoder.JSONDecodeError/],
  ["node-uncaught", "/app/billing.mjs", /^KafkaJSNonRetriableError: .* string\.$/],
  ["node-logged", "/app/billing.mjs", /^Error: Cannot charge \| .*groupId/],
  ["node-json", "/app/billing.mjs", /Cannot charge .*KafkaJSNonRetriableError/],
  ["go-uncaught", "/app/billing.go", /^panic: regexp/],
  ["go-recovered", "/app/billing.go", /^Cannot charge$/],
  ["go-zap", "/app/billing.go", /^Cannot charge/],
] as const)(
  "a stack trace is one quote with the application's line (%s)",
  async ([name, file, text]) => {
    const quotes = await quotesOf(stackTrace(name).repeat(2).split("\n"));
    expect(quotes).toMatchObject([{ frame: { file, line: 3 }, count: 2 }]);
    expect(quotes[0]!.text).toMatch(text);
  },
);

const HINT = "(Use `node --trace-warnings ...` to show where the warning was created)";
const NEGATIVE_TIMEOUT = [
  "(node:102) TimeoutNegativeWarning: -5 is a negative number.",
  "Timeout duration was set to 1.",
];

describe.for([
  { name: "the first one", warning: [...NEGATIVE_TIMEOUT, HINT] },
  { name: "a later one", warning: NEGATIVE_TIMEOUT },
  { name: "with a code", warning: ["(node:7) [DEP0040] DeprecationWarning: Do not use punycode."] },
  { name: "with details", warning: ["(node:7) Warning: Old SDK.", "", "It will fail.", HINT] },
  { name: "traced", warning: [...NEGATIVE_TIMEOUT, "    at poll (/app/billing.mjs:9:1)"] },
])("a warning of Node ($name)", ({ warning }) => {
  test("is quoted if there is nothing else", async () => {
    expect(await quotesOf([...warning, ...warning])).toMatchObject([
      { text: warning[0], count: 2 },
    ]);
  });

  test.for(["Error: no charge", "status 503", "  status 503", NOISE])(
    "neither hides nor joins the message %s",
    async (line) => {
      const lines = [...warning, line, ...warning, line];
      expect(await textsOf(lines)).toEqual([`app: ${line.trim()} (2 times)`]);
    },
  );
});

describe("a finding's quotes", () => {
  test("have a rejection that Node reports as a warning", async () => {
    const line = "(node:7) UnhandledPromiseRejectionWarning: Error: no charge";
    expect(await textsOf([...NEGATIVE_TIMEOUT, line, HINT])).toContain(`app: ${line}`);
  });

  test("have the frame of a line of JSON that was truncated", async () => {
    const line = stackTrace("java-json").slice(0, -20);
    expect(await quotesOf([line])).toMatchObject([{ frame: { line: 3 } }]);
  });

  test("start with the record's own error, and leave out other records and routine", async () => {
    const lines = ["WARN try 1", "WARN try 2", "ERROR at 103", "INFO got 102", "ERROR at 102"];
    expect(await textsOf(lines)).toEqual(["app: ERROR at 102", "app: WARN try 1 (2 times)"]);
    expect(await textsOf(lines, 60_000)).toEqual(["app: ERROR at 102"]);
  });

  test("have a client's noise only if there is nothing else", async () => {
    expect(await textsOf([NOISE])).toEqual([`app: ${NOISE}`]);
    expect(await textsOf([NOISE, "status 503", NOISE])).toEqual(["app: status 503"]);
  });

  test("have an error from a flood that the timeline cannot hold", async () => {
    const flood = Array<string>(400).fill(`DEBUG ${"0123456 ".repeat(1_000)}`);
    expect(recorded(flood, 0).length).toBeLessThan(300);
    expect(await textsOf([...flood, "dropping message"])).toEqual(["app: dropping message"]);
  });

  test("have no frames from a stack trace that a flood has cut", () => {
    const texts: string[] = [];
    const record = outputRecorderOf(
      { append: (fact) => void texts.push("text" in fact ? fact.text : "") },
      String,
    );
    const trace = stackTrace("java-logged").trimEnd();
    for (let timeMs = 0; timeMs < 3_000; timeMs += 1) {
      for (const text of ["DEBUG", ...trace.split("\n")])
        record({ timeMs, process: "app", stream: "stdout", text });
    }
    expect(new Set(texts.join("\n").split(/\n?DEBUG\n?/))).toEqual(new Set(["", trace]));
  });

  test("are bounded in number and length", async () => {
    const lines = Array.from({ length: 300 }, (_, index) => `ERROR ${"x".repeat(500 + index)}`);
    expect((await quotesOf(lines)).map(({ text }) => text.length)).toEqual([400, 400, 400]);
  });

  test.for([
    ["Cannot use \u001B[31mhun\u001B[0mter&22", "[hidden]"],
    [String.raw`{"msg":"Cannot use hunter\u002622"}`, "[hidden]"],
    [String.raw`{"msg":"Cannot use password\u003dunknown"}`, "password=[hidden]"],
    [String.raw`{"msg":"Cannot use pg:\/\/app:unknown@db \\/"}`, "pg://app:[hidden]@db \\/"],
  ] as const)("hide a secret that is colored or escaped (%#)", async ([line, shown]) => {
    expect(await textsOf([line])).toEqual([`app: Cannot use ${shown}`]);
  });

  test.for(['{"id":102,"error":null}', "INFO done=9 dropped=0 failed=false"])(
    "do not take %s for an error",
    (text) => {
      expect(kindOf({ text, stream: "stdout" })).toBe("routine");
    },
  );

  test("leave out an error that came after the record's own failure was committed", async () => {
    const { source, request } = unpack(readFileSync(`${FIXTURE_DIRECTORY}/core-inbox-commit.br`));
    const { trace } = (await auditCluster(source, request)).findings[0]!;
    const endMs = trace.steps.at(-1)!.timeMs;
    const events = [
      ...[...source.runEvents()].filter(({ kind }) => kind !== "output"),
      recorded(["ERROR timeout"], endMs).at(-1)!,
      recorded(["ERROR deadlock"], endMs + 1_000).at(-1)!,
    ];
    const { findings } = await auditCluster({ ...source, runEvents: () => events }, request);
    expect(findings[0]?.quotes).toMatchObject([{ text: "ERROR timeout" }]);
  });
});

test("a run that never worked has the last output, and the request that the broker rejected", async () => {
  const fields = { problem: "unsupported-version", apiKey: 19, apiVersion: 0 };
  const log = JSON.stringify({ level: "warn", ...fields });
  const rejections = unsupportedRequestsIn([log, log]).map((each) => ({ ...each, timeMs: 0 }));
  const runEvents = [...recorded(["INFO Creating topics", "EOF"], 0), ...rejections];
  const { doubts, warnings } = await new Script().audit(delivered([], { runEvents }));
  expect(doubts[0]?.quotes).toMatchObject([{ text: "EOF" }, { text: "INFO Creating topics" }]);
  expect(doubts[0]?.remedy).toMatch(/^Start with the request that the broker rejected/);
  expect(warnings.map(({ message }) => message)).toEqual([
    expect.stringMatching(/CreateTopics v0 .*upgrade/),
  ]);
});

const quotesAt = (file: string, text: string) => [
  { timeMs: 1, originMs: 0, process: "app", text, count: 1, frame: { file, line: 3 } },
];

test.for([
  ["text", formatSummary, HOSTILE_SHOWN],
  ["Markdown", renderMarkdown, HOSTILE_SHOWN],
  ["HTML", renderHtml, escapeMarkup(HOSTILE)],
  ["JUnit", renderJunit, escapeMarkup(HOSTILE)],
] as const)("%s escapes the quotes of findings and doubts", ([, render, shown]) => {
  const quotes = quotesAt(HOSTILE, HOSTILE);
  for (const owners of [
    { findings: [{ ...LOST, quotes }] },
    { doubts: [{ reason: "", remedy: "", quotes }] },
  ]) {
    const rendered = render(auditReport(owners));
    expect(rendered).toContain(`${shown}:3`);
    expect(rendered).not.toContain("\u001B");
  }
});

describe("an annotation", () => {
  const files = [
    "a/main.go",
    "b/main.go",
    "b/cmd/main.go",
    "src/com/shop/Billing.java",
    "x,y:z.py",
  ];
  const annotate = (file: string, prefix = "", text = "failed") =>
    annotationsOf(auditReport({ findings: [{ ...LOST, quotes: quotesAt(file, text) }] }), {
      files,
      prefix,
    });

  test.for([
    ["/home/runner/shop/a/main.go", "", ["a/main.go"]],
    ["com/shop/Billing.java", "", ["src/com/shop/Billing.java"]],
    ["/app/main.go", "b/", ["b/main.go"]],
    ["/app/main.go", "", []],
    ["/app/in.go", "a/", []],
  ] as const)("for %s in %j is at %j", ([file, prefix, paths]) => {
    expect(annotate(file, prefix).map((each) => /file=(.*?),/.exec(each)?.[1])).toEqual(paths);
  });

  test("is a notice for a known finding", () => {
    const findings = [{ ...LOST, severity: "known", quotes: quotesAt("a/main.go", "") } as const];
    expect(annotationsOf(auditReport({ findings }), { files, prefix: "" })[0]).toMatch(
      /^::notice /,
    );
  });

  test("cannot add a command or a property", () => {
    expect(annotate("x,y:z.py", "", "%0A\n::add-mask::")[0]).toMatch(
      /^::error file=x%2Cy%3Az.py,line=3,title=Holdfast%3A [^:,]+::app: %250A\\u\{a\}::add-mask::%0A.*$/,
    );
  });
});
